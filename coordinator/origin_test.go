package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// A slot changes owners while an INCR is in flight. The origin is an owner in the new group
// only, and lacks a write that the old group has acknowledged; so does the leader.
func TestAnIncrementDuringAHandover(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		const k = "k"
		owners := r.list(k).Owners
		before, joint, after := handover(t, owners[2], r.names...)
		slot := key(k).Slot
		all := func(table *ring.Ring) {
			for _, n := range r.nodes {
				n.setView(route.View{Ring: table})
			}
		}
		all(before)
		first, third := after.Lookup(slot).Owners[0], ""
		for _, o := range after.Lookup(slot).Owners {
			if !slices.Contains(owners, o) {
				third = o
			}
		}
		if !slices.Contains(owners, first) {
			t.Fatal("first is new")
		}
		writer := owners[1]
		if writer == first {
			writer = owners[0]
		}
		// 1. SET k 10, acknowledged by two of the earlier owners.
		r.setFate(func(_, to string, kind uint8) (f fate) {
			if (to == first || to == third) && kind == peer.KindApply {
				f.loseRequest = true
			}
			return f
		})
		if got, err := r.nodes[writer].set(k, "10"); got != "OK" || err != nil {
			t.Fatal(got, err)
		}
		time.Sleep(300 * time.Millisecond)
		// 2. The handover begins, and all nodes know.
		all(joint)
		r.setFate(func(_, to string, kind uint8) (f fate) {
			if to == first && kind == peer.KindExec {
				f.delay = 150 * time.Millisecond
			}
			return f
		})
		// 3. Meanwhile the new owner compares, and says ready.
		time.AfterFunc(50*time.Millisecond, func() {
			done := make(chan error, 1)
			r.nodes[third].replica.Apply(&replica.ApplyBatch{
				Cells: []wire.KeyedCell{{Key: key(k), Cell: r.nodes[writer].holds(k)}},
				Done:  func(err error) { done <- err }})
			<-done
			all(after)
		})
		if got, err := r.nodes[third].incr(k); got != "11" || err != nil {
			t.Errorf("INCR: %s, %v, want 11", got, err)
		}
	})
}

// A write is acknowledged by one owner, and by a fallback that keeps it for another.
func TestAnIncrementAfterAHint(t *testing.T) {
	bubble(t, 4, Options{}, func(r *rig) {
		const k = "k"
		o := r.list(k).Owners
		r.setFate(func(_, to string, kind uint8) (f fate) {
			switch {
			case to == o[0] && kind == peer.KindApply:
				f.refuse = peer.ErrUnreachable
			case to == o[2] && kind == peer.KindApply:
				f.delay = 30 * time.Millisecond // a packet was lost
			}
			return f
		})
		if got, err := r.nodes[o[1]].set(k, "10"); got != "OK" || err != nil {
			t.Fatal(got, err)
		}
		r.setFate(nil)
		if got, err := r.nodes[o[2]].incr(k); got != "11" || err != nil {
			t.Errorf("INCR: %s, %v, want 11", got, err)
		}
	})
}

// The origin still holds a hint for the first owner, from when it was not an owner itself. The only
// other copy is on a node that is down.
func TestAnIncrementOfWhatIsOnlyAHint(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		const k = "k"
		o := r.list(k).Owners
		r.setFate(func(_, to string, kind uint8) (f fate) {
			if kind == peer.KindApply {
				f.refuse = peer.ErrUnreachable
			}
			return f
		})
		w := put(k, "10")
		w.W = 1
		if w := r.nodes[o[1]].write(w); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		r.setFate(nil)
		done := make(chan error, 1)
		r.nodes[o[2]].replica.Apply(&replica.ApplyBatch{For: o[0], Cells: []wire.KeyedCell{{Key: key(k), Cell: r.nodes[o[1]].holds(k)}},
			Done: func(err error) { done <- err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		r.setDown(o[1], true)
		if got, err := r.nodes[o[2]].incr(k); got != "11" || err != nil {
			t.Errorf("INCR: %s, %v, want 11", got, err)
		}
	})
}
