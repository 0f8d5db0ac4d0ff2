package storage

import (
	"encoding/binary"
	"sync/atomic"
)

// This file counts garbage: the bytes of replaced and deleted rows that may still be in Pebble's tables. Pebble cannot
// tell: a deleted key is first overwritten by a tombstone of ours, which to Pebble is a value like any other.

// Garbage is counted by region: a range of rows. Regions are numbered in the order of their rows: first those of
// cells, then those of fields, then one for all other rows.
const (
	regionSlots    = 16
	regionsPerKind = Slots / regionSlots
	regions        = 2*regionsPerKind + 1
)

// regionOf returns the region of a row.
func regionOf(row []byte) int {
	slot, ok := SlotOfRow(row)
	switch {
	case !ok:
		return regions - 1
	case row[0] == kindField:
		return regionsPerKind + int(slot%Slots)/regionSlots
	}
	return int(slot%Slots) / regionSlots
}

// regionStart returns the lower bound of a region's rows, which is the upper bound of the region before it.
func regionStart(region int) []byte {
	kind := byte(kindCell)
	switch {
	case region == regions:
		return []byte{0xff}
	case region == regions-1:
		return []byte{kindField + 1}
	case region >= regionsPerKind:
		kind = kindField
	}
	return binary.BigEndian.AppendUint16([]byte{kind}, uint16(region%regionsPerKind*regionSlots))
}

// garbageCounts are estimates for each region, in bytes before compression, since it was last compacted.
type garbageCounts struct {
	replaced [regions]atomic.Int64 // all that was overwritten or deleted; Pebble may have dropped it by itself
	shrunk   [regions]atomic.Int64 // by how much the live data is below its peak
}

// garbageDelta is what a batch adds to the counts of a region.
type garbageDelta struct {
	region           int
	replaced, shrunk int64
}

// Replaces notes that the batch overwrites or deletes n bytes of rows, at or beside row.
func (b *Batch) Replaces(row []byte, n int) { b.delta(row).replaced += int64(n) }

// Resizes notes that the batch changes the size of live data, at or beside row, from old to new bytes.
func (b *Batch) Resizes(row []byte, old, new int) { b.delta(row).shrunk += int64(old - new) }

func (b *Batch) delta(row []byte) *garbageDelta {
	if region, n := regionOf(row), len(b.garbage); n == 0 || b.garbage[n-1].region != region {
		b.garbage = append(b.garbage, garbageDelta{region: region})
	}
	return &b.garbage[len(b.garbage)-1]
}

// add counts a batch, and returns how many bytes it replaces.
func (g *garbageCounts) add(deltas []garbageDelta) (replaced int64) {
	for _, d := range deltas {
		if d.replaced != 0 {
			g.replaced[d.region].Add(d.replaced)
			replaced += d.replaced
		}
		if d.shrunk != 0 {
			g.shrunk[d.region].Add(d.shrunk)
		}
	}
	return replaced
}

// garbage is a copy of the counts.
type garbage struct{ replaced, shrunk [regions]int64 }

// read copies the counts. A region that has grown has a new peak from now on.
func (g *garbageCounts) read(into *garbage) {
	for r := range regions {
		shrunk := g.shrunk[r].Load()
		if shrunk < 0 {
			g.shrunk[r].Add(-shrunk)
		}
		into.replaced[r], into.shrunk[r] = g.replaced[r].Load(), max(shrunk, 0)
	}
}

// remove takes the garbage of a copy off the counts of some regions, which were compacted since the copy was made.
func (g *garbageCounts) remove(was *garbage, in span) {
	for r := in.from; r < in.to; r++ {
		g.replaced[r].Add(-was.replaced[r])
		g.shrunk[r].Add(-was.shrunk[r])
	}
}

// encode returns the stored form: two varints for each region.
func (g *garbage) encode() (b []byte) {
	for r := range regions {
		b = binary.AppendVarint(binary.AppendVarint(b, g.replaced[r]), g.shrunk[r])
	}
	return b
}

// load adds stored counts. They are only estimates, so what cannot be read is left out.
func (g *garbageCounts) load(b []byte) {
	for r := range regions {
		for _, count := range []*atomic.Int64{&g.replaced[r], &g.shrunk[r]} {
			v, n := binary.Varint(b)
			if n <= 0 {
				return
			}
			count.Add(max(v, 0))
			b = b[n:]
		}
	}
}

// span is the regions [from, to).
type span struct{ from, to int }

func sum(counts []int64) (n int64) {
	for _, c := range counts {
		n += c
	}
	return n
}
