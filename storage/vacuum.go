package storage

import (
	"context"
	"time"
)

const (
	// garbageShare: a range is compacted when at least this fraction (1/n) of its tables is garbage. So a byte that
	// comes back costs at most n bytes of rewriting.
	garbageShare = 8
	// busyBytes per second are written to a store that counts as busy.
	busyBytes = 256 << 10
	// busyRest is how many times as long as it has compacted the vacuum of a busy store rests.
	busyRest = 4
	// maxPutOff is how many rounds the vacuum waits for a run of deletes to end.
	maxPutOff = 10

	garbageMeta = "garbage" // the name under which the counts are stored
)

// vacuum gives back disk space while the disk is not full, by compacting the ranges that have much garbage (garbage.go).
//
// On a busy store it goes only by how much the live data has shrunk: the garbage of steady overwrites, queues and
// expiring caches is left to Pebble, whose compactions meet it anyway. On an idle store, where none come, all
// garbage counts. A compaction takes its garbage off the counts, so the work ends when the writes do.
type vacuum struct {
	s      *Store
	period time.Duration // between two rounds
	least  int64         // bytes of garbage that are worth a round

	counts   garbage   // as of this round
	next     time.Time // of the next round
	last     time.Time // of the last one
	written  int64     // Store.written at that time
	shrunk   int64     // the sum of the counts at that time
	putOff   int       // rounds that have waited for deletes to end
	snapshot uint64    // the oldest snapshot at the last round; 0: none
	declined int64     // the garbage at the last round that found no range worth compacting
	saved    int64     // the sum of the counts when they were last stored
}

// newVacuum returns the vacuum of a store, with the counts that the last process has stored.
func newVacuum(s *Store, period time.Duration) *vacuum {
	v := &vacuum{s: s, period: period, least: s.space.memTable, last: time.Now()}
	stored, _ := s.GetMeta(garbageMeta) // without it, space comes back when Pebble compacts
	s.counts.load(stored)
	s.counts.read(&v.counts)
	v.saved = v.total()
	return v
}

func (v *vacuum) total() int64 { return sum(v.counts.replaced[:]) + sum(v.counts.shrunk[:]) }

// round compacts what is worth it, for a limited time.
func (v *vacuum) round(ctx context.Context, now time.Time) error {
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
	if deleting || pinned || total < v.least || abs(total-v.declined) < v.least/4 {
		return nil
	}
	spans, err := v.plan(nil, counts, span{0, regions})
	if v.declined = 0; err == nil && len(spans) == 0 {
		v.declined = total
	}
	began := time.Now()
	for _, in := range spans {
		if err = v.s.compact(ctx, regionStart(in.from), regionStart(in.to)); err != nil {
			break
		}
		v.s.counts.remove(&v.counts, in)
		if time.Since(began) > budget || !busy && v.s.written.Load()-v.written > v.least || v.s.space.full.Load() != nil {
			break
		}
	}
	if took := time.Since(began); busy {
		v.next = now.Add(max(v.period, (1+busyRest)*took))
	}
	return err
}

// busy reports whether much was written since the last round.
func (v *vacuum) busy(now time.Time) bool {
	written := v.s.written.Load()
	busy := float64(written-v.written) > busyBytes*now.Sub(v.last).Seconds()
	v.written, v.last = written, now
	return busy
}

// deleting reports whether a run of deletes is still going on. To wait for its end saves rewriting rows that are about to go.
func (v *vacuum) deleting() bool {
	was := v.shrunk
	if v.shrunk = sum(v.counts.shrunk[:]); v.shrunk-was <= v.shrunk/16 {
		v.putOff = 0
		return false
	}
	v.putOff++
	return v.putOff <= maxPutOff
}

// pinned reports whether a snapshot has been open since the last round. A compaction would keep the garbage that the
// snapshot can see, and move it to the bottom level, where no later one meets it.
func (v *vacuum) pinned() bool {
	if v.s.begin() != nil {
		return true
	}
	defer v.s.gate.leave()
	was, open := v.snapshot, v.s.db.Metrics().Snapshots
	if v.snapshot = 0; open.Count > 0 {
		v.snapshot = uint64(open.EarliestSeqNum)
	}
	return v.snapshot != 0 && v.snapshot == was
}

// plan appends the parts of a span that are worth compacting. It halves the span until a part has about pieceTables tables.
func (v *vacuum) plan(dst []span, counts []int64, in span) (_ []span, err error) {
	garbage := sum(counts[in.from:in.to])
	if garbage < v.least/16 {
		return dst, nil
	}
	size, err := v.s.diskUsage(regionStart(in.from), regionStart(in.to))
	if err != nil {
		return nil, err
	}
	if mid := (in.from + in.to) / 2; size > pieceTables*v.s.space.table && mid > in.from {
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

// save reads the counts, and stores them if they have changed much, so that a restart does not forget the garbage.
func (v *vacuum) save() {
	v.s.counts.read(&v.counts)
	total := v.total()
	if abs(total-v.saved) < v.least {
		return
	}
	b := v.s.NewBatch()
	if b.SetMeta(garbageMeta, v.counts.encode()); v.s.Write(b) == nil { // else the next round tries again
		v.saved = total
	}
}

func (s *Store) diskUsage(from, to []byte) (int64, error) {
	if err := s.begin(); err != nil {
		return 0, err
	}
	defer s.gate.leave()
	size, err := s.db.EstimateDiskUsage(from, to)
	return int64(size), err
}

func abs(n int64) int64 { return max(n, -n) }
