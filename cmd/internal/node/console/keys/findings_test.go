package keys

import (
	"slices"
	"testing"
)

func TestFindings(t *testing.T) {
	t.Parallel()
	owners := func(first, second string) []replica {
		return []replica{{Name: "n1", Role: "owner", Copy: first}, {Name: "n2", Role: "owner", Copy: second}}
	}
	one, replaced := []keyVersion{{State: "winner"}}, []keyVersion{{State: "winner"}, {State: "superseded"}}
	for name, c := range map[string]struct {
		page keyPage
		want []string
	}{
		"never written": {keyPage{Type: typeNone, Replicas: owners("none", "none")}, []string{"This key does not exist."}},
		"all down":      {keyPage{Type: typeNone, Replicas: owners("unknown", "unknown")}, []string{"No replica of this key answers."}},
		"deleted": {
			keyPage{Type: typeNone, Replicas: owners("current", "current"), Versions: one},
			[]string{"This key was deleted, or has expired.", "All 2 replicas agree."},
		},
		"missed": {
			keyPage{Type: typeString, Replicas: owners("current", "none"), Versions: one},
			[]string{"Some writes have not reached n2."},
		},
		"behind": {
			keyPage{Type: typeString, Replicas: owners("behind", "current"), Versions: replaced},
			[]string{"Some writes have not reached n1."},
		},
	} {
		var got []string
		for _, f := range findingsOf(&c.page) {
			got = append(got, f.Fact)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
