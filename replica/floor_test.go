package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// forgetful returns two successors of c, written by other nodes that truncate clocks to one
// pair. The second replaces the first, and its clock no longer has actor.
func forgetful(t *testing.T, c *version.Cell, actor vclock.Actor) (first, second *version.Cell) {
	a, b := newForeign(7, 1), newForeign(8, 1)
	a.cell = c
	a.put(t, "a")
	b.cell = a.cell
	b.put(t, "b")
	if b.cell.Highest(actor) != 0 {
		t.Fatal("the clock was not cut as the test needs it")
	}
	return a.cell, b.cell
}

// TestHighWaterMark: if the clocks of other nodes have forgotten this actor, its counters continue
// where they were, even after a clean stop. The floor covers the forgotten dots.
func TestHighWaterMark(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k := keyOf(1)
	var last vclock.Dot
	for range 5 {
		ops, err := g.update(put(k, "mine"))
		if err != nil {
			t.Fatal(err)
		}
		last = ops[0].Dot
	}
	first, second := forgetful(t, g.get(k), g.store.Actor())
	if err := g.apply(wire.KeyedCell{Key: k, Cell: first}, wire.KeyedCell{Key: k, Cell: second}); err != nil {
		t.Fatal(err)
	}
	if c := g.get(k); c.Highest(g.store.Actor()) != 0 {
		t.Fatalf("the cell still shows this actor: %v", c)
	}
	g.close()

	g = startRig(t, storage.Options{FS: fs}, Options{})
	defer g.close()
	if g.store.Actor() != last.Actor {
		t.Fatal("a clean stop has changed the actor")
	}
	other := wire.Key{Slot: k.Slot, Key: []byte("other")}
	ops, err := g.update(put(k, "again"), incr(other, 1), put(other, "2"))
	if err != nil {
		t.Fatal(err)
	}
	if d := ops[0].Dot; d.Counter != last.Counter+1 {
		t.Errorf("dot %v after %v", d, last)
	}
	if count, d := ops[1].Dot, ops[2].Dot; count.Counter != last.Counter+1 || d.Counter != last.Counter+2 {
		t.Errorf("another key of the slot counts its increments from %v, and has dot %v", count, d)
	}
}

// TestHighWaterMarkWithinGroup tests the same within one group: the cell forgets this actor just
// before the next dot is minted.
func TestHighWaterMarkWithinGroup(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	k := keyOf(1)
	before, err := g.update(put(k, "mine"), put(k, "mine"))
	if err != nil {
		t.Fatal(err)
	}
	first, second := forgetful(t, g.get(k), g.store.Actor())
	resume := g.pause(Options{})
	merged := make(chan error, 1)
	g.Apply(&ApplyBatch{Cells: []wire.KeyedCell{{Key: k, Cell: first}, {Key: k, Cell: second}}, Done: func(err error) { merged <- err }})
	b, wait := waited([]Update{put(k, "again")})
	g.Update(b)
	resume()
	if err := errors.Join(<-merged, wait()); err != nil {
		t.Fatal(err)
	}
	if last, d := before[1].Dot, b.Ops[0].Dot; d.Counter <= last.Counter || g.Stats().Groups != 1 {
		t.Errorf("dot %v after %v, in %d groups", d, last, g.Stats().Groups)
	}
	g.close()
}

// history is a random run on a few keys. This node and two others write and exchange them; the
// others truncate their clocks; this node is stopped and crashes.
type history struct {
	t       *rapid.T
	g       *rig
	fs      *vfs.MemFS
	so      storage.Options
	o       Options
	others  [2]map[int]*foreign // by key
	minted  map[string]bool     // key and dot
	minter  Minter
	sank    bool
	crashed bool
}

func (h *history) step() {
	k := rapid.IntRange(0, 1).Draw(h.t, "key")
	f := h.others[rapid.IntRange(0, 1).Draw(h.t, "other")][k]
	key := keyOf(k)
	switch rapid.IntRange(0, 9).Draw(h.t, "do") {
	case 0, 1:
		h.write(k, put(key, "mine"))
	case 2:
		h.write(k, incr(key, 1))
	case 3:
		u := put(key, "with a context")
		x := f.cell.Context()
		changeOf(u).Context = &x
		h.write(k, u)
	case 4, 5:
		f.put(h.t, "5")
	default: // read, sometimes write, hand over: two others in turn make the cell forget this actor
		f.cell = celltest.Merge(f.cell, h.g.get(key))
		if rapid.Bool().Draw(h.t, "write") {
			f.put(h.t, "6")
		}
		if f.cell == nil {
			return
		}
		before := h.g.get(key).Highest(h.g.store.Actor())
		if err := h.g.apply(wire.KeyedCell{Key: key, Cell: f.cell}); err != nil {
			h.t.Fatal(err)
		}
		h.sank = h.sank || h.g.get(key).Highest(h.g.store.Actor()) < before
	}
}

// write sometimes also gives the result to the other nodes, before it is certain that the
// disk has it. So dots that a crash makes this node forget still exist there.
func (h *history) write(k int, u Update) {
	if changeOf(u).Context == nil && rapid.IntRange(0, 2).Draw(h.t, "in a workspace") == 0 {
		h.writeInWorkspace(k, u)
		return
	}
	spread := rapid.IntRange(0, 2).Draw(h.t, "spread")
	b, wait := waited([]Update{u})
	applied := b.Applied
	b.Applied = func() {
		applied()
		if u := &b.Ops[0]; u.Err == nil && spread < 2 {
			f := h.others[spread][k]
			f.cell = celltest.Merge(f.cell, u.Delta.Cell())
		}
	}
	h.g.Update(b)
	if err := wait(); err != nil {
		h.t.Fatal(err)
	}
	if b.Ops[0].Err == nil {
		h.noteDot(k, u, b.Ops[0].Dot)
	}
}

// writeInWorkspace mints a write with a Minter that may be old, and has this node install it if it can.
func (h *history) writeInWorkspace(k int, u Update) {
	if h.minter == (Minter{}) || rapid.Bool().Draw(h.t, "new minter") {
		h.minter = h.g.Minter()
	}
	w, ops := h.g.NewWorkspace(context.Background()), []Update{u}
	defer w.Close()
	ops[0].Owner = true
	if err := w.Run(h.minter, ops); err != nil {
		h.t.Fatal(err)
	}
	if ops[0].Err == nil && h.g.install(w.Keys[0]) == nil {
		h.noteDot(k, u, ops[0].Dot)
	}
}

func (h *history) noteDot(k int, u Update, dot vclock.Dot) {
	name := fmt.Sprint(k, changeOf(u).Kind, dot) // dots of puts and of increments are counted separately
	if h.minted[name] {
		h.t.Fatalf("%s was minted twice", name)
	}
	h.minted[name] = true
}

// restart stops the node, cleanly or by a crash that loses what is not synced, and starts it
// again.
func (h *history) restart(crash bool) {
	if crash {
		h.crashed = true
		clone := h.fs.CrashClone(vfs.CrashCloneCfg{})
		h.g.close()
		h.fs, h.so.FS = clone, clone
	} else {
		h.g.close()
	}
	h.g = startRig(h.t, h.so, h.o)
}

// TestDotsNeverRepeat (invariant: unique dots): no dot is minted twice, whatever other nodes forget and the
// disk loses.
func TestDotsNeverRepeat(t *testing.T) {
	sank, crashed := false, false
	checkUntil(t, func() bool { return sank && crashed }, func(t *rapid.T) {
		fs := vfs.NewCrashableMem()
		h := &history{t: t, fs: fs, minted: map[string]bool{},
			so: storage.Options{FS: fs, Durability: storage.Durability(rapid.IntRange(0, 2).Draw(t, "mode"))},
			o:  Options{ClockMax: rapid.SampledFrom([]int{1, 2, 10}).Draw(t, "clock-max")},
		}
		for i := range h.others {
			h.others[i] = map[int]*foreign{0: newForeign(uint64(i+7), 1), 1: newForeign(uint64(i+7), 2)}
		}
		h.g = startRig(t, h.so, h.o)
		defer func() { h.g.close() }()
		for range rapid.IntRange(0, 3).Draw(t, "lives") {
			for range rapid.IntRange(1, 20).Draw(t, "steps") {
				h.step()
			}
			h.restart(rapid.Bool().Draw(t, "crash"))
		}
		sank, crashed = sank || h.sank, crashed || h.crashed
	})
}
