package report

import (
	"slices"
	"testing"
)

func TestTLSNotes(t *testing.T) {
	t.Parallel()
	member := func(name, tls, transition, plain string) Member {
		return Member{Name: name, Condition: "ok", PeerTLS: tls != "", TLSTransition: transition != "", PlainPeers: plain}
	}
	silent, previousRelease := Member{Name: "n2"}, Member{Name: "n3", Condition: "ok"}
	for name, c := range map[string]struct {
		members []Member
		want    []string
	}{
		"no TLS": {[]Member{member("n1", "", "", ""), silent, previousRelease}, nil},
		"TLS":    {[]Member{member("n1", "yes", "", ""), member("n2", "yes", "", "")}, nil},
		"half way": {[]Member{member("n1", "yes", "yes", "n2,n3"), member("n2", "", "", ""), previousRelease},
			[]string{"n1 is connected without TLS to n2, n3", "--peer-tls-transition is on at n1"}},
		"a member is silent": {[]Member{member("n1", "yes", "yes", ""), silent}, []string{"--peer-tls-transition is on at n1"}},
		"only the setting is left": {[]Member{member("n1", "yes", "", ""), member("n2", "yes", "yes", "")},
			[]string{"--peer-tls-transition is on at n2, but all nodes use TLS: remove it to refuse plain peers"}},
	} {
		if got := (Status{Members: c.members}).Notes(); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
