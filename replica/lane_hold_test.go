package replica

import (
	"errors"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// inBubble runs a test on a replica with one lane, and with virtual time.
func inBubble(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: 1})
		defer g.close()
		test(t, g)
	})
}

// The states of a watchedBatch.
const (
	isWaiting = "waiting"
	hasRun    = "run"
	isStored  = "stored"
	isDropped = "dropped"
	isRefused = "refused"
)

// watchedBatch is an update whose progress a test follows. Its methods need a bubble.
type watchedBatch struct {
	*UpdateBatch
	t      interface{ Fatalf(string, ...any) }
	events chan string
	seen   string
	err    error // of Durable
}

func (g *rig) watchBatch(hold *Hold, ops ...Update) *watchedBatch {
	b := &watchedBatch{UpdateBatch: &UpdateBatch{Ops: ops, Hold: hold}, t: g.t, events: make(chan string, 8)}
	b.Applied = func() { b.events <- "applied," }
	b.Durable = func(err error) {
		b.err = err
		b.events <- map[bool]string{true: "durable", false: "failed"}[err == nil]
	}
	if hold != nil {
		hold.Ended = func(isStored bool) { b.events <- map[bool]string{true: "stored,", false: "dropped,"}[isStored] }
	}
	return b
}

// submitWatched queues a batch, and waits until the lane has done what it can.
func (g *rig) submitWatched(b *watchedBatch) *watchedBatch {
	g.Update(b.UpdateBatch)
	synctest.Wait()
	return b
}

func (g *rig) hold(ops ...Update) *watchedBatch {
	return g.submitWatched(g.watchBatch(new(Hold), ops...))
}
func (g *rig) unheld(ops ...Update) *watchedBatch { return g.submitWatched(g.watchBatch(nil, ops...)) }

// state also checks that the callbacks come once, and in their order.
func (b *watchedBatch) state() string {
	for synctest.Wait(); len(b.events) > 0; {
		b.seen += <-b.events
	}
	state, ok := map[string]string{
		"": isWaiting, "applied,": hasRun, "applied,stored,durable": isStored, "applied,dropped,failed": isDropped, "failed": isRefused,
	}[b.seen]
	if b.Hold == nil && b.seen == "applied,durable" {
		return isStored
	}
	if !ok {
		b.t.Fatalf("the callbacks were %s: %v", b.seen, b.err)
	}
	return state
}

func (b *watchedBatch) decide(isAdmitted bool) {
	b.Hold.Decide(isAdmitted)
	synctest.Wait()
}

func (b *watchedBatch) deltas() (cells []wire.KeyedCell) {
	for _, u := range b.Ops {
		if u.Delta.Cell() != nil {
			cells = append(cells, wire.KeyedCell{Key: u.Key, Cell: u.Delta.Cell()})
		}
	}
	return cells
}

func requireState(t *testing.T, want string, batches ...*watchedBatch) {
	t.Helper()
	for i, b := range batches {
		if got := b.state(); got != want {
			t.Fatalf("batch %d is %s, want %s: %v", i, got, want, b.err)
		}
	}
}

func (g *rig) requireValue(k wire.Key, want string) {
	g.t.Helper()
	if got := g.value(k); got != want {
		g.t.Fatalf("%s is %q, want %q", k.Key, got, want)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Two keys of one slot, and one of another.
var keyA, keyB, keyElsewhere = keyInSlot(7, "a"), keyInSlot(7, "b"), keyInSlot(8, "c")

func TestHeldWriteIsInvisibleUntilAdmitted(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, mode storage.Durability) {
		synctest.Test(t, func(t *testing.T) {
			g := startRig(t, storage.Options{Durability: mode}, Options{Lanes: 1})
			defer g.close()
			g.writeAll(put(keyA, "old"))
			leaves, began := g.allLeaves(keyA.Slot), g.now()
			b := g.hold(appendTo(keyA, "+1"), appendTo(keyA, "+2"), put(keyB, "new"))
			time.Sleep(time.Second)
			requireState(t, hasRun, b)
			g.requireValue(keyA, "old")
			g.requireValue(keyB, "(nil)")
			ended := g.Held(keyA.Slot)
			if ended == nil || isClosed(ended) || g.Held(keyElsewhere.Slot) != nil || g.allLeaves(keyA.Slot) != leaves {
				t.Fatal("Held or the Merkle tree is wrong")
			}
			if g.GroupBegan(keyA.Slot) != began || g.GroupBegan(keyElsewhere.Slot) != math.MaxInt64 {
				t.Fatal("a reader could take a key for expired that the held write has found alive, or would wait in vain")
			}

			b.decide(true)
			requireState(t, isStored, b)
			g.requireValue(keyA, "old+1+2")
			g.requireValue(keyB, "new")
			if !isClosed(ended) || g.Held(keyA.Slot) != nil || g.GroupBegan(keyA.Slot) != math.MaxInt64 {
				t.Fatal("the slot is still held")
			}
		})
	})
}

func TestHoldMayBeDecidedAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		for isAdmitted, want := range map[bool]string{true: isStored, false: isDropped} {
			b := g.watchBatch(new(Hold), put(keyA, want))
			applied := b.Applied
			b.Applied = func() { applied(); b.Hold.Decide(isAdmitted) }
			requireState(t, want, g.submitWatched(b))
		}
		g.requireValue(keyA, isStored)
	})
}

func TestRefusedBatchIsNotHeld(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		b := g.watchBatch(new(Hold), put(keyA, "fenced"))
		b.Check = func() error { return ErrFenced }
		requireState(t, isRefused, g.submitWatched(b))
		requireState(t, hasRun, g.hold(put(keyA, "next")))
	})
}

// Batches that run together build on each other, and so end together.
func TestBatchesOfOneGroupEndTogether(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		first := g.hold(appendTo(keyA, "1"))
		x, y := g.hold(appendTo(keyA, "2")), g.hold(appendTo(keyA, "3"))
		first.decide(true)
		x.decide(true)
		requireState(t, hasRun, x, y)
		y.decide(true)
		requireState(t, isStored, x, y)

		first = g.hold(appendTo(keyA, "4"))
		x, y, z := g.hold(appendTo(keyA, "5")), g.hold(appendTo(keyA, "6")), g.hold(appendTo(keyA, "7"))
		first.decide(true)
		x.decide(true)
		y.decide(false)
		requireState(t, isDropped, x, y, z)
		z.decide(true) // too late
		g.requireValue(keyA, "1234")
	})
}

// A reader must not see a slot's later write without its earlier one.
func TestGroupsOfOneSlotEndInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		first, second, elsewhere := g.hold(put(keyA, "1")), g.hold(put(keyB, "2")), g.hold(put(keyElsewhere, "3"))
		second.decide(true)
		elsewhere.decide(true)
		requireState(t, hasRun, first, second)
		requireState(t, isStored, elsewhere)
		g.requireValue(keyB, "(nil)")
		first.decide(true)
		requireState(t, isStored, first, second)
	})
}

// Another node may have the dropped write, which must not be taken for a later one (invariant: unique dots).
func TestDropRetiresDots(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		g.writeAll(put(keyA, "old"), incr(keyB, 1))
		dropped := g.hold(put(keyA, "dropped"), incr(keyB, 10))
		copies, ended := dropped.deltas(), g.Held(keyA.Slot)
		next := g.hold(appendTo(keyA, "+next"), incr(keyB, 100))
		dropped.decide(false)
		if requireState(t, isDropped, dropped); !errors.Is(dropped.err, ErrDropped) || !isClosed(ended) {
			t.Fatal(dropped.err, isClosed(ended))
		}
		next.decide(true)
		g.requireValue(keyA, "old+next")
		g.requireValue(keyB, "101")

		if err := g.apply(copies...); err != nil {
			t.Fatal(err)
		}
		if g.requireValue(keyB, "111"); len(g.get(keyA).Versions) != 2 {
			t.Errorf("the two writes are not siblings: %v", g.get(keyA))
		}
	})
}

// A group that follows a dropped one in its slot has its own verdict, since it has read none of that group's keys.
func TestGroupsThatFollowADrop(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		keyC := keyInSlot(keyA.Slot, "c")
		first, doomed, admitted := g.hold(put(keyA, "1")), g.hold(put(keyB, "2")), g.hold(put(keyC, "3"))
		doomed.decide(false)
		admitted.decide(true)
		requireState(t, hasRun, first, doomed, admitted)

		var wasHeld bool
		ended, all := first.Hold.Ended, g.Held(keyA.Slot)
		first.Hold.Ended = func(isStored bool) { wasHeld = !isClosed(all); ended(isStored) }
		first.decide(false)
		requireState(t, isDropped, first, doomed)
		requireState(t, isStored, admitted)
		g.requireValue(keyB, "(nil)")
		if g.requireValue(keyC, "3"); !wasHeld || g.Held(keyA.Slot) != nil {
			t.Error("readers have gone on before the caller could end its epoch, or still wait")
		}
	})
}

func TestHeldWriteIsMergedIfTheRowHasChanged(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		b, other := g.hold(incr(keyA, 1), incr(keyA, 2), incr(keyB, 5)), newForeign(9, 0)
		other.incr(t, 100)
		if err := g.apply(wire.KeyedCell{Key: keyElsewhere, Cell: other.cell}); err != nil || g.MayShowHeld(keyA.Slot) {
			t.Fatal("another key has outdated the group", err)
		}
		if err := g.apply(wire.KeyedCell{Key: keyA, Cell: other.cell}); err != nil || !g.MayShowHeld(keyA.Slot) {
			t.Fatal("the group is not outdated", err)
		}
		g.requireValue(keyA, "100")
		b.decide(true)
		g.requireValue(keyA, "103")
		g.requireValue(keyB, "5")
		if b.Ops[1].Number != 3 {
			t.Errorf("the reply has changed to %d", b.Ops[1].Number)
		}

		// Repair may bring the held write itself.
		b = g.hold(incr(keyA, 1))
		if g.MayShowHeld(keyA.Slot) {
			t.Error("a new group is outdated")
		}
		if err := g.apply(b.deltas()...); err != nil {
			t.Fatal(err)
		}
		b.decide(true)
		requireState(t, isStored, b)
		g.requireValue(keyA, "104")
	})
}

// Dropping a slot changes the store outside of a group. The held write must not bring the rest of its old cell back.
func TestHeldWriteIsMergedIfItsSlotIsDropped(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		g.writeAll(editOf(keyA, "v", manyNames(500)...))
		b := g.hold(editOf(keyA, "v", "new"))
		g.dropSlots([]merkle.Leaves{g.allLeaves(keyA.Slot)})
		b.decide(true)
		if got, want := g.get(keyA), b.Ops[0].Delta.Cell(); !covers(got, want) || !covers(want, got) {
			t.Errorf("the key is %v, want %v", got, want)
		}
	})
}

// Ingestion bypasses the lanes, and does not know the rows that they hold.
func TestHeldWriteIsMergedWithIngestedRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		theirs, rows := taken(t, 50, 10)
		g := startRig(t, storage.Options{}, Options{Lanes: 1, Knobs: tablesFrom(1)})
		defer g.close()
		b := g.hold(put(theirs.keys[0], "held"))
		if err := g.Ingest(rows, time.Now()); err != nil || g.Stats().Ingested != 50 {
			t.Fatal(g.Stats().Ingested, err)
		}
		b.decide(true)
		if got := g.get(theirs.keys[0]); !covers(got, theirs.cells[0]) || !covers(got, b.Ops[0].Delta.Cell()) {
			t.Errorf("a write is lost: %v", got)
		}
	})
}

func TestPanicRollsBackOneHeldBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: 1, Panics: panics.NewGuard("n1", slog.New(slog.DiscardHandler))})
		defer g.close()
		first := g.hold(incr(keyA, 1))
		before, culprit := g.hold(incr(keyA, 10)), g.hold(incr(keyA, 100), Update{Key: keyB, Operation: buggy{}})
		after := g.hold(incr(keyA, 1000))
		first.decide(true)
		requireState(t, isRefused, culprit)
		before.decide(true)
		after.decide(true)
		g.requireValue(keyA, "1011")
		g.requireValue(keyB, "(nil)")
	})
}

func TestRecordsAreStoredWithTheirWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		holdLinked := func(id byte) *watchedBatch {
			b := g.hold(incr(keyA, 1), incr(keyB, 1))
			b.Hold.Records = []wire.CommitRecord{{ID: wire.TxnID{0, byte(keyA.Slot), id}, Cells: b.deltas()}}
			return b
		}
		holdLinked(1).decide(false)
		stored := holdLinked(2)
		if n := g.CommitRecords().Len(); n != 0 {
			t.Fatalf("%d records without an admission", n)
		}
		stored.decide(true)
		merged := holdLinked(3)
		if err := g.apply(merged.deltas()...); err != nil {
			t.Fatal(err)
		}
		merged.decide(true)

		g.close()
		g = startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		defer g.close()
		for _, b := range []*watchedBatch{stored, merged} {
			if record, err := g.CommitRecords().Get(b.Hold.Records[0].ID); err != nil || len(record.Cells) != 2 {
				t.Errorf("the record is %v: %v", record, err)
			}
		}
		if g.requireValue(keyB, "2"); g.CommitRecords().Len() != 2 {
			t.Errorf("there are %d records", g.CommitRecords().Len())
		}
	})
}

// A held write has so many fields that it packs them. Meanwhile old writes arrive again, which change nothing, but
// load their fields into the cache.
func TestHeldWriteReplacesACachedField(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := Options{Lanes: 1, CacheBytes: 4 << 20, Knobs: knobs.Default()}
		o.Knobs.PendingRows = 2 // the head and one field
		g := startRig(t, storage.Options{}, o)
		defer g.close()
		g.writeAll(editOf(keyA, "older", manyNames(1000)...))
		olds := []*watchedBatch{g.unheld(editOf(keyA, "old", "a")), g.unheld(editOf(keyA, "old", "b")), g.unheld(editOf(keyA, "old", "c"))}
		held := g.hold(editOf(keyA, "new", "a", "b", "c"))
		for _, old := range olds {
			if err := g.apply(old.deltas()...); err != nil {
				t.Fatal(err)
			}
		}
		held.decide(true)
		requireState(t, isStored, held)
		for _, name := range []string{"a", "b", "c"} {
			cell, err := g.GetProjection(keyA, editOf(keyA, "", name).Projection)
			if err != nil {
				t.Fatal(err)
			}
			view, _ := cell.View(1)
			if live := view.Siblings([]byte(name)); len(live) != 1 || string(live[0].Value) != "new" {
				t.Errorf("field %s has %v", name, live)
			}
		}
	})
}

func TestStopDropsHeldWritesAndRefusesParkedWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		first, second := g.hold(put(keyA, "1"), put(keyElsewhere, "1")), g.hold(put(keyB, "2"))
		parked, brief, ended := g.hold(put(keyA, "3")), g.unheld(put(keyA, "4")), g.Held(keyA.Slot)
		step := g.watchBatch(nil, put(keyElsewhere, "5"))
		step.Txn = g.NewTxn()
		g.submitWatched(step)
		g.close()
		requireState(t, isDropped, first, second)
		requireState(t, isRefused, parked, brief, step)
		if !isClosed(ended) || !errors.Is(parked.err, ErrClosed) {
			t.Error(isClosed(ended), parked.err)
		}
		first.decide(true) // too late
		time.Sleep(maxUnheldWait)

		g = startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		defer g.close()
		g.requireValue(keyA, "(nil)")
	})
}
