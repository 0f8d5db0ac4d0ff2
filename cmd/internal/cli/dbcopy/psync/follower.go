package psync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/aof"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/storage/rdb"
)

const (
	// A batch ends at the first of these limits, but never inside a transaction of the source.
	batchWrites = 2000
	batchBytes  = 1 << 20
	// A transaction of the source that exceeds one of these might be refused by the target.
	// Its keys are copied instead.
	maxTransactionWrites = 30_000
	maxTransactionBytes  = 8 << 20
	// maxRestoreBytes is the largest payload that is restored in a batch, and not by the loader.
	maxRestoreBytes = 256 << 10

	// keysPerRound is how many keys in doubt are read before the stream catches up with them.
	keysPerRound = 8192
	// maxDoubts is the number of keys in doubt at which a new snapshot is cheaper.
	maxDoubts = 4_000_000

	// idleWait is how long the follower waits for the stream before it looks at other work.
	idleWait = 25 * time.Millisecond
	// checkpointInterval is the longest time between two commits. Those without writes show that
	// the target is alive and still has the data.
	checkpointInterval = time.Second
)

// follower applies one master's stream to the target.
type follower struct {
	job     *job.Job
	master  *master
	stream  *stream
	keys    keyFinder
	applier *applier
	lag     *lagTracker

	doubts   *doubts
	recopies []recopy     // wait for the stream to reach their offsets, which ascend
	byLoader map[key]bool // keys in doubt whose payload RESTORE has refused

	sequence    int64 // of the last checkpoint
	committedAt time.Time
	distrust    bool // the next batch may have been applied in part by an earlier run
}

// batch is a piece of the stream, with the recopies that fall into it.
type batch struct {
	from, to position
	writes   []write
	bytes    int

	// At most one of these follows the writes.
	large      []recopy
	serverWide []write
}

func (b *batch) add(writes ...write) {
	for _, w := range writes {
		b.writes, b.bytes = append(b.writes, w), b.bytes+w.size()
	}
}

// run follows until ctx ends. The target has the stream up to offset applied.
func (f *follower) run(ctx context.Context, applied int64) error {
	for f.stream.at.Offset < applied {
		from := f.stream.at
		writes, err := f.readWrites(ctx)
		if err != nil {
			return err
		}
		f.doubts.addAll(writes, from)
	}
	for ctx.Err() == nil {
		if err := f.step(ctx); err != nil {
			return err
		}
		_, _, replID := f.master.current()
		f.lag.advance(replID, f.doubts.settledUpTo(f.stream.at).Offset)
	}
	return ctx.Err()
}

func (f *follower) step(ctx context.Context) error {
	if err := f.readKeysInDoubt(ctx); err != nil {
		return err
	}
	if !f.hasInput() && !f.isRecopyDue() {
		f.master.spool.await(ctx, time.After(idleWait))
	}
	b, err := f.collectBatch(ctx)
	if err != nil {
		return err
	}
	alone := b.large != nil || b.serverWide != nil // the commit before them checks that we still may write
	if len(b.writes) > 0 || alone || time.Since(f.committedAt) > checkpointInterval {
		err = f.applyBatch(ctx, b)
	}
	switch {
	case err != nil:
		return err
	case b.large != nil:
		return f.loadLarge(ctx, b.large)
	case b.serverWide != nil:
		return f.applyServerWide(ctx, b.serverWide, b.to)
	}
	return nil
}

func (f *follower) hasInput() bool { return f.stream.In.Buffered() > 0 || f.master.spool.length() > 0 }

// isRecopyDue reports whether the stream has reached the first recopy. Those that were read from
// a master that has failed since are dropped: their offsets may now mean other writes.
func (f *follower) isRecopyDue() bool {
	if len(f.recopies) == 0 {
		return false
	}
	at := f.recopies[0].at
	if _, _, replID := f.master.current(); at.replID != replID && at.replID != "" {
		f.recopies = nil
		return false
	}
	return at.offset <= f.stream.at.Offset
}

func (f *follower) readKeysInDoubt(ctx context.Context) (err error) {
	switch {
	case len(f.doubts.keys) > maxDoubts:
		return resyncError{"too many keys have to be copied anew"}
	case len(f.doubts.keys) == 0 || len(f.recopies) > 0 || !f.lag.isSourceUp():
		return nil
	}
	if f.recopies, err = f.master.readKeys(ctx, f.doubts.pick(keysPerRound)); endpoint.IsForbidden(err) {
		return f.job.From.Explain(err)
	}
	return nil // after any other error, the keys are still in doubt, and are read later
}

// collectBatch reads what has arrived, up to the limits of a batch.
func (f *follower) collectBatch(ctx context.Context) (batch, error) {
	b := batch{from: f.stream.at}
	for {
		b.to = f.stream.at
		for f.isRecopyDue() && !b.isFull() {
			if r := f.recopies[0]; len(r.payload) > maxRestoreBytes || f.byLoader[r.key] {
				b.large = append(b.large, r)
			} else {
				b.add(r.asWrite())
			}
			f.recopies = f.recopies[1:]
		}
		if b.large != nil || b.isFull() || !f.hasInput() {
			return b, nil
		}
		writes, err := f.readWrites(ctx)
		if err != nil {
			return b, err
		}
		if slices.ContainsFunc(writes, func(w write) bool { return isServerWide(w.command) }) {
			b.serverWide = writes
			return b, nil
		}
		b.add(withoutOversized(writes)...)
	}
}

func (b *batch) isFull() bool { return len(b.writes) >= batchWrites || b.bytes >= batchBytes }

// withoutOversized keeps only the keys of a transaction that is too large to send.
func withoutOversized(transaction []write) []write {
	bytes := 0
	for _, w := range transaction {
		bytes += w.size()
	}
	if bytes > maxTransactionBytes || len(transaction) > maxTransactionWrites {
		for i := range transaction {
			transaction[i].args, transaction[i].inexact = nil, true
		}
	}
	return transaction
}

// sentinelChannel carries the gossip of Sentinels, which must not reach another server.
const sentinelChannel = "__sentinel__:hello"

// readWrites returns the next transaction of the stream.
func (f *follower) readWrites(ctx context.Context) (writes []write, err error) {
	commands, err := f.stream.readTransaction()
	for _, c := range commands {
		names, err := f.keys.findKeys(ctx, c)
		if err != nil {
			return nil, err
		}
		foreign := len(names) > 0 && job.IsBookkeeping(names[0]) || c.isMessage() && string(c.arg(1)) == sentinelChannel
		if foreign {
			continue
		}
		for _, c.args = range aof.AsClient(c.args) {
			c.name = strings.ToLower(string(c.args[0]))
			if w, concerned := describeWrite(c, names).restrictTo(f.job.Databases); concerned {
				writes = append(writes, w)
			}
		}
	}
	return writes, err
}

// applyBatch commits the writes of a batch, and finds out which keys they leave in doubt.
func (f *follower) applyBatch(ctx context.Context, b batch) error {
	f.doubts.trimKnownKeys()
	result, err := f.applier.commit(ctx, b.writes, f.doubts.keysToLookUp(b.writes), f.nextCheckpoint(b).encode())
	if err != nil {
		return err
	}
	f.committedAt = time.Now()
	if result.uncertain || f.distrust {
		f.doubts.addAll(b.writes, b.from)
		f.distrust = f.distrust && len(b.writes) == 0
	} else {
		f.doubts.observe(b.writes, b.from, result.expiries, result.now)
	}
	changes := -result.noOps
	for _, w := range b.writes {
		switch {
		case w.recopied && w.inexact:
			f.byLoader[w.keys[0]] = true
		case w.recopied, w.isMessage():
		case w.expiresMember():
			f.job.Status.Fail(w.db, []byte(w.keys[0].name), rdb.ErrMemberExpiries)
		case w.inexact && len(w.keys) == 0:
			f.job.Status.Fail(w.db, []byte(w.name), errors.New("this command names no key, and the target cannot repeat it"))
		default:
			changes++
		}
	}
	if changes > 0 {
		f.job.Status.Changed(changes)
	}
	return nil
}

// nextCheckpoint rewinds at least to the start of the batch, whose replies a crash would lose.
func (f *follower) nextCheckpoint(b batch) checkpoint {
	rewind := b.from
	if len(b.writes) == 0 {
		rewind = b.to
	}
	_, _, replID := f.master.current()
	state := f.job.Status.State()
	f.sequence++
	return checkpoint{
		Run: f.job.Lease.Run, Sequence: f.sequence, ReplID: replID, Slots: f.master.slots, Databases: f.job.Databases,
		Applied: b.to.Offset, Rewind: f.doubts.settledUpTo(rewind),
		SyncedAt: state.SyncedAt, Incomplete: state.Failures > 0,
	}
}

// loadLarge writes recopies by the loader, which divides and converts values as the target needs.
func (f *follower) loadLarge(ctx context.Context, recopies []recopy) error {
	l, err := openLoader(ctx, f.job, nil)
	if err != nil {
		return err
	}
	defer l.Close()
	var writes []write
	for _, r := range recopies {
		if r.payload == "" {
			err = l.Delete(ctx, r.db, []byte(r.name))
		} else {
			err = l.Put(ctx, loader.Key{DB: r.db, Name: []byte(r.name), Expiry: r.expiryOrZero(), Payload: []byte(r.payload)})
		}
		if err != nil {
			return fmt.Errorf("copying a key anew: %w", err)
		}
		delete(f.byLoader, r.key)
		writes = append(writes, r.asWrite())
	}
	if err := l.Flush(ctx); err != nil {
		return fmt.Errorf("copying a key anew: %w", err)
	}
	f.doubts.observe(writes, f.stream.at, make(map[key]int64), 0)
	return nil
}
