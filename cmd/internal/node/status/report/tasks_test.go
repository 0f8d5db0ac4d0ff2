package report

import (
	"strings"
	"testing"
)

func TestWhatIsLeftToDoIsNotWell(t *testing.T) {
	// with gives n1, n2 and n3 a further field.
	with := func(s Status, key string, values ...any) Status {
		for i, v := range values {
			s.Members[i] = append(s.Members[i], Field{key, v})
		}
		return s
	}
	tasks := func(s Status, each ...string) Status {
		var values []any
		for _, words := range each {
			values = append(values, strings.Fields(words))
		}
		return with(s, "tasks", values...)
	}
	twoCopies := threeMembers(t)
	twoCopies.About = Record{{"n", 2}}
	n3Down := threeMembers(t, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", seenBy("n1", "down"))
	for _, c := range []struct {
		s    Status
		want string // the start of the headline, which is the only finding
	}{
		{tasks(threeMembers(t), "", "reload-failed"), "To do: the last SIGHUP has failed at n2: "},
		{tasks(threeMembers(t), "disk-low", "", "disk-low"), "To do: under a fifth of the disk is free at n1, n3: "},
		{tasks(threeMembers(t), "newer"), "To do: n1 reports a task that this program does not know"},
		{tasks(threeMembers(t), "quorum-of-one"), "To do: --r 1 --w 1 is set only at n1: "},
		{tasks(threeMembers(t), "quorum-of-one", "quorum-of-one", "quorum-of-one"), "All is well"},
		{tasks(with(threeMembers(t), "version", "0.10.0", "0.9.0", "0.9.0"), "quorum-of-one"), "All is well"},
		{tasks(n3Down, "quorum-of-one"), "To do: n3 is down"},
		{with(twoCopies, "zone", "a", "", "b"), "To do: other members have a zone, but not n2: "},
		{with(threeMembers(t), "zone", "a"), "All is well"},
		{with(threeMembers(t), "addr-mode", "both", "standalone", "both"), "To do: --addr-mode is both at n1, n3, but standalone at n2: "},
		{with(threeMembers(t), "databases", int64(16), int64(16), int64(4)), "To do: --databases is 16 at n1, n2, but 4 at n3: "},
		{with(with(threeMembers(t), "addr-mode", "standalone", ""), "databases", int64(0), int64(16)), "All is well"},
		{threeMembers(t, "n2", "condition", nil), "Nothing to do but wait: n2 has not answered just now"},
	} {
		found := c.s.Findings()
		if got := c.s.Headline(found); !strings.HasPrefix(got, c.want) || len(found) > 1 {
			t.Errorf("got %q of %v, want %q", got, found, c.want)
		}
	}
}
