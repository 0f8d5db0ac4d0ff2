package replica

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// step prepares operations as one step of a transaction.
func (g *rig) step(txn *Txn, ops ...Update) {
	g.t.Helper()
	b, wait := waited(ops)
	b.Txn = txn
	g.Update(b)
	if err := wait(); err != nil {
		g.t.Fatal(err)
	}
	for i := range ops {
		if ops[i].Err != nil {
			g.t.Fatal(ops[i].Err)
		}
	}
}

// commit commits a transaction, and checks that its deltas give the same result on another
// replica that had the same cell.
func (g *rig) commit(txn *Txn, k wire.Key) *version.Cell {
	g.t.Helper()
	other := g.get(k)
	for _, kc := range txn.Writes() {
		other = celltest.Merge(other, kc.Cell).State()
	}
	if err := commitAndWait(txn); err != nil {
		g.t.Fatal(err)
	}
	if err := txn.Close(false); err != nil {
		g.t.Fatal(err)
	}
	stored := g.get(k)
	if stored.Digest() != other.Digest() {
		g.t.Fatal("the deltas do not add up to what was stored")
	}
	return stored
}

// A transaction reads its own writes to a long list, at any rank, whether it has found the list or made it.
func TestTxnReadsOwnListWrites(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		k, txn := keyOf(1), g.NewTxn()
		var want []string
		push := func(n int) Update {
			p := &version.Push{}
			for i := range n {
				want = append(want, fmt.Sprintf("%080d %d", len(want), i))
				p.Values = append(p.Values, []byte(want[len(want)-1]))
			}
			return Update{Key: k, Projection: version.Projection{Head: true}, Operation: &listWork{push: p}}
		}
		if rapid.Bool().Draw(t, "stored") {
			if _, err := g.update(push(4000)); err != nil {
				t.Fatal(err)
			}
		} else {
			g.step(txn, push(4000))
		}
		for range 12 {
			at := rapid.IntRange(0, len(want)-60).Draw(t, "at")
			if rapid.Bool().Draw(t, "from the right") {
				at = len(want) - 60 - at
			}
			n := rapid.IntRange(1, 60).Draw(t, "n")
			w := &listWork{ranks: []version.Ranks{{From: at, To: at + n - 1}}}
			found := slices.Clone(want[at : at+n])
			want = slices.Delete(want, at, at+n)
			g.step(txn, Update{Key: k, Projection: version.Projection{Ranks: w.ranks}, Operation: w}, push(rapid.IntRange(1, 200).Draw(t, "pushed")))
			if !slices.Equal(w.found, found) {
				t.Fatalf("from rank %d on are %v, want %v", at, w.found, found)
			}
		}
		whole := &listWork{ranks: []version.Ranks{{From: 0, To: 0}}} // it runs off the lane
		if g.step(txn, Update{Key: k, Operation: whole}); whole.found[0] != want[0] {
			t.Fatalf("the first element is %s, want %s", whole.found[0], want[0])
		}
		var got []string
		v, _ := g.commit(txn, k).View(g.now())
		for _, value := range v.All() {
			got = append(got, string(value))
		}
		if !slices.Equal(got, want[1:]) {
			t.Fatalf("the stored list differs: %d elements, want %d", len(got), len(want)-1)
		}
	})
}

// A transaction keeps seeing a long list as it first found it, while another replica pushes, removes and
// deletes. So it removes the very elements that it has read.
func TestTxnPinsLongList(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		k, txn, other, all := keyOf(1), g.NewTxn(), newForeign(7, 0), &version.Push{}
		var want []string
		for i := range rapid.SampledFrom([]int{200, 4000}).Draw(t, "length") {
			want = append(want, fmt.Sprintf("%080d", i))
			all.Values = append(all.Values, []byte(want[i]))
		}
		if _, err := g.update(Update{Key: k, Operation: &listWork{push: all}}); err != nil {
			t.Fatal(err)
		}
		other.cell = g.get(k)
		for range 6 {
			at := rapid.IntRange(0, len(want)-1).Draw(t, "at")
			w := &listWork{ranks: []version.Ranks{{From: at, To: at}}}
			needs := rapid.SampledFrom([]version.Projection{{Ranks: w.ranks}, {}}).Draw(t, "projection")
			if g.step(txn, Update{Key: k, Projection: needs, Operation: w}); !slices.Equal(w.found, want[at:at+1]) {
				t.Fatalf("at rank %d is %v, want %s", at, w.found, want[at])
			}
			want = slices.Delete(want, at, at+1)

			e := version.Edit{Kind: version.List, Push: &version.Push{Values: [][]byte{[]byte("new")}}}
			if v, ok := other.cell.View(g.now()); ok {
				place, _ := v.At(rapid.IntRange(0, v.Len()-1).Draw(t, "removed"))
				e.Changes = []version.FieldChange{{Name: place}}
			}
			next, delta, _, err := other.cell.Edit(other.mint(), e)
			if rapid.IntRange(0, 5).Draw(t, "write") == 5 {
				next, delta, _, err = other.cell.Put(other.mint(), version.Write{Tombstone: true})
			}
			if other.cell = next; err != nil || g.apply(wire.KeyedCell{Key: k, Cell: delta.Cell()}) != nil {
				t.Fatal("the concurrent write has failed", err)
			}
		}
		g.commit(txn, k)
	})
}

// A transaction that reads a whole collection and then deletes it removes only what it has read.
func TestTxnPinsWhatItReadsWhole(t *testing.T) {
	t.Parallel()
	const n = 2500
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k, txn, other := keyOf(1), g.NewTxn(), newForeign(7, 0)
	if _, err := g.update(addMembers(k, n)); err != nil {
		t.Fatal(err)
	}
	g.step(txn, Update{Key: k, Operation: &asked{}})
	_, delta, _, err := g.get(k).Edit(other.mint(), *changeOf(setScore(k, n, 1)).Edit)
	if err != nil || g.apply(wire.KeyedCell{Key: k, Cell: delta.Cell()}) != nil {
		t.Fatal("the concurrent write has failed", err)
	}
	g.step(txn, del(k))
	if v, _ := g.commit(txn, k).View(g.now()); v.Len() != 1 {
		t.Errorf("%d members are left, want the one that was added meanwhile", v.Len())
	}
}

// A transaction reads its own writes to a sorted set, also if another replica's write is merged between its steps.
func TestTxnReadsOwnSortedSetWrites(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const n = 2500
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		k, txn, some := keyOf(1), g.NewTxn(), rapid.IntRange(0, n-1)
		stored := rapid.Bool().Draw(t, "stored")
		if !stored {
			g.step(txn, addMembers(k, n))
		} else if _, err := g.update(addMembers(k, n)); err != nil {
			t.Fatal(err)
		}
		other := newForeign(7, 0)
		other.cell = g.get(k)
		unread := rapid.IntRange(0, 3).Draw(t, "rounds before the first whole read, which pins the set")
		for round := range unread + 5 {
			var ops []Update
			for range rapid.IntRange(1, 40).Draw(t, "changes") {
				ops = append(ops, setScore(k, some.Draw(t, "member"), some.Draw(t, "score")-n/4))
			}
			g.step(txn, ops...)
			if stored && rapid.Bool().Draw(t, "concurrent write") {
				next, delta, _, err := other.cell.Edit(other.mint(), *changeOf(setScore(k, n+round, round)).Edit)
				if other.cell = next; err != nil || g.apply(wire.KeyedCell{Key: k, Cell: delta.Cell()}) != nil {
					t.Fatal("the concurrent write has failed", err)
				}
			}
			if round < unread {
				continue
			}
			at, score := n-1-some.Draw(t, "at"), zset.Bound{Score: float64(some.Draw(t, "from"))}
			p := version.Projection{
				Ranks: []version.Ranks{{From: at, To: at + 3}}, RankOf: fmt.Append(nil, at),
				Ranges: []zset.Range{{From: score, To: zset.Bound{None: true}, Count: true}, {From: zset.Bound{None: true}, To: score, Back: true, Limit: 2}},
			}
			part, whole := &asked{Projection: p}, &asked{Projection: p}
			g.step(txn, Update{Key: k, Projection: p, Operation: part})
			if g.step(txn, Update{Key: k, Operation: whole}); part.said != whole.said {
				t.Fatalf("the transaction finds\n%s\nand the whole set says\n%s", part.said, whole.said)
			}
		}
		g.commit(txn, k)
	})
}
