package eviction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// Eviction begins above the bound, and ends one slackDivisor-th of it below.
	slackDivisor = 100
	// A batch frees a few slacks, fewer at a higher rank, or one batchDivisor-th of the excess if that
	// is more. So all owners of the keys may evict at once, and the data still end up near the bound.
	batchDivisor = 4
	maxBatchKeys = coordinator.MaxCalls

	// pollInterval is how often the bytes are compared with the bound, besides when Wake is called.
	pollInterval = 20 * time.Millisecond
	// retryPause follows a batch that has failed, or has found nothing to evict.
	retryPause = 100 * time.Millisecond
)

// Why a node stays over the bound.
var (
	ErrNoCandidates = errors.New("no key is left that maxmemory-policy, evict-databases and strict-prefixes allow to evict")
	ErrCatchingUp   = errors.New("this node holds keys that the other replicas have deleted, and is catching up")

	errReplicasDiffer = errors.New("the slot leaders hold other versions of the keys than this node, until anti-entropy has run")
)

// Replica is the node's copy of the data: *replica.Replica.
type Replica interface {
	Slots
	LiveBytes(now int64) (bytes int64, exact bool)
	StoredBytes() int64
	SlotBytes(slot uint16) int64
	GetShallow(key wire.Key) (*version.Cell, error)
	PendingHints(key wire.Key) int
}

// Options configure an Evictor. All are required.
type Options struct {
	Self    string
	Bound   *maxdata.Monitor
	Store   Store
	Replica Replica
	Usage   UsageFunc
	Ring    func() *ring.Ring
	Up      func(node string) bool // whether another node can be reached
	Peers   peer.Caller
	// WriteQuorum is [route.Router.WriteQuorum], and ExcessBytes [storage.Store.ExcessBytes].
	WriteQuorum func(asked, width int) int
	ExcessBytes func() int64
	// UnlessPaused calls evict unless CLIENT PAUSE has frozen the keys, and reports whether it has.
	UnlessPaused func(evict func()) bool
	// Pipeline runs the commands. The evictor is its only user.
	Pipeline *coordinator.Pipeline
	Logger   *slog.Logger
}

// Evictor evicts keys while its node is over the bound.
type Evictor struct {
	opts   Options
	wake   chan struct{}
	last   atomic.Pointer[outcome]     // nil: the node is within the bound
	probed atomic.Pointer[probeResult] // nil: there has been no probe

	heardFromDown atomic.Pointer[time.Time] // see NoteRequest

	// Only Run uses these.
	settings *maxdata.Settings // that sweep follows
	sweep    *sweep
	probe    *sweep
	purge    purge
	evicted  []evictedBatch // oldest first
	stagger  stagger
}

// outcome is the result of a batch. It says nothing about other settings.
type outcome struct {
	settings *maxdata.Settings
	err      error
}

// New returns an evictor, which works while Run runs.
func New(o Options) *Evictor { return &Evictor{opts: o, wake: make(chan struct{}, 1)} }

// Wake makes the evictor compare the bytes with the bound at once. It never blocks.
func (e *Evictor) Wake() { wakeup.Signal(e.wake) }

// Err returns why the node stays over the bound: [ErrNoCandidates], [ErrCatchingUp], or the error of
// a delete. It is nil while eviction makes progress, or is not needed.
func (e *Evictor) Err() error {
	if last := e.last.Load(); last != nil && last.settings == e.opts.Bound.Settings() {
		return last.err
	}
	return nil
}

// Run evicts until ctx ends. The node must be a member.
func (e *Evictor) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		state := e.opts.Bound.State()
		if state.MaxData == 0 {
			e.sweep, e.probe, e.settings, e.evicted = nil, nil, nil, nil
			e.last.Store(nil)
			select {
			case <-state.Changed():
			case <-ctx.Done():
			}
			continue
		}
		if state.Evicts() {
			e.purgeExpired(ctx, e.writable(state.Settings))
			rank := rankIn(e.opts.Ring(), e.opts.Self)
			if tolerated, due := e.stagger.check(rank, e.excess(state.MaxData), state.MaxData, time.Now()); due {
				e.evictExcess(ctx, rank, tolerated)
			}
			e.last.Store(nil)
		} else {
			e.checkExcess(ctx, state.Settings)
		}
		select {
		case <-e.wake:
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
	return nil
}

// evictExcess evicts until the data are one slack below the bound plus the tolerated slacks.
func (e *Evictor) evictExcess(ctx context.Context, rank, tolerated int64) {
	for ctx.Err() == nil {
		s := e.opts.Bound.Settings()
		slack := s.MaxData / slackDivisor
		excess := e.excess(s.MaxData-slack) - tolerated*slack
		if !s.Evicts() || excess <= 0 {
			return
		}
		e.purgeExpired(ctx, e.writable(s))
		var err error
		bytes := min(excess, max((ranks-rank)*slack, excess/batchDivisor))
		if !e.opts.UnlessPaused(func() { err = e.evictBatch(ctx, e.writable(s), bytes) }) {
			return
		}
		if err != nil && excess <= slack {
			return // the bound holds, or the excess is tolerated for now
		}
		if e.last.Store(&outcome{s, err}); err != nil && err != ErrCatchingUp {
			e.opts.Logger.Debug("cannot evict", "err", err)
			select {
			case <-time.After(retryPause):
			case <-ctx.Done():
			}
		}
	}
}

// writable returns the settings without the databases that have their home in another site, which evicts there.
func (e *Evictor) writable(s *maxdata.Settings) *maxdata.Settings {
	r := e.opts.Ring()
	if !r.IsRestricted() {
		return s
	}
	own := *s
	own.Databases.Exclude(func(db uint8) bool { return r.CheckWrite(db) != nil })
	return &own
}

// excess returns by how many bytes the node's data exceed a limit. Strays do not count: they leave
// by themselves. Nor does anything while it is unknown which keys have expired.
func (e *Evictor) excess(limit int64) int64 {
	bytes, exact := e.opts.Replica.LiveBytes(e.now())
	if !exact || bytes <= limit {
		return 0
	}
	for _, in := range e.opts.Ring().Ranges() {
		if !e.isOwnerIn(in.Preference) {
			for slot := in.Range.Lo; slot <= in.Range.Hi; slot++ {
				bytes -= e.opts.Replica.SlotBytes(slot)
			}
		}
	}
	return bytes - limit
}

func (e *Evictor) now() int64 { return e.opts.Pipeline.Env.Now().UnixMilli() }

// owns reports whether this node is a current or pending owner of a slot.
func (e *Evictor) owns(slot uint16) bool { return e.isOwnerIn(e.opts.Ring().Lookup(slot)) }

func (e *Evictor) isOwnerIn(p *ring.Preference) bool {
	return slices.Contains(p.Owners, e.opts.Self) || slices.Contains(p.Pending, e.opts.Self)
}

// sweepBy returns a new sweep of this node's slots.
func (e *Evictor) sweepBy(p policy) *sweep { return newSweep(e.opts.Store, e.opts.Replica, e.owns, p) }

// evictBatch evicts keys of up to about so many bytes.
func (e *Evictor) evictBatch(ctx context.Context, s *maxdata.Settings, bytes int64) error {
	if e.probeIsDue() {
		if err := e.probeReplica(ctx, s); err != nil {
			return err
		}
	}
	spared := e.opts.Pipeline.Env.Strict.Prefixes()
	if e.settings == nil || e.settings.Policy != s.Policy || e.settings.Databases != s.Databases || !e.sweep.policy.spared.Equal(spared) {
		p := newPolicy(s, e.opts.Usage)
		p.spared = spared
		e.settings, e.sweep = s, e.sweepBy(p)
	}
	b := batch{maxKeys: maxBatchKeys, maxBytes: bytes}
	e.sweep.takesCollections = e.mayEvictCollections()
	if err := e.sweep.fill(ctx, &b, e.now()); err != nil {
		return fmt.Errorf("cannot read the keys: %w", err)
	}
	if e.sweep.exhausted {
		return ErrNoCandidates
	}
	chosen := e.withoutPersisted(ctx, b.victims)
	err := e.runOnEach(ctx, chosen, (*victim).evictRequest)
	e.noteEvicted(chosen)
	remaining := e.dropChanged(b.victims)
	if len(remaining) > 0 && err == nil {
		// The leaders have other versions of these keys, or their tombstones have not arrived here.
		err = e.repairKeys(ctx, remaining)
		remaining = e.dropChanged(remaining)
	}
	if len(remaining) > 0 && len(remaining) == len(b.victims) {
		return cmp.Or(err, errReplicasDiffer)
	}
	return nil
}

// dropChanged keeps the keys that this replica still holds as the sweep has seen them.
func (e *Evictor) dropChanged(keys []victim) []victim {
	return slices.DeleteFunc(keys, func(v victim) bool {
		cell, err := e.opts.Replica.GetShallow(v.key)
		return err == nil && cell.Digest() != v.digest
	})
}

// repairKeys brings this replica's copies of keys up to date: the read of WATCH completes its read
// repair before it answers. It asks a majority, as R may be 1.
func (e *Evictor) repairKeys(ctx context.Context, keys []victim) error {
	p := e.opts.Pipeline
	p.R, p.Leaderless = ring.Majority(e.opts.Ring().Lookup(0).Width), true
	defer func() { p.R, p.Leaderless = 0, false }()
	return e.runOnEach(ctx, keys, func(v *victim) command.Request {
		return command.Request{DB: v.key.DB, Args: [][]byte{[]byte(command.Watch), v.key.Key}}
	})
}

// runOnEach runs a command on each key, as one batch. If some fail, it returns one of their errors.
func (e *Evictor) runOnEach(ctx context.Context, keys []victim, request func(*victim) command.Request) (err error) {
	p := e.opts.Pipeline
	defer p.Reset()
	for i := range keys {
		req := request(&keys[i])
		if _, refused := p.Add(p.Env.Commands.Named(string(req.Args[0])), req); refused != nil {
			err = refused
		}
	}
	p.Run(ctx)
	for i := range p.Calls {
		if failed := p.Calls[i].Failed(); failed != nil {
			err = failed
		}
	}
	return err
}
