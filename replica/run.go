package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/index/bigkeys"
	"github.com/dynaring/dynaring/replica/index/bloom"
	"github.com/dynaring/dynaring/replica/index/fieldttl"
	"github.com/dynaring/dynaring/replica/index/siblings"
	"github.com/dynaring/dynaring/replica/index/tombstones"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/serve"
	"github.com/dynaring/dynaring/replica/vote"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file wires a replica together, runs it, and reports on it.

// Defaults of Options.
const (
	DefaultClockMax    = 10
	DefaultMaxSiblings = 128
)

// leafLogShare: the Merkle tree's leaf log takes this fraction (1/n) of Options.CacheBytes.
const leafLogShare = 16

// Options of a Replica.
type Options struct {
	Store *storage.Store
	// Clock is the hybrid logical clock that stamps versions and the frames to peers. nil: a
	// new one over Now.
	Clock *hlc.Clock
	// Now is the wall clock that expiries are compared with; nil: Clock's.
	Now func() time.Time
	// Lanes is how many goroutines write; 0: half of GOMAXPROCS, at least 1.
	Lanes int
	// CacheBytes bounds the cell cache and the leaf log; 0: [cache.DefaultBytes]; < 0: no cache.
	CacheBytes int64
	// ClockMax bounds the pairs in a vector clock, MaxSiblings the versions in a cell. They
	// apply to client writes, never to merges. 0: the defaults; < 0: no bound.
	ClockMax, MaxSiblings int
	// HintLimit bounds the hints for one owner, in bytes; 0: hint.DefaultLimit;
	// < 0: no bound.
	HintLimit int64
	// RequestMemory bounds what a client's write or transaction may take.
	RequestMemory budget.Limit
	// IsOnlyCopy reports whether it is certain that no other copy of the data directory has
	// been written to since this one was stopped. It is called once, before the first write.
	// nil: it is certain.
	IsOnlyCopy func() bool
	// MayFreeValues reports whether all members can store freed values, and a majority has confirmed
	// this node's time; nil: never. It must not block.
	MayFreeValues func() bool
	// Pace is called before each read for other nodes' background work, with the number of
	// bytes read before, and may wait. nil: such reads never wait.
	Pace   func(ctx context.Context, bytes int) error
	Knobs  knobs.Knobs  // zero: the defaults
	Logger *slog.Logger // nil: discard
	// Panics contains the panics of updates, and of reads for other nodes; nil: they end the process.
	Panics *panics.Guard
}

// New returns a replica over o.Store, and loads its in-memory state. The replica queues work at
// once, but only Run does the work.
func New(o Options) *Replica {
	if o.Clock == nil {
		o.Clock = hlc.NewClock(o.Now)
	}
	if o.Lanes <= 0 {
		o.Lanes = max(1, runtime.GOMAXPROCS(0)/2)
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Knobs, o.CacheBytes = cmp.Or(o.Knobs, knobs.Default()), cmp.Or(o.CacheBytes, cache.DefaultBytes)
	leafLogBytes := min(o.CacheBytes/leafLogShare, int64(o.Knobs.LeafLogBytes))
	o.CacheBytes -= leafLogBytes
	r := &Replica{
		Reader:        Reader{store: o.Store, cache: cache.New(o.CacheBytes), damage: damage.NewTracker(o.Logger)},
		Knobs:         o.Knobs,
		durability:    o.Store.Durability(),
		clock:         o.Clock,
		now:           o.Clock.WallMillis,
		clockMax:      resolveLimit(o.ClockMax, DefaultClockMax),
		maxSiblings:   resolveLimit(o.MaxSiblings, DefaultMaxSiblings),
		log:           o.Logger,
		panics:        o.Panics,
		puller:        puller{running: make(chan struct{}, 1)},
		isOnlyCopy:    o.IsOnlyCopy,
		mayFreeValues: o.MayFreeValues,
		confirming:    make(chan struct{}, 1),
		dropping:      make(chan struct{}, 1),
		pausing:       make(chan struct{}, 1),

		RequestMemory: o.RequestMemory,
	}
	r.actorConfirmed.Store(o.IsOnlyCopy == nil)
	if o.Now != nil {
		r.now = func() int64 { return o.Now().UnixMilli() }
	}
	r.stager, r.ingester = stager{r}, ingester{r: r}
	r.recent.MinBytes, r.recent.MaxBytes = r.Knobs.RecentBytes, r.Knobs.RecentLogBytes
	r.indexes.Ranks().MarkSpacing = r.Knobs.MarkSpacing
	r.prefetchLimit = prefetchLimit(o.CacheBytes)
	r.collections = &collection.Reader{
		Store: o.Store, Cache: rowCache{&r.Reader}, Runs: r.cache, Indexes: &r.indexes, Damage: r.damage, Knobs: &r.Knobs,
		Now: func() int64 { return r.now() },
	}
	inLane := func(slot uint16, do func() error) error { return r.inLane(slot, func(*lane) error { return do() }) }
	maintainer, err := merkle.Open(context.Background(), merkle.Options{
		Store: o.Store, Lanes: o.Lanes, Now: r.now, Damaged: r.damage.Note, Log: o.Logger,
		InLane: inLane, LeafLogBytes: int(leafLogBytes),
	})
	r.maintainer, r.Tree, r.tree = maintainer, maintainer.Tree, maintainer.Tree
	r.Scanner, r.mortal = scan.New(r.Tree, r.collections), tombstones.New(r)
	r.server = serve.New(serve.Options{
		Replica: forPeers{r}, Store: o.Store, Tree: r.Tree, Scanner: r.Scanner, Damage: r.damage, ErrorCode: errorCode,
		Pace: o.Pace, Log: o.Logger, Panics: o.Panics, Knobs: &r.Knobs,
	})
	r.siblings = &siblings.Tracker{Limit: r.maxSiblings, Read: r.GetProjection, Now: r.now}
	r.bigKeys = bigkeys.New(bigkeys.Options{Store: o.Store, Head: r.GetShallow, Throttle: r.server.Throttle, Now: r.now, Log: o.Logger})
	for i := range o.Lanes {
		r.lanes = append(r.lanes, newLane(r, r.maintainer.Writer(i), vote.NewLog(voteLogBytes/o.Lanes)))
	}
	hints, lost, failed := hint.Open(o.Store, resolveLimit(o.HintLimit, hint.DefaultLimit), r.now(), o.Logger)
	r.hints, r.records.r, r.records.pins = hints, r, &r.pins
	r.damage.CountFound(lost)
	r.damage.CountDroppedHints(lost)
	var expiringErr, filterErr error
	r.expiring, expiringErr = fieldttl.Open(o.Store)
	r.filters, filterErr = bloom.New(bloom.Options{
		Store: o.Store, Key: r.cache.Key, InLane: inLane, Throttle: r.server.Throttle, Log: o.Logger, Disabled: r.Knobs.NoFilters,
		Cells: func(slot uint16) int { return int(r.Slot(slot).Cells) },
	})
	if err = errors.Join(err, failed, expiringErr, filterErr, deleteLegacyHeadlessRows(o.Store), r.records.load(), r.stager.deleteLeftovers()); err != nil {
		r.initErr = fmt.Errorf("loading the replica: %w", err)
	}
	return r
}

// resolveLimit resolves an option: 0 means the default, and a negative value means no bound, which
// package version writes as 0.
func resolveLimit[N int | int64](n, byDefault N) N {
	if n == 0 {
		n = byDefault
	}
	return max(n, 0)
}

// Run does the work until ctx ends. Then it refuses new work with ErrClosed, finishes the
// work that it has accepted, and returns nil. If New could not read the store, Run refuses
// everything and returns the reason at once.
func (r *Replica) Run(ctx context.Context) error {
	if r.initErr != nil {
		r.refuseAll()
		return r.initErr
	}
	var lanes, workers sync.WaitGroup
	for _, l := range r.lanes {
		lanes.Go(l.run)
		lanes.Go(l.runSyncer)
	}
	workers.Go(func() { r.server.Run(ctx) })
	workers.Go(func() { r.maintainer.Run(ctx) })
	workers.Go(func() { r.filters.Run(ctx) })
	workers.Go(func() { r.siblings.Run(ctx) })
	workers.Go(func() { r.bigKeys.Run(ctx) })
	workers.Go(func() { r.maintainHints(ctx) })
	workers.Go(func() { r.unspillQuietHeads(ctx) })
	<-ctx.Done()
	workers.Wait() // first, as they may still send work to the lanes
	for _, l := range r.lanes {
		l.queue.close()
	}
	lanes.Wait()
	return nil
}

// refuseAll closes the queues and refuses all queued work.
func (r *Replica) refuseAll() {
	r.server.Close()
	for _, l := range r.lanes {
		l.queue.close()
		for works := l.queue.popGroup(nil, r.Knobs.GroupOps); len(works) > 0; works = l.queue.popGroup(nil, r.Knobs.GroupOps) {
			l.refuse(works, r.initErr)
		}
	}
}

// FollowersSync reports whether a copy is acknowledged only after a sync.
func (r *Replica) FollowersSync() bool { return r.durability == storage.Always }

// DiskHangs reports whether a sync of the disk is overdue by more than extra, or has just been.
func (r *Replica) DiskHangs(extra time.Duration) bool {
	now := time.Now()
	limit, hung := r.syncs.Limit(now, extra)
	for _, l := range r.lanes {
		since := l.syncingSince.Load()
		hung = hung || since > 0 && now.UnixNano()-since > int64(limit)
	}
	return hung
}

// Stats are a replica's gauges, marked "now", and its counters since New.
type Stats struct {
	QueueOps   int // operations waiting in the lanes' queues, now
	QueueBytes int // their size, now
	Jobs       int // peers' requests waiting for a worker, now
	Syncs      int // commits waiting for the disk, now

	Groups   uint64 // groups that the lanes have processed
	Updates  uint64 // operations of UpdateBatches
	Applies  uint64 // cells of ApplyBatches
	Writes   uint64 // cells stored, without Applies that changed nothing
	Refused  uint64 // operations and cells that the store refused
	Ingested uint64 // cells that were ingested as tables
}

// Stats returns the numbers. They are not an atomic snapshot.
func (r *Replica) Stats() Stats {
	var s Stats
	for _, l := range r.lanes {
		ops, bytes := l.queue.stats()
		s.QueueOps += ops
		s.QueueBytes += bytes
		s.Syncs += len(l.commits.pending)
		s.Groups += l.counts.groups.Load()
		s.Updates += l.counts.updates.Load()
		s.Applies += l.counts.applies.Load()
		s.Writes += l.counts.writes.Load()
		s.Refused += l.counts.refused.Load()
	}
	s.Ingested = r.ingester.cells.Load()
	s.Jobs = r.server.QueuedJobs()
	return s
}
