package merkle

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// LeavesPerSlot is how many leaf hashes are kept for a slot.
const LeavesPerSlot = 16

// Summary are what the cells of a slot add up to. They depend only on the cells.
//
// The hash of a cell's row decides to which leaf of its slot the cell belongs. A leaf's hash is
// the exclusive or of the items of its cells (itemOf), so one cheap operation both adds and
// removes a cell, in any order.
type Summary struct {
	Hash               [LeavesPerSlot]uint64
	Cells, Collectable uint32 // Mortal: those that time alone can make dead
	OtherDBs           uint32 // cells of other databases than 0
	Keys               KeySummary
}

// hashRow returns the hash that decides a row's leaf and is part of its cell's item. It is
// the same on every node.
func hashRow(row []byte) uint64 { return xxhash.Sum64(row) }

func leafOf(rowHash uint64) int { return int(rowHash % LeavesPerSlot) }

// LeafOf returns the leaf of its slot that a row belongs to.
func LeafOf(row []byte) int { return leafOf(hashRow(row)) }

// hashBits is how much of a hash is kept. Two leaves that differ are taken for equal once in
// 2^48 times; each further bit would make every write larger.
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

// isCollectable reports whether time alone can make the cell dead, or a part of it.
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
	if rowkey.InMainDB(row) {
		s.Keys.add(summaryOfKey(c.End()))
	} else {
		s.OtherDBs++
	}
}

// ScanResult is what the rows of a slot say about it.
type ScanResult struct {
	Summary
	Damaged []*storage.DamagedRowError // rows that hold no cell; they are in no leaf
}

// ScanSlot computes a slot's sums from its rows. scan is that of the store, or of a snapshot. It
// returns at most most damaged rows.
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

// WrongLeaves counts the leaves of kept that do not match the rows. A leaf with a damaged row is
// not counted: it may match again once the row is mended.
func (f *ScanResult) WrongLeaves(kept Summary) (n int) {
	var excused [LeavesPerSlot]bool
	for _, d := range f.Damaged {
		excused[LeafOf(d.Row)] = true
	}
	for i := range f.Hash {
		n += int(count(f.Hash[i] != kept.Hash[i] && !excused[i]))
	}
	if n == 0 && len(f.Damaged) == 0 && f.Summary != kept {
		n = 1 // the hashes match, but the counts do not
	}
	return n
}
