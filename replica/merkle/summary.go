package merkle

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// LeavesPerSlot is how many leaf hashes are kept for a slot.
const LeavesPerSlot = 16

// Summary is a slot's leaves and counts. It depends only on the slot's cells.
//
// The hash of a cell's row selects the cell's leaf. A leaf is the XOR of its cells' items
// (itemOf), so one cheap operation both adds and removes a cell, in any order.
type Summary struct {
	Hash               [LeavesPerSlot]uint64
	Cells, Collectable uint32               // Collectable: tombstones, and cells that expire
	OtherDBs           uint32               // cells in databases other than 0
	Keys               map[uint8]KeySummary // of each database that has keys
	Bytes              int64                // the DataBytes of the cells of all databases
}

// hashRow returns the hash that decides a row's leaf and is part of its cell's item. It is
// the same on every node.
func hashRow(row []byte) uint64 { return xxhash.Sum64(row) }

func leafOf(rowHash uint64) int { return int(rowHash % LeavesPerSlot) }

// LeafOf returns the leaf of its slot that a row belongs to.
func LeafOf(row []byte) int { return leafOf(hashRow(row)) }

// hashBits is the width of a leaf. Two different leaves collide with probability 2^-48; each
// further bit would make every write larger.
const hashBits = 48

// itemOf returns what a cell adds to its leaf's hash: 0 for an absent cell.
func itemOf(rowHash uint64, c *version.Cell) uint64 {
	if c == nil {
		return 0
	}
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], rowHash)
	binary.LittleEndian.PutUint64(b[8:], c.Digest())
	return xxhash.Sum64(b[:]) >> (64 - hashBits)
}

// isCollectable reports whether the cell, or a part of it, is dead or will die without another
// write.
func isCollectable(c *version.Cell) bool {
	if c == nil || len(c.Versions) == 0 {
		return false
	}
	if c.Collection != nil {
		return c.End() != version.Forever || c.MayHaveDeadFields()
	}
	for i := range c.Versions {
		if v := &c.Versions[i]; v.Flags&version.Tombstone == 0 && v.Expiry == 0 {
			return false
		}
	}
	return true
}

// count is 1 for true.
func count(b bool) uint32 {
	if b {
		return 1
	}
	return 0
}

// Add adds a cell, which must not be nil.
func (s *Summary) Add(row []byte, c *version.Cell) {
	h := hashRow(row)
	s.Hash[leafOf(h)] ^= itemOf(h, c)
	s.Cells++
	s.Collectable += count(isCollectable(c))
	s.Bytes += DataBytes(row, c)
	s.OtherDBs += count(!rowkey.InMainDB(row))
	s.addKeys(rowkey.DBOfCell(row), lifetimeOf(c, c.End()).summary())
}

func (s *Summary) addKeys(db uint8, keys KeySummary) {
	if keys == (KeySummary{}) {
		return
	}
	if s.Keys == nil {
		s.Keys = map[uint8]KeySummary{}
	}
	keys.add(s.Keys[db])
	s.Keys[db] = keys
}

// Equal reports whether two summaries have the same leaves and counts.
func (s Summary) Equal(o Summary) bool {
	return s.Hash == o.Hash && s.Cells == o.Cells && s.Collectable == o.Collectable && s.OtherDBs == o.OtherDBs &&
		s.Bytes == o.Bytes && maps.Equal(s.Keys, o.Keys)
}

// ScanResult is a slot's summary as computed from its rows.
type ScanResult struct {
	Summary
	Damaged []*storage.DamagedRowError // rows that hold no cell; they are in no leaf
}

// ScanSlot computes a slot's summary from its rows. scan reads the store or a snapshot. The
// result lists at most limit damaged rows.
func ScanSlot(ctx context.Context, scan storage.Scanner, slot uint16, limit int) (f ScanResult, err error) {
	from, to := rowkey.SlotRows(slot, slot)
	err = scan(ctx, from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		_, cell, err := storage.DecodeRow(row, value, damaged)
		if err == nil {
			f.Add(row, cell)
			return true, nil
		}
		var bad *storage.DamagedRowError
		if !errors.As(err, &bad) {
			return false, err
		}
		if len(f.Damaged) < limit {
			f.Damaged = append(f.Damaged, bad)
		}
		return true, nil
	})
	return f, err
}

// WrongLeaves counts the leaves of kept that do not match the rows. A leaf with a damaged row
// is not counted: it may match again once the row is repaired.
func (f *ScanResult) WrongLeaves(kept Summary) (n int) {
	var excused [LeavesPerSlot]bool
	for _, d := range f.Damaged {
		excused[LeafOf(d.Row)] = true
	}
	for i := range f.Hash {
		n += int(count(f.Hash[i] != kept.Hash[i] && !excused[i]))
	}
	if n == 0 && len(f.Damaged) == 0 && !f.Equal(kept) {
		n = 1 // the hashes match, but the counts do not
	}
	return n
}
