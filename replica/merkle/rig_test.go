package merkle

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// rig is a tree over a store of its own, with lanes that write the cells.
type rig struct {
	*Maintainer
	t     rapid.TB
	store *storage.Store
	lanes []sync.Mutex // held while the lane writes
	stop  context.CancelFunc
	done  sync.WaitGroup
}

// start is open, and checks what was read.
func start(t rapid.TB, so storage.Options, lanes int) *rig {
	t.Helper()
	g := open(t, so, lanes)
	g.check(false)
	return g
}

func open(t rapid.TB, so storage.Options, lanes int) *rig {
	t.Helper()
	so.Dir, so.MemTableBytes = "data", 256<<10
	store, err := storage.Open(so)
	if err != nil {
		t.Fatal(err)
	}
	g := &rig{t: t, store: store, lanes: make([]sync.Mutex, lanes)}
	g.Maintainer, err = Open(context.Background(), Options{
		Store: store, Lanes: lanes, Damaged: func(error) {}, Log: slog.New(slog.DiscardHandler),
		Now: func() int64 { return time.Now().UnixMilli() },
		InLane: func(slot uint16, fn func() error) error {
			l := &g.lanes[int(slot)%lanes]
			l.Lock()
			defer l.Unlock()
			return fn()
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	var ctx context.Context
	ctx, g.stop = context.WithCancel(context.Background())
	g.done.Go(func() { g.Run(ctx) })
	g.done.Go(func() { _ = store.Run(ctx) })
	return g
}

func (g *rig) close() {
	g.t.Helper()
	g.stop()
	g.done.Wait()
	g.check(false)
	g.checkKeys()
	if err := g.store.Close(); err != nil {
		g.t.Fatal(err)
	}
}

// place is where a cell is: a slot, a database, and the number of a key.
type place struct {
	slot uint16
	db   uint8
	key  int
}

// placeOf spreads keys over the slots.
func placeOf(i int) place { return place{slot: uint16(i*37) % storage.Slots, key: i} }

func (p place) row() []byte {
	return rowkey.AppendCell(nil, p.slot, p.db, fmt.Appendf(nil, "k%d", p.key))
}

// write is one change of a cell: w is put there, or the cell is dropped if it is nil.
type write struct {
	at place
	w  *version.Write
}

func lasting(at place) write { return write{at, &version.Write{Value: []byte("v")}} }

// write makes changes, each in a batch of its own.
func (g *rig) write(all ...write) error {
	for _, one := range all {
		lane := int(one.at.slot) % len(g.lanes)
		g.lanes[lane].Lock()
		err := g.writeIn(g.Writer(lane), one)
		g.lanes[lane].Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *rig) writeIn(w *Writer, one write) error {
	row := one.at.row()
	value, _, err := g.store.GetCell(row)
	if err != nil {
		return err
	}
	was, err := version.DecodeCell(value)
	if err != nil {
		return err
	}
	var now *version.Cell
	b := g.store.NewBatch()
	if one.w == nil {
		b.Delete(row)
	} else {
		now, _, _, err = was.Put(version.Mint{Actor: vclock.Actor{ID: 7}, Time: hlc.TimestampAt(1000)}, *one.w)
		if err != nil {
			return err
		}
		b.SetCell(row, now.Bytes(), storage.HighWater{})
	}
	w.Update(row, one.at.slot, was, now)
	w.Write(b)
	err = g.store.Write(b)
	w.End(err)
	return err
}

// sumsIn computes the summaries from the rows, without the code under test.
func sumsIn(t rapid.TB, store *storage.Store) map[uint16]Summary {
	t.Helper()
	all := map[uint16]Summary{}
	from, to := rowkey.SlotRows(0, storage.Slots-1)
	err := store.Scan(context.Background(), from, to, 0, func(row, value []byte, _ error) (bool, error) {
		slot, db, key, err := rowkey.ParseCell(row)
		if err != nil {
			return false, err
		}
		cell, err := version.DecodeCell(value)
		if err != nil || cell == nil {
			return true, nil // a damaged row counts as absent
		}
		s, h := all[slot], xxhash.Sum64(row)
		item := binary.LittleEndian.AppendUint64(nil, h)
		item = binary.LittleEndian.AppendUint64(item, cell.Digest())
		s.Hash[h%16] ^= xxhash.Sum64(item) >> 16
		s.Cells++
		lasting := 0
		for _, v := range cell.Versions {
			if v.Flags&version.Tombstone == 0 && v.Expiry == 0 {
				lasting++
			}
		}
		if lasting == 0 {
			s.Collectable++
		}
		if _, ok := cell.Winner(-1); ok {
			s.Bytes += int64(KeyOverhead + len(key))
			for _, v := range cell.Versions {
				s.Bytes += int64(len(v.Value))
			}
		}
		if db > 0 {
			s.OtherDBs++
		}
		if w, ok := cell.Winner(-1); ok {
			keys := s.Keys[db]
			keys.Keys++
			if _, outlives := cell.Winner(1 << 62); !outlives {
				keys.Expiring++
				keys.Ends += uint64(w.Version.Expiry)
			}
			if s.Keys == nil {
				s.Keys = map[uint8]KeySummary{}
			}
			s.Keys[db] = keys
		}
		all[slot] = s
		return true, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// check compares the tree with the rows: for all slots or, if all is false, for those that hold
// something or should.
func (g *rig) check(all bool) {
	g.t.Helper()
	if g.store.WriteError() != nil {
		return
	}
	want := sumsIn(g.t, g.store)
	for slot := range uint16(storage.Slots) {
		if _, ok := want[slot]; !ok && !all && g.Slot(slot).Cells == 0 {
			continue
		}
		if got := g.Summary(slot); !got.Equal(want[slot]) {
			g.t.Errorf("slot %d: kept %x, its rows say %x", slot, got, want[slot])
			return
		}
	}
	g.checkBlocks(want)
}

// checkBlocks checks that searches skip the blocks that have nothing for them, and no others.
func (g *rig) checkBlocks(want map[uint16]Summary) {
	g.t.Helper()
	var blocks [storage.Slots / BlockSlots]struct{ cells, mortal uint32 }
	for slot, s := range want {
		blocks[slot/BlockSlots].cells += s.Cells
		blocks[slot/BlockSlots].mortal += s.Collectable
		if g.SlotHash(slot) == 0 {
			g.t.Errorf("slot %d has cells, and no hash", slot)
		}
	}
	for at, b := range blocks {
		slot := uint16(at * BlockSlots)
		if cells, mortal := g.MayHold(slot, slot); cells != (b.cells > 0) || mortal != (b.mortal > 0) {
			g.t.Errorf("the block of slot %d: cells %v, mortal %v, its rows say %+v", slot, cells, mortal, b)
		}
	}
}

// checkKeys compares what is known of expiring keys with the rows. The lanes must be at rest.
func (g *rig) checkKeys() {
	g.t.Helper()
	if g.store.WriteError() != nil {
		return
	}
	type expiry struct {
		gone uint32
		ends uint64
		next int64
		last int64
	}
	all := map[place]expiry{}
	from, to := rowkey.SlotRows(0, storage.Slots-1)
	err := g.store.Scan(context.Background(), from, to, 0, func(row, value []byte, _ error) (bool, error) {
		slot, db, _, _ := rowkey.ParseCell(row)
		cell, err := version.DecodeCell(value)
		if err != nil || cell.End() == 0 {
			return true, nil
		}
		at := place{slot: slot, db: db}
		e, ok := all[at]
		if !ok {
			e.next = version.Forever
		}
		end := cell.End()
		e.last = max(e.last, end)
		switch {
		case end <= g.keysOf(slot, db).countedAt.Load():
			e.gone, e.ends = e.gone+1, e.ends+uint64(end)
		default:
			e.next = min(e.next, end)
		}
		all[at] = e
		return true, nil
	})
	if err != nil {
		g.t.Fatal(err)
	}
	for at, want := range all {
		slot, k := at.slot, g.keysOf(at.slot, at.db)
		if got := (expiry{k.expired.keys.Load(), k.expired.ends.Load(), k.next.Load(), k.last.Load()}); got.gone != want.gone || got.ends != want.ends || got.next > want.next || got.last < want.last {
			g.t.Errorf("slot %d, looked at %d: %+v, its rows say %+v", slot, k.countedAt.Load(), got, want)
		}
		if want.last > 0 && g.NoKeys(slot, at.db, want.last-1) {
			g.t.Errorf("scans pass over slot %d, which has a key until %d", slot, want.last)
		}
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
