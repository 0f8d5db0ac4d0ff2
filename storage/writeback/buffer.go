package writeback

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// MaxKeyBytes bounds the keys that are buffered. A batch with a longer one goes to Pebble at once.
	MaxKeyBytes = 4 << 10

	// At maxRows writes in the buffer, writers wait for a drain. More would make inserts cheaper
	// still, but every read searches the buffer.
	maxRows = 8192
	// drainRows is how many writes make a drain due.
	drainRows = maxRows / 2
)

// Buffer holds the latest writes to a database. It may be used concurrently.
type Buffer struct {
	db         *pebble.DB
	drainBytes int           // so many bytes make a drain due
	due        chan struct{} // holds a token while a drain is due

	draining chan struct{} // a semaphore, held during a drain; it guards the next two fields
	sorted   []entry       // reused
	failed   error         // of a drain: no later write may reach Pebble

	mu    sync.RWMutex
	log   *writeLog
	epoch uint64 // raised when a drain begins, and when it ends
}

// New returns an empty buffer for db. A drain is due at drainBytes, and writers wait at twice that.
func New(db *pebble.DB, drainBytes int) *Buffer {
	return &Buffer{
		db: db, drainBytes: drainBytes, log: new(writeLog),
		due: make(chan struct{}, 1), draining: make(chan struct{}, 1),
	}
}

// Write applies batch atomically, without a sync. The caller still has to close the batch.
func (b *Buffer) Write(batch *pebble.Batch) error {
	if !b.accepts(batch) {
		if err := b.Drain(); err != nil {
			return err
		}
		return b.db.Apply(batch, pebble.NoSync)
	}
	b.mu.Lock()
	b.log.appendBatch(batch)
	rows, bytes := len(b.log.entries), len(b.log.data)
	b.mu.Unlock()
	switch {
	case rows >= maxRows || bytes >= 2*b.drainBytes: // backpressure: drains have fallen behind
		return b.Drain()
	case rows >= drainRows || bytes >= b.drainBytes:
		b.requestDrain()
	}
	return nil
}

// accepts reports whether batch is small, and only sets and deletes single rows with short keys.
// An empty key is left out because offsets tell the order of writes, so they must differ.
func (b *Buffer) accepts(batch *pebble.Batch) bool {
	if batch.Len() > b.drainBytes/2 || batch.Count() > drainRows/2 {
		return false
	}
	for r := batch.Reader(); ; {
		kind, key, _, ok, err := r.Next()
		if !ok {
			return err == nil
		}
		if len(key) == 0 || len(key) > MaxKeyBytes || kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindDelete {
			return false
		}
	}
}

func (b *Buffer) requestDrain() {
	select {
	case b.due <- struct{}{}:
	default:
	}
}

// Due receives a token when the buffer should be drained. A goroutine that does so spares the
// writers that work.
func (b *Buffer) Due() <-chan struct{} { return b.due }

// Drain applies all earlier writes to Pebble, without a sync.
func (b *Buffer) Drain() error {
	if b.isEmpty() {
		return nil
	}
	b.draining <- struct{}{}
	defer func() { <-b.draining }()
	if b.failed != nil {
		return b.failed
	}
	b.mu.Lock()
	b.epoch++
	earlier := b.log.writes // they stay in the log, for readers, until Pebble has them
	b.mu.Unlock()
	if b.failed = b.applySorted(earlier); b.failed != nil {
		return b.failed
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.epoch++
	b.log = b.log.without(earlier)
	select {
	case <-b.due: // it was requested for the writes that are gone now
	default:
	}
	return nil
}

func (b *Buffer) isEmpty() bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.log.entries) == 0
}

// applySorted applies the last write of each row, in key order, as one batch.
func (b *Buffer) applySorted(w writes) error {
	b.sorted = w.sortLatest(append(b.sorted[:0], w.entries...))
	batch := b.db.NewBatch(pebble.WithMaxRetainedSizeBytes(4 * b.drainBytes))
	defer batch.Close()
	for _, e := range b.sorted {
		if e.deleted {
			_ = batch.Delete(w.key(e), nil) // fails on indexed batches only
		} else {
			_ = batch.Set(w.key(e), w.value(e), nil)
		}
	}
	return b.db.Apply(batch, pebble.NoSync)
}

// Get reports whether the last write of key is buffered; if not, Pebble has it. value is a copy,
// and nil if the row is deleted.
func (b *Buffer) Get(key []byte) (value []byte, buffered bool) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	e, buffered := b.log.findLatest(key)
	if !buffered || e.deleted {
		return nil, buffered
	}
	return append([]byte{}, b.log.value(e)...), true
}
