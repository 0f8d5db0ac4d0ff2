package route

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring/peer"
)

// degradedSet agrees with a model: a node is degraded from its failure until it is removed, and
// is probed about every probeEvery.
func TestDegradedSet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h degradedSet
		h.init()
		now := time.Now()
		failed := map[string]bool{}
		probed := map[string]time.Time{}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			node := fmt.Sprint("n", rapid.IntRange(1, 3).Draw(t, "node"))
			switch rapid.IntRange(0, 2).Draw(t, "what") {
			case 0:
				if news := h.add(node, now, true); news == failed[node] {
					t.Fatalf("%s failed, news: %v", node, news)
				}
				if !failed[node] {
					failed[node], probed[node] = true, now
				}
			case 1:
				h.remove(node)
				delete(failed, node)
			default:
				now = now.Add(time.Duration(rapid.Int64Range(0, int64(probeEvery)).Draw(t, "later")))
				nodes, next := h.dueProbes(now)
				for _, n := range nodes {
					if !failed[n] || now.Sub(probed[n]) < probeEvery {
						t.Fatalf("%s is probed after %v", n, now.Sub(probed[n]))
					}
					probed[n] = now
				}
				if next.IsZero() != (len(failed) == 0) || next.Sub(now) > probeEvery {
					t.Fatalf("next after %v, %v failed", next.Sub(now), failed)
				}
				for n := range failed {
					if now.Sub(probed[n]) >= probeEvery {
						t.Fatalf("%s was not probed for %v", n, now.Sub(probed[n]))
					}
				}
			}
			for i := range 4 {
				if n := fmt.Sprint("n", i); h.contains(n) != failed[n] {
					t.Fatalf("%s: passed over %v", n, h.contains(n))
				}
			}
			if h.count() != len(failed) {
				t.Fatal(h.count(), failed)
			}
		}
	})
}

// Which failures show that a node cannot store.
func TestCannotStore(t *testing.T) {
	code := func(c peer.Code) error { return &peer.RemoteError{Code: c} }
	for _, c := range []struct {
		err  error
		took time.Duration
		want bool
	}{
		{peer.ErrTimeout, FairWait, true},
		{peer.ErrTimeout, FairWait - 1, false}, // it was not given the time
		{peer.ErrLost, time.Second, false},
		{code(peer.CodeFailed), 0, true},
		{code(peer.CodeRefused), 0, true},
		{code(peer.CodeOverloaded), 0, false},
		{code(peer.CodeStale), 0, false},
		{code(peer.CodeHintsFull), 0, false},
		{code(peer.CodeClosed), 0, false},
		{code(peer.CodeLoading), 0, false},
	} {
		if got := cannotStore(c.err, c.took); got != c.want {
			t.Errorf("%v after %v: %v", c.err, c.took, got)
		}
	}
}
