package replica

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

// drawKeys returns writes in several databases, some of them deletes, and
// the slots of the keys that are alive afterwards.
func drawKeys(t *rapid.T) (ops []Update, alive map[string]uint16) {
	alive = map[string]uint16{}
	for i := range rapid.IntRange(0, 40).Draw(t, "keys") {
		slot := rapid.SampledFrom([]int{0, 1, 500, storage.Slots - 1}).Draw(t, "slot")
		k := wire.Key{Slot: uint16(slot), Key: fmt.Appendf(nil, "k%d\x00%d", i%7, i)}
		if i%5 == 4 {
			k = wire.Key{Slot: uint16(i % 2), DB: uint8(1 + i%2), Key: fmt.Appendf(nil, "h%d", i)}
		}
		u := put(k, "value")
		if rapid.IntRange(0, 3).Draw(t, "deleted") == 0 {
			u.Operation = &always{Kind: Delete}
		} else {
			alive[string(k.Key)] = k.Slot
		}
		ops = append(ops, u)
	}
	return ops, alive
}

// TestScan: the pages of a range are its cells, each once, in the store's order.
func TestScan(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{Durability: storage.Interval}, Options{})
		defer g.close()
		ops, alive := drawKeys(t)
		if _, err := g.update(ops...); err != nil {
			t.Fatal(err)
		}
		s := wire.ScanRequest{
			First:    uint16(rapid.SampledFrom([]int{0, 1, 2}).Draw(t, "first")),
			Last:     uint16(rapid.SampledFrom([]int{2, 500, storage.Slots - 1}).Draw(t, "last")),
			Limit:    rapid.IntRange(0, 5).Draw(t, "limit"),
			Stripped: rapid.Bool().Draw(t, "stripped"),
			DBs:      rapid.SampledFrom([]wire.DBs{wire.AllDBs, wire.OnlyDB(0), wire.OnlyDB(1), wire.OnlyDB(2), wire.OnlyDB(255)}).Draw(t, "databases"),
		}
		if rapid.Bool().Draw(t, "live") {
			s.Live = g.now()
		}
		want := map[string]*version.Cell{}
		for i := range ops {
			if k := ops[i].Key; k.Slot >= s.First && k.Slot <= s.Last && s.DBs.Has(k.DB) && (s.Live == 0 || g.get(k).End() > s.Live) {
				want[string(rowkey.AppendCell(nil, k.Slot, k.DB, k.Key))] = g.get(k)
			}
		}
		var before []byte
		for {
			r := g.ask(peer.KindScan, wire.AppendScan(nil, s))
			page, err := wire.DecodePage(r.body)
			if r.err != "" || err != nil || s.Limit > 0 && len(page.Cells) > s.Limit {
				t.Fatal(r.err, err, len(page.Cells))
			}
			for _, kc := range page.Cells {
				row := rowkey.AppendCell(nil, kc.Key.Slot, kc.Key.DB, kc.Key.Key)
				cell := want[string(row)]
				if cell == nil || bytes.Compare(before, row) >= 0 {
					t.Fatalf("unexpected row %q after %q", row, before)
				}
				if kc.Cell.Digest() != cell.Digest() || s.Stripped == bytes.Contains(kc.Cell.Bytes(), []byte("value")) && bytes.Contains(cell.Bytes(), []byte("value")) {
					t.Fatalf("row %q: %v, want %v", row, kc.Cell, cell)
				}
				delete(want, string(row))
				before = row
			}
			if s.After = page.Next; len(s.After) == 0 {
				break
			}
		}
		if len(want) > 0 {
			t.Fatalf("%d cells were left out", len(want))
		}
		count := uint64(0)
		var others []wire.DBCount
		for key, slot := range alive {
			switch {
			case slot < s.First || slot > s.Last:
			case key[0] == 'k':
				count++
			default: // it is in database 1 or 2
				others = wire.AddDB(others, wire.DBCount{DB: uint8(slot + 1), KeyCount: wire.KeyCount{Live: 1}})
			}
		}
		c := wire.CountRequest{Ranges: []wire.SlotRange{{First: s.First, Last: s.Last}, {First: 0, Last: s.First}}, Now: g.now()}
		r := g.ask(peer.KindCount, wire.AppendCount(nil, c))
		got, err := wire.DecodeCounted(r.body, c)
		if err != nil || got[0].Live != count || got[0].Hash != g.RangeHash(s.First, s.Last) {
			t.Fatalf("counted %v, want %d: %v", got, count, err)
		}
		c.Others = true
		if c.DB = rapid.Uint8Range(0, 3).Draw(t, "database"); c.DB > 0 {
			others = slices.DeleteFunc(others, func(n wire.DBCount) bool { return n.DB != c.DB })
		}
		r = g.ask(peer.KindCount, wire.AppendCount(nil, c))
		if got, err = wire.DecodeCounted(r.body, c); err != nil || !slices.Equal(got[0].Others, others) || got[0].Live != 0 {
			t.Fatalf("counted %v in database %d, want %v: %v", got, c.DB, others, err)
		}
	})
}

// TestScanOfLiveKeys: a page of live keys skips a bounded number of dead cells, and skips slots
// without keys for free. It makes no difference whether keys were deleted or have expired.
func TestScanOfLiveKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{Durability: storage.Interval}, Options{})
		defer g.close()
		var deleted, expired []Update
		const dead = scan.MaxSkipped + 1 // a page that meets no further row is the last one
		for i := range dead {
			deleted = append(deleted, Update{Key: inSlot(1, i), Operation: &always{Kind: Delete}})
			expired = append(expired, put(inSlot(2, i), "v"))
			changeOf(expired[i]).Expiry = g.now() + 100
		}
		if _, err := g.update(append(append(deleted, expired...), put(inSlot(3, 0), "v"))...); err != nil {
			t.Fatal(err)
		}
		pages := func(when string, want int) {
			t.Helper()
			s, n, found := wire.ScanRequest{Last: storage.Slots - 1, DBs: wire.OnlyDB(0), Live: g.now()}, 0, 0
			for more := true; more; n++ {
				p, err := g.Scan(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				found += len(p.Cells)
				s.After, more = p.Next, len(p.Next) > 0
			}
			if n != want || found != 1 {
				t.Errorf("%s: %d keys on %d pages, want 1 on %d", when, found, n, want)
			}
		}
		time.Sleep(100 * time.Millisecond)
		pages("expired a moment ago", 2)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		pages("looked at", 1)
		if _, err := g.update(put(inSlot(1, dead), "v"), Update{Key: inSlot(3, 0), Operation: &always{Kind: Delete}}); err != nil {
			t.Fatal(err)
		}
		pages("a slot with a key", 2)
	})
}
