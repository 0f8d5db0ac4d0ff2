package route

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The delay before a hedge stays within its bounds, is longer than usual answers take, and
// follows a peer that becomes slow or fast.
func TestEstimate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var e estimate
		if e.hedgeDelay() != defaultHedgeDelay {
			t.Fatal(e.hedgeDelay())
		}
		for range rapid.IntRange(1, 50).Draw(t, "answers") {
			e.observe(time.Duration(rapid.Int64Range(0, int64(time.Minute)).Draw(t, "took")))
			if l := e.hedgeDelay(); l < minHedgeDelay || l > MaxHedgeDelay {
				t.Fatal(l)
			}
		}
		usual := time.Duration(rapid.Int64Range(int64(minHedgeDelay), int64(MaxHedgeDelay/2)).Draw(t, "usual"))
		for range 200 {
			e.observe(usual)
		}
		if l := e.hedgeDelay(); l < usual || l > usual+usual/2+time.Millisecond {
			t.Fatalf("late after %v, usual is %v", l, usual)
		}
	})
}

// The number of estimates is bounded.
func TestLatenciesAreBounded(t *testing.T) {
	var l latencies
	for i := range 3 * maxEstimates {
		l.observe(fmt.Sprint(i), 1, time.Millisecond)
	}
	if len(l.peers) > maxEstimates {
		t.Fatal(len(l.peers))
	}
	if l.get("nobody", 1) != (estimate{}) {
		t.Fatal("an estimate of nobody")
	}
}
