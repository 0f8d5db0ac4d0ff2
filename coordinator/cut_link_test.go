package coordinator

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// Each end of a cut link observes a relayed copy under the other end's name, and not only under the relay's. Otherwise a
// key could escape unnoticed (invariant: no resurrection).
func TestRelayedCopyIsObservedAtBothEnds(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var seen []string
	observe := func(node string, kind uint8, body []byte) {
		mu.Lock()
		defer mu.Unlock()
		for k := range wire.KeysOf(kind, body) {
			seen = append(seen, node+" "+string(k.Key))
		}
	}
	bubble(t, 3, Options{OnRelayed: observe}, func(r *rig) {
		r.cut("n1", "n2", true)
		time.Sleep(time.Second)
		r.nodes["n1"].write(put("k", "v"))
		time.Sleep(time.Second)
		if got := text(r.nodes["n2"].holds("k")); got != "v" {
			t.Errorf("the far end has %s", got)
		}
	})
	if want := []string{"n2 k", "n1 k"}; !slices.Equal(seen, want) {
		t.Errorf("observed %q, want %q", seen, want)
	}
}

func TestRelayedRequestIsRefused(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		for want, request := range map[peer.Code]wire.Relayed{
			peer.CodeNotRelayed: {From: "removed", Kind: peer.KindLeadership},
			peer.CodeMalformed:  {From: "n2", Kind: peer.KindRelay},
		} {
			var err error
			_, ok := r.nodes["n1"].OpenRelayed(request.Encode(), answer(func(reply peer.Reply) { err = reply.Err }))
			if ok || peer.CodeOf(err) != want {
				t.Errorf("%+v: accepted %t, %v", request, ok, err)
			}
		}
	})
}

// A forwarded update outlasts its timeout behind a lock through a relay, as it does without one.
func TestRelayedUpdateWaitsForLock(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.mu.Lock()
		r.busy = true // real connections grant wire.Patience unasked
		r.mu.Unlock()
		r.cut(r.second.name, r.leader.name, true)
		r.cut(r.leader.name, r.second.name, true)
		time.Sleep(time.Second)
		var waiter <-chan string
		reply := r.drawLocked(r.leader, func() {
			waiter = r.begin((*epochRig).draw, r.second)
			time.Sleep(2500 * time.Millisecond)
		})
		r.want("the transaction", reply, ":2")
		r.want("the update", <-waiter, ":3")
	})
}

// A frame that can safely run twice does not wait for its timeout on a link that is cut under it. A failover waits for the
// idempotent frames of a recovery, and so do the clients of all slots.
func TestRepeatableFrameLeavesCutLink(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                    string
		command                 forward.Command
		isIdempotent, isPatient bool
		want                    string
	}{
		{name: "a read", command: forward.Command{Class: command.Reading, Args: bytes.Fields([]byte("GET k"))}, want: "v"},
		{name: "an idempotent write", command: forward.Command{Class: command.Blind, Args: bytes.Fields([]byte("SET k w"))}, isIdempotent: true},
		{name: "another write", command: forward.Command{Class: command.Blind, Args: bytes.Fields([]byte("SET k w"))}, isPatient: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				origin, isCut := r.nodes["n1"], new(atomic.Bool)
				origin.write(put("k", "v"))
				r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: kind == peer.KindExec && !isCut.Load()} })
				r.mu.Lock()
				r.busy = true // real connections wait for a silent peer
				r.mu.Unlock()
				time.AfterFunc(route.DefaultTimeout, func() {
					r.cut("n1", "n2", true)
					isCut.Store(true)
				})
				c.command.Key, c.command.Slot = key("k"), key("k").Slot
				x, began := &forward.Exec{Idempotent: c.isIdempotent, Commands: []forward.Command{c.command}}, time.Now()
				origin.Forward(context.Background(), "n2", x)
				took, got := time.Since(began), &x.Commands[0]
				if hasWaited := took >= 2*route.DefaultTimeout; hasWaited != c.isPatient || string(got.Reply) != c.want {
					t.Errorf("%q, %v after %v", got.Reply, got.Err, took)
				}
				if n := origin.Forwarder.Counters.Forwarded.Load(); (n == 0) != c.isIdempotent {
					t.Errorf("%d commands count as a client's", n)
				}
			})
		})
	}
}
