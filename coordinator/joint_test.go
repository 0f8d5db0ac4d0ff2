package coordinator

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// handover returns the rings that a cluster goes through while a member leaves: with the
// previous owners, with both groups of owners, and with the new owners.
func handover(t *testing.T, leaves string, names ...string) (before, joint, after *ring.Ring) {
	t.Helper()
	events := settledEvents(t, 3, names...)
	m, _ := replay(t, events).Member(leaves)
	events = append(events, ring.Event{Kind: ring.Leave, Name: leaves, By: m.Actor})
	step := func(tasks func(r *ring.Ring, name string) []ring.Assignment) *ring.Ring {
		for _, name := range names {
			for _, a := range tasks(replay(t, events), name) {
				events = append(events, ready(name, a))
			}
		}
		return replay(t, events)
	}
	before = step((*ring.Ring).PendingOf)
	events = append(events, ring.Event{Kind: ring.Handover, Name: names[0], Moves: before.Moves()})
	joint = replay(t, events)
	return before, joint, step((*ring.Ring).Confirming)
}

// While a slot changes owners, a write is acknowledged once a joint quorum has it, whichever
// nodes answer first. A node whose ring is one step older or newer reads it.
func TestWriteWhileASlotChangesOwners(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		const k = "k"
		owners := r.nodes["n1"].View().Ring.Lookup(key(k).Slot).Owners
		leaver := owners[1]
		before, joint, after := handover(t, leaver, r.names...)
		p := joint.Lookup(key(k).Slot)
		if len(p.Groups) != 2 || after.Lookup(key(k).Slot).Role(leaver) != ring.None {
			t.Fatalf("%+v, and then %+v", p, after.Lookup(key(k).Slot))
		}
		for i, writer := range p.Owners {
			for _, n := range r.nodes {
				n.setView(route.View{Ring: joint})
			}
			r.setFate(func(_, to string, kind uint8) fate {
				if kind == peer.KindApply && to != owners[0] && to != leaver {
					return fate{delay: 100 * time.Millisecond}
				}
				return fate{}
			})
			value := fmt.Sprint("v", i)
			writes := []quorum.Write{{Update: replica.Update{Key: key(k), Operation: &always{Kind: replica.Put, Value: []byte(value)}}}}
			r.nodes[writer].Write(context.Background(), quorum.Request{}, writes)
			if writes[0].Err != nil {
				t.Fatal(writes[0].Err)
			}
			for _, table := range []*ring.Ring{before, joint, after} {
				for _, reader := range table.Lookup(key(k).Slot).Owners {
					if slices.Contains(after.Lookup(key(k).Slot).Owners, reader) || table != after {
						r.nodes[reader].setView(route.View{Ring: table})
						if c, err := r.nodes[reader].read(k, 2); text(c) != value || err != nil {
							t.Errorf("written by %s, read by %s: %s, %v, want %s", writer, reader, text(c), err, value)
						}
					}
				}
			}
		}
	})
}
