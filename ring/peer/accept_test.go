package peer

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// flaky is a listener that fails before each connection.
type flaky struct {
	net.Listener
	failed bool
}

func (l *flaky) Accept() (net.Conn, error) {
	if l.failed = !l.failed; l.failed {
		return nil, errors.New("too many open files")
	}
	return l.Listener.Accept()
}

func TestAcceptGoesOnAfterAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "b", nil, func(o *Options) { o.Listener = &flaky{Listener: o.Listener} })
		a, _ := n.node(t, "a", nil)
		a.SetPeers(map[string]string{"b": "b"})
		time.Sleep(time.Second)
		if o := <-start(t, a, "b", "x", 500); o.err != nil {
			t.Error(o.err)
		}
		if times := (*a.table.Load())["b"].latency.overall(); times.mean <= 0 {
			t.Errorf("the latency is %+v", times)
		}
	})
}

// Unauthenticated connections are limited in number, and cannot block other peers.
func TestConnectionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		b, _ := n.node(t, "b", nil)
		var idle []net.Conn
		for range maxHandshakes {
			c, err := n.dial(t.Context(), "b")
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			idle = append(idle, c)
		}
		n.raw(t, "b", "n0", Bulk) // a peer gets in, at the cost of the oldest
		closedByNow(t, idle[0])
		if s := b.PreauthStats(); s.Pending != maxHandshakes-1 || s.Evicted != 1 {
			t.Errorf("%+v", s)
		}
		time.Sleep(connectTimeout)
		synctest.Wait()
		closedByNow(t, idle[maxHandshakes-1])
		for i := range maxInbound {
			n.raw(t, "b", fmt.Sprint("n", i), Bulk)
		}
		closedByNow(t, n.raw(t, "b", "late", Bulk)) // one too many
		n.raw(t, "b", "n0", Bulk)                   // replaces its older one
		if s := b.Stats(); len(s) != maxInbound {
			t.Errorf("%d connections", len(s))
		}
		b.SetPeers(map[string]string{"member": "nowhere"}) // each member brings its own room
		n.raw(t, "b", "member", Foreground)
		n.raw(t, "b", "member", Bulk)
		if synctest.Wait(); len(b.links(nil)) != maxInbound+classes {
			t.Errorf("%d connections with those of a member", len(b.links(nil)))
		}
	})
}
