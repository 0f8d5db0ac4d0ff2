package coordinator

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// Two of a slot's three owners are removed, and all remaining nodes become pending owners.
// Until they have the data they stand in: W nodes are enough for a write, and R nodes, with the
// remaining owner, for a read. Whichever node is asked, every acknowledged write is on at least
// W nodes, and every read sees the last one.
func TestPendingOwnersStandIn(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		events := settledEvents(t, 3, r.names...)
		owners := slices.Clone(replay(t, events).Lookup(key("k").Slot).Owners)
		by, _ := replay(t, events).Member(owners[0])
		for _, gone := range owners[1:] {
			events = append(events, ring.Event{Kind: ring.Remove, Name: gone, By: by.Actor})
			r.setDown(gone, true)
		}
		table := replay(t, events)
		if p := table.Lookup(key("k").Slot); len(p.Owners) != 1 || len(p.Pending) != 2 || len(p.Fallbacks()) != 0 {
			t.Fatalf("%+v", p)
		}
		if _, err := r.nodes[owners[0]].set("k", "before"); err != nil {
			t.Fatal(err)
		}
		left := slices.DeleteFunc(slices.Clone(r.names), func(n string) bool { return slices.Contains(owners[1:], n) })
		for _, n := range left {
			r.nodes[n].setView(route.View{Ring: table})
		}
		last := "before"
		for _, down := range append(left, "") {
			for _, n := range left {
				r.setDown(n, n == down)
			}
			time.Sleep(time.Second)
			for _, n := range left {
				if n == down {
					continue
				}
				got, err := r.nodes[n].get("k")
				if down != owners[0] && (err != nil || got != last) {
					t.Errorf("read at %s without %s: %q, %v, want %q", n, down, got, err, last)
				}
				value := n + " without " + down
				if _, err := r.nodes[n].set("k", value); err != nil {
					t.Errorf("written at %s: %v", value, err)
				}
				last = value
				copies := 0
				for _, o := range left {
					if text(r.nodes[o].holds("k")) == value || text(r.nodes[o].keeps("k")) == value {
						copies++
					}
				}
				if copies < 2 {
					t.Errorf("written at %s: %d copies", value, copies)
				}
				sole := slices.ContainsFunc(table.Ranges(), func(s ring.Segment) bool { return slices.Equal(s.Preference.Owners, []string{down}) })
				var short *route.ShortageError // for reads: no other node has the owner's data
				if err := r.nodes[n].Shortage(); errors.As(err, &short) != sole || short != nil && short.Op == route.OpWrite {
					t.Errorf("%s without %s says %v", n, down, err)
				}
			}
		}
	})
}
