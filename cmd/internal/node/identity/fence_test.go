package identity

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/gossip"
)

// A node that has ended and was soon restarted at another address is not taken for a copy.
func TestStillRuns(t *testing.T) {
	t.Parallel()
	const actor, earlier, next = 7, 2, 3
	for _, c := range []struct {
		what  string
		start uint64 // that gossip knows
		alive bool
		known time.Duration
		want  bool
	}{
		{"the earlier one is alive", earlier, true, time.Hour, true},
		{"the earlier one has ended", earlier, false, time.Second, false},
		{"gossip has not heard of either", 1, true, time.Second, true},
		{"gossip never heard of either", 1, true, time.Hour, false},
		{"gossip knows the next one already", next, true, time.Second, false},
		{"the next one was alive", next, false, time.Second, true},
	} {
		v := &gossip.View{
			Members: map[string]gossip.Meta{"n1": {Name: "n1", Actor: actor, Start: c.start}, "n2": {Name: "n2", Actor: 8, Start: next}},
			Alive:   map[string]bool{"n1": c.alive, "n2": true},
		}
		if got := stillRuns(v, actor, earlier, next, c.known); got != c.want {
			t.Errorf("%s: it runs: %v", c.what, got)
		}
	}
}
