package antientropy

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// A large collection is pulled from a node that does not own it, although that node refuses to read it
// whole, and even at the lowest rate.
func TestPullFromFormerOwner(t *testing.T) {
	for name, ownGeneration := range map[string]bool{"page by page": false, "with concurrent generations": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := startCluster(t, 4)
				defer o.close()
				k := testKey(1)
				p := o.View().Ring.Lookup(k.Slot)
				owner, former := o.node(p.Owners[0]), o.node(p.Fallbacks()[0])
				here, there := pagedHash(t, 101, ownGeneration), pagedHash(t, 102, ownGeneration)
				want := celltest.Merge(here, there)
				if want.CanSplit() == ownGeneration {
					t.Fatal("the generations are not as the test needs them")
				}
				owner.put(wire.KeyedCell{Key: k, Cell: here})
				former.put(wire.KeyedCell{Key: k, Cell: there})

				net := &tap{Peers: owner.peers}
				net.set(func(_ string, kind uint8, body []byte) error {
					if asks, stripped, _ := wire.DecodeRead(body); kind == peer.KindRead && !stripped && (!asks[0].Exchange || asks[0].Observed == nil) {
						return &peer.RemoteError{Code: peer.CodeNotOwner, Text: "not an owner"}
					}
					return nil
				})
				from := &remoteTree{name: former.name, peers: net, limiter: pace.New(pace.Options{MaxRate: pace.MinRate}), bytes: new(atomic.Uint64)}
				if err := owner.exchange.pullCollection(t.Context(), from, k); err != nil {
					t.Fatal(err)
				}
				if !owner.has(k, want) {
					t.Error("the owner does not have the merge of both copies")
				}
			})
		})
	}
}

// The node that has deleted or replaced a large collection sends its cell. A peer that has missed that write sees no change
// of its slot, and if its disk is full, it has no other way out (invariant: no dead end).
func TestRepairSendsWhatHasReplacedALargeCollection(t *testing.T) {
	large := pagedHash(t, 101, false)
	for name, next := range map[string]*version.Cell{
		"a delete":      newMinter(102).edit(t, large, version.Edit{Kind: version.Hash, Replace: true}),
		"a long string": newMinter(102).write(t, large, version.Write{Value: make([]byte, 2*knobs.Default().PagedBytes)}),
	} {
		synctest.Test(t, func(t *testing.T) {
			o := startCluster(t, 3)
			defer o.close()
			k := testKey(1)
			for _, n := range o.nodes {
				n.put(wire.KeyedCell{Key: k, Cell: large})
			}
			time.Sleep(maxCompareDelay)
			o.nodes[0].put(wire.KeyedCell{Key: k, Cell: next})
			time.Sleep(maxCompareDelay) // far less than fullEvery
			for _, n := range o.nodes {
				if !n.has(k, next) {
					t.Errorf("%s has missed %s, and still has the collection", n.name, name)
				}
			}
		})
	}
}

// pagedHash returns a hash of several pages. With ownGeneration, it follows one that has expired.
func pagedHash(t *testing.T, actor uint64, ownGeneration bool) *version.Cell {
	w, fill := newMinter(actor), version.Edit{Kind: version.Hash}
	for i := range 600 {
		fill.Changes = append(fill.Changes, version.FieldChange{Name: fmt.Appendf(nil, "%d:%d", actor, i), Value: make([]byte, 4<<10)})
	}
	first := w.edit(t, nil, version.Edit{Kind: version.Hash, Changes: fill.Changes[:1], Expires: ownGeneration, Expiry: time.Now().UnixMilli() + 1})
	time.Sleep(time.Second)
	return celltest.Merge(first, w.edit(t, first, fill))
}
