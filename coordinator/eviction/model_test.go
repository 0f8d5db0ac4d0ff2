package eviction

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// model is one node's keys in memory, with access tracking and a sweep. It implements Store and Slots.
type model struct {
	t        rapid.TB
	settings *maxdata.Settings
	table    *access.Table
	sweep    *sweep
	now      int64 // Unix ms

	slots    [storage.Slots]modelSlot
	live     int // keys
	rowsRead int
}

type modelSlot struct {
	rows    []modelRow // sorted
	changes uint64
}

type modelRow struct {
	row  []byte
	cell *version.Cell
}

func newModel(t rapid.TB, p maxdata.Policy, databases string) *model {
	m := &model{t: t, settings: maxdata.Defaults(), table: access.NewTable(1 << 20)}
	m.now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	var err error
	if m.settings.Databases, err = maxdata.ParseDatabases(databases); err != nil {
		t.Fatal(err)
	}
	m.settings.Policy = p
	m.sweep = newSweep(m, m, func(uint16) bool { return true }, newPolicy(m.settings, m.usage))
	return m
}

func keyIn(db uint8, name string) wire.Key {
	return wire.Key{Slot: ring.Slot([]byte(name)), DB: db, Key: []byte(name)}
}

func (m *model) usage(k wire.Key, cell *version.Cell, now int64) access.Usage {
	return m.table.Usage(wire.KeyID(k.DB, k.Key), access.LastWrite(cell), now, m.settings)
}

func (m *model) find(k wire.Key) (row []byte, at int, found bool) {
	row = rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	at, found = m.slots[k.Slot].search(row)
	return row, at, found
}

func (s *modelSlot) search(row []byte) (at int, found bool) {
	return slices.BinarySearchFunc(s.rows, row, func(r modelRow, row []byte) int { return bytes.Compare(r.row, row) })
}

// put stores a version of a key that has none.
func (m *model) put(k wire.Key, w version.Write) {
	cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 1, Inc: 1}, Time: hlc.TimestampAt(m.now)}, w)
	if err != nil {
		m.t.Fatal(err)
	}
	row, at, _ := m.find(k)
	s := &m.slots[k.Slot]
	s.rows, s.changes = slices.Insert(s.rows, at, modelRow{row, cell}), s.changes+1
	if !w.Tombstone {
		m.live++
		m.table.Add(access.NewTouch(k.DB, k.Key, access.Write), m.now, m.settings)
	}
}

// get reads a key as a client does, and reports whether it exists.
func (m *model) get(k wire.Key) bool {
	m.table.Add(access.NewTouch(k.DB, k.Key, access.Read), m.now, m.settings)
	_, _, found := m.find(k)
	return found
}

// evict removes n keys, or all that the policy allows, and returns them.
func (m *model) evict(n int) (evicted []wire.Key) {
	for len(evicted) < n {
		b := batch{maxKeys: n - len(evicted), maxBytes: 1 << 40}
		if err := m.sweep.fill(context.Background(), &b, m.now); err != nil {
			m.t.Fatal(err)
		}
		for _, v := range b.victims {
			_, at, found := m.find(v.key)
			if !found {
				m.t.Fatalf("%q was chosen twice", v.key.Key)
			}
			s := &m.slots[v.key.Slot]
			s.rows, s.changes = slices.Delete(s.rows, at, at+1), s.changes+1
			m.live, evicted = m.live-1, append(evicted, v.key)
		}
		if m.sweep.exhausted {
			break
		}
	}
	return evicted
}

func (m *model) ScanOutlinesIn(_ context.Context, ranges iter.Seq2[[]byte, []byte], fn storage.Visit) error {
	slotOf := func(row []byte) int { return int(row[1])<<8 | int(row[2]) }
	for from, to := range ranges {
		for slot := slotOf(from); slot <= min(slotOf(to), storage.Slots-1); slot++ {
			s := &m.slots[slot]
			first, _ := s.search(from)
			end, _ := s.search(to)
			for _, r := range s.rows[first:end] {
				m.rowsRead++
				if more, err := fn(r.row, r.cell.Bytes(), nil); !more {
					return err
				}
			}
		}
	}
	return nil
}

func (m *model) Slot(slot uint16) merkle.SlotState {
	cells := uint32(len(m.slots[slot].rows))
	return merkle.SlotState{Cells: cells, Collectable: cells}
}

func (m *model) SlotHash(slot uint16) uint64 { return m.slots[slot].changes }

func (m *model) HasOtherDBs(slot uint16) bool {
	rows := m.slots[slot].rows
	return len(rows) > 0 && !rowkey.InMainDB(rows[0].row)
}
