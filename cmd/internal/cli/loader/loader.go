package loader

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/semaphore"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
)

// maxQueuedBytes is the memory budget of the writes that are not acknowledged yet. A larger
// write is queued alone.
const maxQueuedBytes = 32 << 20

// ErrExists is the failure of a key or library that differs in the target, without Replace.
var ErrExists = errors.New("it exists with other contents")

// ErrNoDatabase is in the final error for a database that the target lacks.
var ErrNoDatabase = errors.New("there is no database")

// Options configure a [Loader]. All are optional.
type Options struct {
	Replace   bool // overwrite keys and libraries that exist
	KeepEqual bool // with Replace: compare first, as without it, and leave equal keys alone
	Merge     bool // give a string that differs its values as further siblings; not with Replace, and only if TargetHoldsSiblings
	DryRun    bool // count what would happen, and write nothing

	// These apply to the records of an RDB file.
	Selects       func(db int, key []byte) bool
	SkipFunctions bool
	OnUsers       func(encoded []byte) // must copy what it keeps
	OnModuleData  func(what error)     // it belongs to no key, and is left out

	// These are called one at a time, and must not call the Loader.
	OnFailure func(Failure)
	OnKeys    func(n int) // n more keys are done, with whatever outcome
	// OnLargeKey says how far a key is that takes many requests, as in "40% written". The last state of an attempt is "".
	OnLargeKey func(key []byte, state string)
	Warnf      func(format string, args ...any) // tells the user of a risk

	// OnRetry says why a connection keeps failing, and gets nil when that has ended. Writers call it concurrently.
	OnRetry func(cause error)
}

// Key is a key with its value.
type Key struct {
	DB      int
	Name    []byte
	Expiry  int64  // Unix ms; 0: none
	Payload []byte // as DUMP or DDUMP answers it
}

// Failure is a key or a function library that was not written.
type Failure struct {
	DB      int
	Key     []byte
	Library bool // Key is the name of a library
	Err     error
}

// Counts are the outcomes so far. Each key counts once.
type Counts struct {
	Written  int64 // new, or overwritten without a comparison
	Replaced int64 // differed, and was overwritten
	Merged   int64 // differed, and got further siblings
	Deleted  int64
	Equal    int64
	Expired  int64
	Filtered int64
	Existing int64 // failed with ErrExists
	Failed   int64 // for any other reason
	Unsure   int64 // sent, and without an outcome when the loader stopped

	SiblingsDropped int64 // keys of which a target without siblings, or a strict key, has got the last of several concurrent writes, none by DPUT
	Libraries       int64 // loaded, or found equal
	LibrariesFailed int64
}

// Loader writes keys to one target. Its methods may be called concurrently. An error that a method
// returns is final, and all later calls fail too; errors of single keys go to Options.OnFailure.
type Loader struct {
	opts    Options
	servers *servers
	tally   *tally
	budget  *semaphore.Weighted
	writers []*writer

	ctx     context.Context // ends with the first final error, which is its cause
	stop    context.CancelCauseFunc
	running sync.WaitGroup
}

// Open connects to the target and starts the writers, which run until ctx ends or Close is called.
func Open(ctx context.Context, target connect.Target, opts Options) (*Loader, error) {
	servers, err := discoverServers(ctx, target)
	if err != nil {
		return nil, err
	}
	servers.onRetry = opts.OnRetry
	l := &Loader{opts: opts, servers: servers, tally: &tally{opts: opts}, budget: semaphore.NewWeighted(maxQueuedBytes)}
	l.ctx, l.stop = context.WithCancelCause(ctx)
	for i := range servers.writerCount() {
		w := newWriter(l, servers.linkFor(i))
		l.writers = append(l.writers, w)
		l.running.Go(func() { l.stop(w.run(l.ctx)) })
	}
	return l, nil
}

// Close drops the writes that are still queued, and closes the connections.
func (l *Loader) Close() {
	l.stop(nil)
	l.running.Wait()
	for _, w := range l.writers {
		w.discardQueue()
	}
}

// Counts returns the outcomes so far.
func (l *Loader) Counts() Counts { return l.tally.snapshot() }

// TargetIsDynaring reports whether the target is a dynaring cluster.
func (l *Loader) TargetIsDynaring() bool { return l.servers.dynaring }

// TargetHoldsSiblings reports whether the target is a dynaring cluster that takes keys with all their siblings.
func (l *Loader) TargetHoldsSiblings() bool { return l.servers.siblings }

// Now returns the time by the target's clock, which decides whether a key has expired.
func (l *Loader) Now() time.Time { return time.Now().Add(l.servers.clockOffset) }

// Put queues the write of a key, and keeps its slices. A key that has expired is not created, and
// with Replace it is deleted.
func (l *Loader) Put(ctx context.Context, key Key) error {
	return l.enqueue(ctx, &write{Key: key, step: l.opts.firstStep()})
}

// PutPieces is Put for a value of any size, which comes in pieces instead of key.Payload. It reads
// all pieces before it returns. If that fails, it writes nothing and returns the error, which is
// not final. Without any piece it does nothing.
func (l *Loader) PutPieces(ctx context.Context, key Key, pieces iter.Seq2[rdb.Value, error]) error {
	s := newSpool(l.servers.pieceBytes())
	s.dropsSiblings = !l.servers.siblings
	if err := s.addAll(pieces); err != nil || s.isEmpty() {
		s.close()
		return err
	}
	if s.kind == rdb.String {
		key.Payload = rdb.Append(nil, s.text)
		return l.Put(ctx, key)
	}
	return l.enqueue(ctx, &write{Key: key, step: stepLarge, spool: s})
}

// Delete queues the deletion of a key, and keeps its name.
func (l *Loader) Delete(ctx context.Context, db int, name []byte) error {
	return l.enqueue(ctx, &write{Key: Key{DB: db, Name: name}, step: stepDelete})
}

func (l *Loader) enqueue(ctx context.Context, w *write) error {
	w.slot, w.weight = ring.Slot(w.Name), min(w.size(), maxQueuedBytes)
	err := l.reserveMemory(ctx, w.weight)
	if err == nil {
		if err = l.send(ctx, l.writers[l.servers.writerOf(w.slot)], w); err != nil {
			l.budget.Release(w.weight)
		}
	}
	if err != nil {
		w.spool.close()
	}
	return err
}

func (l *Loader) reserveMemory(ctx context.Context, n int64) error {
	if l.budget.TryAcquire(n) {
		return nil
	}
	either, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
	if l.budget.Acquire(either, n) != nil {
		return context.Cause(either)
	}
	return nil
}

func (l *Loader) send(ctx context.Context, to *writer, w *write) error {
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	select {
	case to.queue <- w:
		return nil
	case <-l.ctx.Done():
		return context.Cause(l.ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Flush waits until all writes queued so far have an outcome.
func (l *Loader) Flush(ctx context.Context) error {
	reached := make(chan struct{}, len(l.writers))
	for _, w := range l.writers {
		if err := l.send(ctx, w, &write{barrier: reached}); err != nil {
			return err
		}
	}
	for range l.writers {
		select {
		case <-reached:
		case <-l.ctx.Done():
			return context.Cause(l.ctx)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// CheckDatabase fails if the target lacks a database.
func (l *Loader) CheckDatabase(ctx context.Context, db int) error {
	link := l.servers.linkFor(0)
	defer link.disconnect()
	return link.retry(ctx, db, func() error { return nil })
}

// CheckWritable returns the READONLY reply of a dynaring site that may not write a database, and nil in every
// other case. It asks with a RESTORE that is invalid, so it changes nothing, and needs no further permission.
func (l *Loader) CheckWritable(ctx context.Context, db int, key []byte) (refused error) {
	if !l.servers.dynaring {
		return nil
	}
	link := l.servers.linkFor(l.servers.writerOf(ring.Slot(key)))
	defer link.disconnect()
	_ = link.retry(ctx, db, func() error { // the writes report any other error
		err := link.conn.Do(ctx, "restore", key, -1, "").Err()
		if redis.HasErrorPrefix(err, "READONLY") {
			refused = err
		}
		return err
	})
	return refused
}
