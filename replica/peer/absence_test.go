package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

// A frozen peer is silent, and its timeouts stay counted after its connection was given up.
func TestFrozenPeerIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil)
		if dialledStats(t, a, "b", Foreground).Silent {
			t.Error("silent, although it answers")
		}
		n.freeze()
		<-start(t, a, "b", "x", 2*int(suspectAfter/time.Millisecond))
		if s := dialledStats(t, a, "b", Foreground); !s.Silent || s.AllTimeouts != 1 || a.Left("b") {
			t.Errorf("frozen: %+v", s)
		}
		time.Sleep(2 * deadAfter)
		if s := dialledStats(t, a, "b", Foreground); s.Dials == 0 || s.Timeouts != 0 || s.AllTimeouts != 1 {
			t.Errorf("on a later connection: %+v", s)
		}
	})
}

// A peer has left from its goodbye until it is connected again.
func TestLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.node(t, "a", nil)
		a.SetPeers(map[string]string{"b": "b"})
		for range 2 {
			_, stop := n.node(t, "b", nil)
			time.Sleep(2 * backoffMax)
			if !a.Up("b") || a.Left("b") {
				t.Fatalf("running: up %v, left %v", a.Up("b"), a.Left("b"))
			}
			stop()
			time.Sleep(2 * backoffMax)
			if s := dialledStats(t, a, "b", Foreground); !a.Left("b") || s.Silent {
				t.Errorf("stopped: left %v, %+v", a.Left("b"), s)
			}
		}
	})
}
