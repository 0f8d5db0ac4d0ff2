package report

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhatIsLeftToDoIsNotWell(t *testing.T) {
	// with gives n1, n2 and n3 a further field.
	with := func(key string, values ...any) (changes []any) {
		for i, v := range values {
			changes = append(changes, fmt.Sprint("n", i+1), key, v)
		}
		return changes
	}
	tasks := func(s Status, each ...string) Status {
		for i, words := range each {
			s.Members[i].Tasks = strings.Fields(words)
		}
		return s
	}
	twoCopies := threeMembers(t, with("zone", "a", "", "b")...)
	twoCopies.N = 2
	n3Down := threeMembers(t, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", seenBy("n1", "down"))
	for _, c := range []struct {
		s    Status
		want string // the start of the headline, which is the only finding
	}{
		{tasks(threeMembers(t), "", "reload-failed"), "To do: the last SIGHUP has failed at n2: "},
		{tasks(threeMembers(t), "disk-low", "", "disk-low"), "To do: under a fifth of the disk is free at n1, n3: "},
		{tasks(threeMembers(t), "newer"), "To do: n1 reports a problem that this release does not know"},
		{tasks(threeMembers(t), "quorum-of-one"), "To do: --r 1 --w 1 is set only at n1: "},
		{tasks(threeMembers(t), "quorum-of-one", "quorum-of-one", "quorum-of-one"), "All is well"},
		{tasks(threeMembers(t, with("version", "0.15.0", "0.14.0", "0.14.0")...), "quorum-of-one"), "To do: --r 1 --w 1 is set only at n1: "},
		{tasks(n3Down, "quorum-of-one"), "To do: n3 is down"},
		{twoCopies, "To do: other members have a zone, but not n2: "},
		{threeMembers(t, with("zone", "a")...), "All is well"},
		{threeMembers(t, with("addr-mode", "both", "standalone", "both")...), "To do: --addr-mode is both at n1, n3, but standalone at n2: "},
		{threeMembers(t, with("databases", int64(16), int64(16), int64(4))...), "To do: --databases is 16 at n1, n2, but 4 at n3: "},
		{threeMembers(t, append(with("addr-mode", "standalone", ""), with("databases", int64(0), int64(16))...)...), "All is well"},
		{threeMembers(t, "n2", "condition", nil), "Nothing to do but wait: n2 has not answered just now"},
	} {
		found := c.s.Findings()
		if got := c.s.Headline(found); !strings.HasPrefix(got, c.want) || len(found) > 1 {
			t.Errorf("got %q of %v, want %q", got, found, c.want)
		}
	}
}
