package report

import (
	"slices"
	"testing"
)

func TestTLSNotes(t *testing.T) {
	t.Parallel()
	member := func(name, tls, transition, plain string) Record {
		return Record{{"name", name}, {"peer-tls", tls}, {"peer-tls-transition", transition}, {"plain-peers", plain}}
	}
	silent := Record{{"name", "n2"}, {"peer-tls", nil}, {"peer-tls-transition", nil}, {"plain-peers", nil}}
	previousRelease := Record{{"name", "n3"}}
	for name, c := range map[string]struct {
		members []Record
		want    []string
	}{
		"no TLS": {[]Record{member("n1", "", "", ""), silent, previousRelease}, nil},
		"TLS":    {[]Record{member("n1", "yes", "", ""), member("n2", "yes", "", "")}, nil},
		"half way": {[]Record{member("n1", "yes", "yes", "n2,n3"), member("n2", "", "", ""), previousRelease},
			[]string{"n1 is connected without TLS to n2, n3", "--peer-tls-transition is on at n1"}},
		"a member is silent": {[]Record{member("n1", "yes", "yes", ""), silent}, []string{"--peer-tls-transition is on at n1"}},
		"only the setting is left": {[]Record{member("n1", "yes", "", ""), member("n2", "yes", "yes", "")},
			[]string{"--peer-tls-transition is on at n2, but all nodes use TLS: remove it to refuse plain peers"}},
	} {
		if got := (Status{Members: c.members}).Notes(); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
