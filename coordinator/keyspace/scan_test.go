package keyspace

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// eachRow loses nothing: going on from its next row, page after page, gives each live key
// of the union of the replicas once, in order.
func TestEachRow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		replicas := make([][]wire.KeyedCell, rapid.IntRange(1, 3).Draw(t, "replicas"))
		want := map[string]bool{}
		for i := range rapid.IntRange(0, 20).Draw(t, "keys") {
			name := fmt.Sprintf("k%02d", i)
			dead := rapid.Bool().Draw(t, "deleted")
			cell := sampleCell(t, name, dead)
			held := rapid.IntRange(1, 1<<len(replicas)-1).Draw(t, "held by")
			for j := range replicas {
				if held>>j&1 == 1 {
					replicas[j] = append(replicas[j], wire.KeyedCell{Key: wire.Key{Slot: uint16(i / 3), Key: []byte(name)}, Cell: cell})
				}
			}
			if !dead {
				want[name] = true
			}
		}
		var got []string
		var after []byte
		for {
			var pages []wire.Page
			for _, cells := range replicas {
				pages = append(pages, pageOf(cells, after, rapid.IntRange(1, 4).Draw(t, "limit")))
			}
			next := eachRow(pages, func(key wire.Key, copies []*version.Cell) {
				if _, alive := mergeSummaries(copies).Winner(0); alive {
					got = append(got, string(key.Key))
				}
			})
			if next == nil {
				break
			}
			if bytes.Compare(next, after) <= 0 {
				t.Fatalf("no progress from %q", after)
			}
			after = next
		}
		if len(got) != len(want) || !slices.IsSorted(got) {
			t.Fatalf("%v of %v", got, want)
		}
		for _, name := range got {
			if !want[name] {
				t.Fatalf("%s is not alive", name)
			}
		}
	})
}

func sampleCell(t rapid.TB, value string, dead bool) *version.Cell {
	t.Helper()
	var none *version.Cell
	c, _, _, err := none.Put(version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, version.Write{Value: []byte(value), Tombstone: dead})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// pageOf is what a replica that holds cells answers.
func pageOf(cells []wire.KeyedCell, after []byte, limit int) (p wire.Page) {
	for _, kc := range cells {
		row := rowkey.AppendCell(nil, kc.Key.Slot, 0, kc.Key.Key)
		if bytes.Compare(row, after) <= 0 {
			continue
		}
		if len(p.Cells) == limit {
			last := p.Cells[limit-1].Key
			p.Next = rowkey.AppendCell(nil, last.Slot, 0, last.Key)
			break
		}
		p.Cells = append(p.Cells, kc)
	}
	return p
}

// The slots of a span have the same owners, and the spans cover all slots.
func TestSpans(t *testing.T) {
	table := foundedRing(t, "n1", "n2", "n3", "n4", "n5")
	n := 0
	for lo := 0; lo < ring.Slots; n++ {
		hi := int(spanEnd(table, uint16(lo), ring.Slots-1))
		for s := lo; s <= hi; s++ {
			if table.Lookup(uint16(s)).Set != table.Lookup(uint16(lo)).Set {
				t.Fatal(s)
			}
		}
		lo = hi + 1
	}
	if n < 2 || n > 16 {
		t.Fatalf("%d spans", n)
	}
}

// foundedRing returns a ring with N = 3 whose members have all become owners.
func foundedRing(t *testing.T, names ...string) *ring.Ring {
	t.Helper()
	events := []ring.Event{{Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 16}}}
	for i, name := range names {
		events = append(events, ring.Event{Kind: ring.Join, Name: name, Actor: uint64(100 + i), Weight: 1})
	}
	for {
		for i := range events {
			events[i].ID, events[i].Time = ring.EventID(i+1), hlc.Timestamp(i+1)
		}
		history, err := ring.NewHistory(events...)
		if err != nil {
			t.Fatal(err)
		}
		r, err := ring.Replay(history)
		if err != nil {
			t.Fatal(err)
		}
		if !r.Changing() {
			return r
		}
		for _, name := range names {
			for _, a := range r.PendingOf(name) {
				events = append(events, ring.Event{Kind: ring.Ready, Name: name, Since: a.Since, Slots: []ring.Range{a.Range}})
			}
		}
	}
}
