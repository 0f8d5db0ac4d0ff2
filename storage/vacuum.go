package storage

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/rowkey"
)

const (
	// garbageShare: a range is compacted when at least this fraction (1/n) of its tables is
	// garbage. So freeing a byte costs at most n bytes of rewriting.
	garbageShare = 8
	// busyBytes is the write rate, in bytes a second, above which a store counts as busy.
	busyBytes = 256 << 10
	// On a busy store the vacuum pauses busyRest times as long as it has compacted.
	busyRest = 4
	// maxDeferrals is how many rounds the vacuum waits for a run of deletes to end.
	maxDeferrals = 10

	garbageMeta = "garbage" // the name under which the counts are stored
)

// vacuum frees disk space while the disk is not full, by compacting the ranges that have much
// garbage (see garbageCounts).
//
// On a busy store it counts only how much the live data has shrunk. The garbage of steady
// overwrites, queues and expiring caches is left to Pebble, whose own compactions reach it
// anyway. An idle store has no such compactions, so there all garbage counts. A compaction
// subtracts its garbage from the counts, so the work ends when the writes do.
//
// Pebble keeps up to a few hundred MiB of garbage in its upper levels, which is more than the disk
// budget of a small cache (budget.go). For the budget, the vacuum makes full passes.
type vacuum struct {
	s          *Store
	period     time.Duration // between two rounds
	minGarbage int64         // bytes of garbage that are worth a round

	counts    garbage   // as of this round
	next      time.Time // of the next round
	last      time.Time // of the last one
	written   int64     // Store.written at that time
	shrunk    int64     // the sum of the counts at that time
	deferrals int       // rounds that have waited for deletes to end
	snapshot  uint64    // the oldest snapshot at the last round; 0: none
	declined  int64     // the garbage at the last round that found no range worth compacting
	saved     int64     // the sum of the counts when they were last stored
}

// newVacuum returns the vacuum of a store, with the counts that the last process has stored.
func newVacuum(s *Store, period time.Duration) *vacuum {
	v := &vacuum{s: s, period: period, minGarbage: s.space.memTable, last: time.Now()}
	stored, _ := s.GetMeta(garbageMeta) // without them, space is freed when Pebble compacts
	s.counts.load(stored)
	s.counts.read(&v.counts)
	v.saved = v.total()
	return v
}

func (v *vacuum) total() int64 { return sum(v.counts.replaced[:]) + sum(v.counts.shrunk[:]) }

// round compacts the regions with enough garbage, for a limited time.
func (v *vacuum) round(ctx context.Context, now time.Time) error {
	if v.s.budget.needsVacuum(v.s.space.memTable) {
		return v.runFullPass(ctx)
	}
	if now.Before(v.next) {
		return nil
	}
	v.next = now.Add(v.period)
	v.save()
	counts, budget, busy := v.counts.replaced[:], 4*v.period, v.busy(now)
	if busy {
		counts, budget = v.counts.shrunk[:], v.period/busyRest
	}
	deleting, pinned, total := v.deleting(), v.pinned(), sum(counts)
	if deleting || pinned || total < v.minGarbage || abs(total-v.declined) < v.minGarbage/4 {
		return nil
	}
	spans, err := v.plan(nil, counts, span{0, regions})
	if v.declined = 0; err == nil && len(spans) == 0 {
		v.declined = total
	}
	began := time.Now()
	for _, in := range spans {
		if err = v.s.compactRange(ctx, regionStart(in.from), regionStart(in.to)); err != nil {
			break
		}
		v.s.counts.subtract(&v.counts, in)
		if time.Since(began) > budget || !busy && v.s.written.Load()-v.written > v.minGarbage || v.s.space.full.Load() != nil {
			break
		}
	}
	if took := time.Since(began); busy {
		v.next = now.Add(max(v.period, (1+busyRest)*took))
	}
	return err
}

// runFullPass compacts all regions with enough garbage, without pauses.
func (v *vacuum) runFullPass(ctx context.Context) error {
	if v.pinned() {
		return nil
	}
	b, written := &v.s.budget, v.s.written.Load()
	b.vacuuming.Store(true)
	defer b.vacuuming.Store(false)
	v.save()
	spans, err := v.plan(nil, v.counts.replaced[:], span{0, regions})
	if err != nil {
		return err
	}
	for _, in := range spans {
		if err := v.s.compactRange(ctx, regionStart(in.from), regionStart(in.to)); err != nil {
			return err
		}
		v.s.counts.subtract(&v.counts, in)
		if v.s.measureTables(); v.s.space.full.Load() != nil {
			return nil
		}
	}
	b.compacted.Store(b.tables.Load() - (v.s.written.Load() - written))
	return nil
}

// busy reports whether much was written since the last round.
func (v *vacuum) busy(now time.Time) bool {
	written := v.s.written.Load()
	busy := float64(written-v.written) > busyBytes*now.Sub(v.last).Seconds()
	v.written, v.last = written, now
	return busy
}

// deleting reports whether a run of deletes is still going on. Waiting for its end saves
// rewriting rows that are about to be deleted.
func (v *vacuum) deleting() bool {
	was := v.shrunk
	if v.shrunk = sum(v.counts.shrunk[:]); v.shrunk-was <= v.shrunk/16 {
		v.deferrals = 0
		return false
	}
	v.deferrals++
	return v.deferrals <= maxDeferrals
}

// pinned reports whether a snapshot has been open since the last round. A compaction would keep
// the garbage that the snapshot can see, and move it to the bottom level, where no later
// compaction reaches it.
func (v *vacuum) pinned() bool {
	if v.s.begin() != nil {
		return true
	}
	defer v.s.refs.release()
	was, open := v.snapshot, engineOf(v.s).db.Metrics().Snapshots
	if v.snapshot = 0; open.Count > 0 {
		v.snapshot = uint64(open.EarliestSeqNum)
	}
	return v.snapshot != 0 && v.snapshot == was
}

// plan appends the parts of a span that are worth compacting. It halves the span until a part has about pieceTables tables.
func (v *vacuum) plan(dst []span, counts []int64, in span) (_ []span, err error) {
	garbage := sum(counts[in.from:in.to])
	if garbage < v.minGarbage/16 {
		return dst, nil
	}
	size, err := v.s.diskUsage(regionStart(in.from), regionStart(in.to))
	if err != nil {
		return nil, err
	}
	if mid := (in.from + in.to) / 2; size > pieceTables*v.s.space.table && mid > in.from && v.canHalve(in, mid, size) {
		if dst, err = v.plan(dst, counts, span{in.from, mid}); err != nil {
			return nil, err
		}
		return v.plan(dst, counts, span{mid, in.to})
	}
	if garbage >= size/garbageShare {
		dst = append(dst, in)
	}
	return dst, nil
}

// canHalve reports whether the sizes of a span's halves are known well enough. Pebble estimates
// sizes by whole blocks, and one block may refer to megabytes in blob files. Ever smaller parts
// would seem as large, and so never worth compacting.
func (v *vacuum) canHalve(in span, mid int, size int64) bool {
	left, errLeft := v.s.diskUsage(regionStart(in.from), regionStart(mid))
	right, errRight := v.s.diskUsage(regionStart(mid), regionStart(in.to))
	return errLeft == nil && errRight == nil && left+right <= size+size/4
}

// save reads the counts, and stores them if they have changed much, so that a restart does not forget the garbage.
func (v *vacuum) save() {
	v.s.counts.read(&v.counts)
	total := v.total()
	if abs(total-v.saved) < v.minGarbage {
		return
	}
	b := v.s.NewBatch()
	if b.SetMeta(garbageMeta, v.counts.encode()); v.s.Write(b) == nil { // else the next round tries again
		v.saved = total
	}
}

func abs(n int64) int64 { return max(n, -n) }

// The rest of this file counts garbage: the bytes of replaced and deleted rows that may still
// be in Pebble's tables. Pebble cannot estimate that: a deleted key is first overwritten by one
// of our tombstones, which to Pebble is a value like any other.

// Garbage is counted by region: a range of rows. Regions are numbered in the order of their rows: first those of
// cells, then those of fields, then one for all other rows.
const (
	regionSlots    = 16
	regionsPerKind = Slots / regionSlots
	regions        = 2*regionsPerKind + 1
)

// regionOf returns the region of a row.
func regionOf(row []byte) int {
	slot, ok := rowkey.SlotOfRow(row)
	switch {
	case !ok:
		return regions - 1
	case row[0] == rowkey.KindField:
		return regionsPerKind + int(slot%Slots)/regionSlots
	}
	return int(slot%Slots) / regionSlots
}

// regionStart returns the lower bound of a region's rows, which is the upper bound of the region before it.
func regionStart(region int) []byte {
	kind := byte(rowkey.KindCell)
	switch {
	case region == regions:
		return []byte{0xff}
	case region == regions-1:
		return []byte{rowkey.KindField + 1}
	case region >= regionsPerKind:
		kind = rowkey.KindField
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

// Replaces records that the batch overwrites or deletes n bytes of rows, at or near row.
func (b *Batch) Replaces(row []byte, n int) { b.delta(row).replaced += int64(n) }

// Resizes records that the batch changes the size of live data, at or near row, from old to new
// bytes.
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

// subtract takes the garbage of a copy off the counts of some regions, which were compacted
// since the copy was made.
func (g *garbageCounts) subtract(was *garbage, in span) {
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
