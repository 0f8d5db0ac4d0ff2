package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

// Presence follows a peer's process. Commands ask beside a dead peer, so it must answer while the mutexes are held.
func TestPresence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.node(t, "a", nil)
		expect := func(when string, want Presence) {
			t.Helper()
			lane := &(*a.table.Load())["b"].conns[Foreground]
			a.mu.Lock()
			defer a.mu.Unlock()
			lane.mu.Lock()
			defer lane.mu.Unlock()
			if got := a.Presence("b"); got != want {
				t.Errorf("%s: presence %d, want %d", when, got, want)
			}
		}
		a.SetPeers(map[string]string{"b": "elsewhere"})
		time.Sleep(2 * backoffMax)
		expect("refusing", Gone)

		b, stop := n.node(t, "b", nil)
		b.SetPeers(map[string]string{"a": "a"})
		time.Sleep(2 * backoffMax)
		expect("connected in the other direction only", Running)

		a.SetPeers(map[string]string{"b": "b"})
		expect("being dialled", Running)
		time.Sleep(2 * backoffMax)
		thaw := n.freeze()
		<-start(t, a, "b", "x", 2*int(SuspectAfter/time.Millisecond))
		expect("frozen", Silent)

		thaw()
		time.Sleep(2 * backoffMax)
		expect("thawed", Running)

		stop()
		time.Sleep(2 * backoffMax)
		expect("stopped", Gone)
	})
}
