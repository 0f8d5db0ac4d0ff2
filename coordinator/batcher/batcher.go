package batcher

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Batcher batches work of type T, with one queue for each key. It may be used concurrently.
type Batcher[K comparable, T any] struct {
	MaxSize int // the largest total size of a batch, unless one request is larger by itself
	// MaxWait is the age until which a running batch holds up the next one. With 0, a batch only
	// yields the processor, so that the callers that are ready to run can join it.
	MaxWait time.Duration
	// Linger is for how long a batch still takes requests once its turn has come. The callers of the last batch can then join it.
	Linger time.Duration

	batches sync.Pool

	mu     sync.Mutex
	queues map[K]*queue[T]
	spare  []*queue[T]
}

// queue is the batches of one key.
type queue[T any] struct {
	running *batch[T]   // the last one that has started; earlier ones may still run too
	since   time.Time   // when it started, if there is a MaxWait
	waiting []*batch[T] // oldest first
	open    *batch[T]   // the one that new requests join; nil: none
}

// batch is requests that run together. Its first caller, the leader, runs it.
type batch[T any] struct {
	work    []T
	size    int
	callers atomic.Int32 // the last one to leave recycles the batch

	turn  chan struct{} // gets a token when the batch moves from waiting to running
	timer *time.Timer
	done  sync.WaitGroup
}

// Do returns once work, which has the given size, has been part of a batch. The first caller of
// a batch runs it with its own do, which must not keep the slice. A batch has work of one key, in
// the order of arrival. If do panics, the other callers return as usual.
func (b *Batcher[K, T]) Do(key K, work T, size int, do func(all []T)) {
	b.DoOverlapping(key, work, size, func(all []T, _ func()) { do(all) })
}

// DoOverlapping is Do for a batch that can let the next one start before it is over. do may call startNext any number of times.
func (b *Batcher[K, T]) DoOverlapping(key K, work T, size int, do func(all []T, startNext func())) {
	b.mu.Lock()
	q := b.queueOf(key)
	if t := q.open; t != nil && t.size+size <= b.MaxSize {
		t.add(work, size)
		b.mu.Unlock()
		t.done.Wait()
		b.leaveBatch(t)
		return
	}
	t := b.newBatch()
	t.add(work, size)
	b.awaitTurn(q, t)
	b.linger(q, t)
	b.mu.Unlock()
	defer b.finishBatch(key, t)
	do(t.work, func() { b.startNext(key, t) })
}

func (t *batch[T]) add(work T, size int) {
	t.work, t.size = append(t.work, work), t.size+size
	t.callers.Add(1)
}

// queueOf returns the key's queue, which exists until its last batch has finished. b.mu is held.
func (b *Batcher[K, T]) queueOf(key K) *queue[T] {
	q := b.queues[key]
	if q != nil {
		return q
	}
	if n := len(b.spare); n > 0 {
		q, b.spare = b.spare[n-1], b.spare[:n-1]
	} else {
		q = new(queue[T])
	}
	if b.queues == nil {
		b.queues = map[K]*queue[T]{}
	}
	b.queues[key] = q
	return q
}

func (b *Batcher[K, T]) newBatch() *batch[T] {
	t, _ := b.batches.Get().(*batch[T])
	if t == nil {
		t = &batch[T]{turn: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)}
		t.timer.Stop()
	}
	t.done.Add(1)
	return t
}

// awaitTurn returns when t is to run, and no request can join it any more. b.mu is held, except
// while it waits.
func (b *Batcher[K, T]) awaitTurn(q *queue[T], t *batch[T]) {
	if q.running == nil {
		b.startBatch(q, t)
		return
	}
	q.waiting, q.open = append(q.waiting, t), t
	since := q.since
	b.mu.Unlock()
	if b.MaxWait == 0 {
		runtime.Gosched()
	} else {
		t.timer.Reset(b.MaxWait - time.Since(since))
		select {
		case <-t.turn:
		case <-t.timer.C:
		}
		t.timer.Stop()
	}
	b.mu.Lock()
	if at := slices.Index(q.waiting, t); at >= 0 { // it overtakes the running batch
		q.waiting = slices.Delete(q.waiting, at, at+1)
		b.startBatch(q, t)
	}
	select { // drop a token that came too late
	case <-t.turn:
	default:
	}
	if q.open == t {
		q.open = nil
	}
}

// linger opens t for a moment, unless a later batch takes the requests. b.mu is held, except while it waits.
func (b *Batcher[K, T]) linger(q *queue[T], t *batch[T]) {
	if b.Linger == 0 || len(q.waiting) > 0 {
		return
	}
	q.open = t
	b.mu.Unlock()
	time.Sleep(b.Linger)
	b.mu.Lock()
	if q.open == t {
		q.open = nil
	}
}

func (b *Batcher[K, T]) startBatch(q *queue[T], t *batch[T]) {
	if q.running = t; b.MaxWait > 0 {
		q.since = time.Now()
	}
}

// finishBatch starts the next batch of t's key, and releases t's other callers.
func (b *Batcher[K, T]) finishBatch(key K, t *batch[T]) {
	b.startNext(key, t)
	t.done.Done()
	b.leaveBatch(t)
}

func (b *Batcher[K, T]) startNext(key K, t *batch[T]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch q := b.queues[key]; {
	case q == nil || q.running != t: // t was overtaken, or has started the next one already
	case len(q.waiting) > 0:
		b.startBatch(q, q.waiting[0])
		q.waiting = slices.Delete(q.waiting, 0, 1)
		q.running.turn <- struct{}{}
	default:
		delete(b.queues, key)
		q.running, q.open, b.spare = nil, nil, append(b.spare, q)
	}
}

func (b *Batcher[K, T]) leaveBatch(t *batch[T]) {
	if t.callers.Add(-1) == 0 {
		clear(t.work)
		t.work, t.size = t.work[:0], 0
		b.batches.Put(t)
	}
}
