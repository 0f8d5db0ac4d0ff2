package antientropy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/ring/peer"
)

// fakeTree is a Merkle tree without a store: digests by slot and key. It counts the requests to
// it.
type fakeTree struct {
	slots map[uint16]map[string]uint64
	page  int

	mu                     sync.Mutex
	asked, listed, repairs int
}

func (c *fakeTree) leafOf(key string) int { return int(xxhash.Sum64String(key) % merkle.LeavesPerSlot) }

func (c *fakeTree) slotLeaves(slot uint16) (out leaves) {
	for key, digest := range c.slots[slot] {
		out[c.leafOf(key)] ^= xxhash.Sum64(binary.LittleEndian.AppendUint64([]byte(key), digest))
	}
	return out
}

func (c *fakeTree) hashes(_ context.Context, ranges []wire.SlotRange) ([]uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]uint64, len(ranges))
	for i, r := range ranges {
		if len(ranges) > maxRanges {
			return nil, errors.New("too many ranges at once")
		}
		for _, slot := range appendSlots(nil, r) {
			l := c.slotLeaves(slot)
			out[i] = out[i]*31 + xxhash.Sum64String(fmt.Sprint(l))
		}
	}
	c.asked += len(ranges)
	return out, nil
}

func (c *fakeTree) leaves(_ context.Context, slots []uint16) ([]leaves, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]leaves, len(slots))
	for i, slot := range slots {
		out[i] = c.slotLeaves(slot)
	}
	c.asked += merkle.LeavesPerSlot * len(slots)
	return out, nil
}

func (c *fakeTree) list(_ context.Context, slot, set uint16, after []byte) (wire.Listing, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var items []wire.Listed
	for _, key := range slices.Sorted(maps.Keys(c.slots[slot])) {
		if set&(1<<c.leafOf(key)) != 0 {
			items = append(items, wire.Listed{Key: wire.Key{Slot: slot, Key: []byte(key)}, Digest: c.slots[slot][key]})
		}
	}
	p := pageOf(items, after, c.page)
	c.listed += len(p.Items)
	return p, nil
}

// compareCells compares two trees; repair gives both the higher digest of each cell. It returns
// the outcomes of the slots.
func compareCells(t rapid.TB, mine, theirs *fakeTree, slots []uint16) (synced, unsure []uint16) {
	return compareDuringWrites(t, mine, theirs, slots, nil)
}

// compareDuringWrites is compareCells with the comparison's awaitWrites.
func compareDuringWrites(t rapid.TB, mine, theirs *fakeTree, slots []uint16, awaitWrites func(context.Context) error) (synced, unsure []uint16) {
	var mu sync.Mutex
	say := func(to *[]uint16) func([]uint16) {
		return func(slots []uint16) {
			mu.Lock()
			defer mu.Unlock()
			*to = append(*to, slots...)
		}
	}
	c := comparison{
		local: mine, remote: theirs, differed: func(uint16) {}, awaitWrites: awaitWrites,
		outcome: outcome{say(&synced), say(&unsure), func(_ uint16, err error) error { return err }},
		repair: func(_ context.Context, keys []wire.Key) ([]wire.Key, bool, error) {
			mine.mu.Lock()
			defer mine.mu.Unlock()
			theirs.mu.Lock()
			defer theirs.mu.Unlock()
			if len(keys) > maxRepair {
				return nil, false, errors.New("too many repairs at once")
			}
			for _, k := range keys {
				best := max(mine.slots[k.Slot][string(k.Key)], theirs.slots[k.Slot][string(k.Key)])
				for _, c := range []*fakeTree{mine, theirs} {
					if c.slots[k.Slot] == nil {
						c.slots[k.Slot] = map[string]uint64{}
					}
					c.slots[k.Slot][string(k.Key)] = best
				}
			}
			mine.repairs += len(keys)
			return nil, true, nil
		},
	}
	if err := c.run(context.Background(), slots); err != nil {
		t.Fatal(err)
	}
	slices.Sort(synced)
	slices.Sort(unsure)
	return synced, unsure
}

// However two replicas differ, they are equal after a comparison. Each slot has exactly one
// outcome, and no equal cell is repaired.
func TestCompareConverges(t *testing.T) {
	keys := rapid.StringMatching("[a-d]{1,3}")
	rapid.Check(t, func(t *rapid.T) {
		slots := slotSets.Draw(t, "compared")
		sides := [2]*fakeTree{}
		for i := range sides {
			sides[i] = &fakeTree{slots: map[uint16]map[string]uint64{}, page: rapid.IntRange(1, 5).Draw(t, "page")}
		}
		differ := 0
		for _, slot := range slots {
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0:
				for _, c := range sides {
					c.slots[slot] = rapid.MapOfN(keys, rapid.Uint64Range(1, 3), 0, 10).Draw(t, "cells")
				}
			case 1:
				cells := rapid.MapOfN(keys, rapid.Uint64Range(1, 3), 0, 3).Draw(t, "cells")
				sides[0].slots[slot], sides[1].slots[slot] = cells, maps.Clone(cells)
			}
			for key := range sides[0].slots[slot] {
				if sides[0].slots[slot][key] != sides[1].slots[slot][key] {
					differ++
				}
			}
			for key := range sides[1].slots[slot] {
				if sides[0].slots[slot][key] == 0 {
					differ++
				}
			}
		}
		synced, unsure := compareCells(t, sides[0], sides[1], slots)
		if !slices.Equal(synced, slots) || len(unsure) > 0 {
			t.Fatalf("of %v, %v are said to be in sync, %v not", slots, synced, unsure)
		}
		for _, slot := range slots {
			if !maps.Equal(sides[0].slots[slot], sides[1].slots[slot]) {
				t.Fatalf("slot %d: %v and %v", slot, sides[0].slots[slot], sides[1].slots[slot])
			}
		}
		if sides[0].repairs != differ {
			t.Fatalf("%d cells repaired, %d differed", sides[0].repairs, differ)
		}
	})
}

// While a comparison waits, writes in flight arrive and new ones begin. Every lost write is
// repaired all the same, and a leaf that was equal before or after the wait is not listed.
func TestCompareLeavesWritesInFlightAlone(t *testing.T) {
	t.Parallel()
	type write struct {
		slot uint16
		key  string
		side int // the replica that has it first
	}
	writes := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) write {
		return write{rapid.Uint16Max(2).Draw(t, "slot"), rapid.StringMatching("[a-f]{2}").Draw(t, "key"), rapid.IntRange(0, 1).Draw(t, "side")}
	}), 0, 8)
	rapid.Check(t, func(t *rapid.T) {
		lost, inFlight, later := writes.Draw(t, "lost"), writes.Draw(t, "in flight"), writes.Draw(t, "later")
		slots := []uint16{0, 1, 2}
		var sides [2]*fakeTree
		for i := range sides {
			sides[i] = &fakeTree{slots: map[uint16]map[string]uint64{0: {}, 1: {}, 2: {}}, page: 3}
		}
		digest := uint64(0)
		begin := func(kind string, writes []write) {
			for _, w := range writes {
				digest++
				sides[w.side].slots[w.slot][kind+w.key] = digest
			}
		}
		begin("lost", lost)
		begin("in flight", inFlight)
		var listable int // the keys in leaves that differ both before and after the wait
		synced, _ := compareDuringWrites(t, sides[0], sides[1], slots, func(context.Context) error {
			differing := func(slot uint16) uint16 {
				a, b := sides[0].slotLeaves(slot), sides[1].slotLeaves(slot)
				return merkle.DifferingLeaves(&a, &b)
			}
			before := []uint16{differing(0), differing(1), differing(2)}
			for _, w := range inFlight {
				sides[1-w.side].slots[w.slot]["in flight"+w.key] = sides[w.side].slots[w.slot]["in flight"+w.key]
			}
			begin("later", later)
			for _, slot := range slots {
				for key := range sides[1].slots[slot] {
					listable += int(before[slot] & differing(slot) >> sides[1].leafOf(key) & 1)
				}
			}
			return nil
		})
		if !slices.Equal(synced, slots) {
			t.Fatalf("only %v are in sync", synced)
		}
		for _, w := range lost {
			if key := "lost" + w.key; sides[0].slots[w.slot][key] != sides[1].slots[w.slot][key] {
				t.Fatalf("%+v was not repaired", w)
			}
		}
		if sides[1].listed != listable {
			t.Fatalf("%d keys were listed, want %d", sides[1].listed, listable)
		}
	})
}

// The cost of a comparison grows with the difference, not with the data.
func TestCompareCostsWhatDiffers(t *testing.T) {
	all := make([]uint16, 16384)
	sides := [2]*fakeTree{}
	for i := range sides {
		sides[i] = &fakeTree{slots: map[uint16]map[string]uint64{}, page: 1000}
		for slot := range all {
			all[slot] = uint16(slot)
			sides[i].slots[uint16(slot)] = map[string]uint64{"a": 1, "b": 2, "c": 3}
		}
	}
	sides[1].slots[9999]["b"] = 7
	if synced, _ := compareCells(t, sides[0], sides[1], all); len(synced) != len(all) {
		t.Errorf("%d slots in sync", len(synced))
	}
	if got := sides[1].asked; got != len(all)/chunkSlots+chunkSlots+merkle.LeavesPerSlot {
		t.Errorf("%d hashes asked for", got)
	}
	if sides[1].listed > 3 || sides[0].repairs != 1 {
		t.Errorf("%d cells listed, %d repaired", sides[1].listed, sides[0].repairs)
	}
}

// An error that may concern one slot only does not stop the comparison of the other slots.
func TestCompareGoesOnAfterASlotFails(t *testing.T) {
	sides := [2]*fakeTree{}
	for i := range sides {
		sides[i] = &fakeTree{slots: map[uint16]map[string]uint64{}, page: 10}
		for slot := range uint16(200) {
			sides[i].slots[slot] = map[string]uint64{"a": uint64(i + 1)}
		}
	}
	var mu sync.Mutex
	var synced, failed []uint16
	c := comparison{
		local: sides[0], remote: sides[1], differed: func(uint16) {},
		repair: func(_ context.Context, keys []wire.Key) ([]wire.Key, bool, error) {
			if keys[0].Slot%50 == 7 {
				return nil, false, errors.New("failed")
			}
			return nil, true, nil
		},
		outcome: outcome{
			synced: func(slots []uint16) {
				mu.Lock()
				defer mu.Unlock()
				synced = append(synced, slots...)
			},
			failed: func(slot uint16, err error) error {
				mu.Lock()
				defer mu.Unlock()
				if failed = append(failed, slot); len(failed) > 3 {
					return err
				}
				return nil
			},
		},
	}
	all := appendSlots(nil, wire.SlotRange{Last: 149})
	if err := c.run(context.Background(), all); err != nil || len(synced) != 147 || len(failed) != 3 {
		t.Errorf("%v, with %d slots in sync and %v failed", err, len(synced), failed)
	}
	failed = nil
	if err := c.run(context.Background(), appendSlots(nil, wire.SlotRange{Last: 199})); err == nil {
		t.Error("what was failed for good is not an error")
	}
}

func TestErrorsOfASlot(t *testing.T) {
	for err, want := range map[error]bool{
		wire.ErrMalformed:                                 true,
		&peer.RemoteError{Code: peer.CodeRefused}:         true,
		&peer.RemoteError{Code: peer.CodeFailed}:          true,
		&peer.RemoteError{Code: peer.CodeClosed}:          false,
		&peer.RemoteError{Code: peer.CodeOverloaded}:      false,
		peer.ErrTimeout:                                   false,
		peer.ErrUnreachable:                               false,
		context.Canceled:                                  false,
		fmt.Errorf("n2: %w", &peer.RemoteError{Code: 77}): true,
	} {
		if got := isSlotError(err); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}
