package replica

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

func sameListed(x, y wire.Listed) bool {
	return x.Digest == y.Digest && reflect.DeepEqual(x.Key, y.Key)
}

// TestList: pages of any size together list each cell of the given leaves once, in order,
// with its digest. A KindList request gets the same answer.
func TestList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		n := rapid.IntRange(0, 40).Draw(t, "cells")
		for i := range n {
			k := inSlot(5, i)
			k.DB = uint8(i % 3)
			if _, err := g.update(put(k, "v"), put(inSlot(4, i), "v"), put(inSlot(6, i), "v")); err != nil {
				t.Fatal(err)
			}
		}
		g.write(wire.Key{Slot: 5, Key: []byte("k2a")}, []byte("damaged"))
		leaves, limit := rapid.Uint16().Draw(t, "leaves"), rapid.IntRange(0, 9).Draw(t, "limit")
		var want []wire.Listed
		for i := range n {
			k := inSlot(5, i)
			k.DB = uint8(i % 3)
			if leaves&(1<<merkle.LeafOf(rowkey.AppendCell(nil, 5, k.DB, k.Key))) != 0 {
				want = append(want, wire.Listed{Key: k, Digest: g.get(k).Digest()})
			}
		}
		slices.SortFunc(want, func(a, b wire.Listed) int {
			return cmp.Or(cmp.Compare(a.Key.DB-1, b.Key.DB-1), bytes.Compare(a.Key.Key, b.Key.Key))
		})
		var got []wire.Listed
		var after []byte
		for pages := 0; ; pages++ {
			l, err := g.List(t.Context(), 5, leaves, after, limit)
			if err != nil || limit > 0 && len(l.Items) > limit || pages > n {
				t.Fatalf("page %d of %d items, %v", pages, len(l.Items), err)
			}
			r := g.ask(peer.KindList, wire.AppendList(nil, 5, leaves, after, limit))
			if served, err := wire.DecodeListing(r.body); err != nil || !bytes.Equal(wire.AppendListing(nil, served), r.body) || !slices.EqualFunc(served.Items, l.Items, sameListed) {
				t.Fatalf("served %v, %v %s, want %v", served, err, r.err, l)
			}
			got = append(got, l.Items...)
			if after = l.Next; len(after) == 0 {
				break
			}
		}
		if !slices.EqualFunc(got, want, sameListed) {
			t.Fatalf("got %v, want %v", got, want)
		}
		g.scrub(5) // for the check at the end
	})
}

// TestListOutside: a page that begins after a row of another slot does no harm.
func TestListOutside(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	if _, err := g.update(put(inSlot(4, 1), "v"), put(inSlot(5, 1), "v"), put(inSlot(6, 1), "v")); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[string]int{"": 1, "a": 1, "z": 0, string(rowkey.AppendSlotStart(nil, 4)): 1, string(rowkey.AppendSlotStart(nil, 6)): 0} {
		if l, err := g.List(t.Context(), 5, 1<<merkle.LeavesPerSlot-1, []byte(after), 0); err != nil || len(l.Items) != want || l.Next != nil {
			t.Errorf("after %q: %v, %v", after, l, err)
		}
	}
}

// TestServeHashes: a KindHashes request gets the hashes that the replica keeps.
func TestServeHashes(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	for i := range 50 {
		if _, err := g.update(put(keyOf(i), "v")); err != nil {
			t.Fatal(err)
		}
	}
	ask := func(ranges []wire.SlotRange, deep bool, n int) []uint64 {
		r := g.ask(peer.KindHashes, wire.AppendHashes(nil, ranges, deep))
		hashes, err := wire.DecodeHashed(r.body, n)
		if err != nil {
			t.Fatal(err, r.err)
		}
		return hashes
	}
	if h := ask([]wire.SlotRange{{First: 0, Last: storage.Slots - 1}, {First: 37, Last: 37}, {First: 38, Last: 60}}, false, 3); h[0] != g.RangeHash(0, storage.Slots-1) || h[0] == 0 || h[1] == 0 || h[2] != 0 {
		t.Errorf("ranges: %x", h)
	}
	a, b := g.Leaves(37), g.Leaves(1)
	if h := ask([]wire.SlotRange{{First: 37, Last: 37}, {First: 1, Last: 1}}, true, 2*merkle.LeavesPerSlot); !slices.Equal(h, slices.Concat(a[:], b[:])) {
		t.Errorf("leaves: %x", h)
	}
	for _, kind := range []uint8{peer.KindHashes, peer.KindList} {
		if r := g.ask(kind, []byte{9}); r.code != peer.CodeMalformed {
			t.Errorf("kind %d malformed: %+v", kind, r)
		}
	}
}
