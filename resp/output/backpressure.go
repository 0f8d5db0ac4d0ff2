package output

import (
	"math"
	"time"
)

// Backpressure: how much may wait for clients that do not read. There are two limits: one for
// each client, as in Redis, and one for all clients together.
//
// A push cannot wait anywhere else, so at either limit the client is evicted. Replies can wait:
// at the total limit, the server stops reading the client's commands until the client reads. A
// client that sends and receives concurrently does not notice that. A client that only sends
// would wait for ever, and is evicted after stallTimeout.

// Limit bounds how many bytes may wait for a client. It is one class of Redis's
// client-output-buffer-limit.
type Limit struct {
	Hard    int           // bytes that may never be passed; 0: no limit
	Soft    int           // bytes that may not be passed for longer than SoftFor; 0: no limit
	SoftFor time.Duration // see Soft
}

// Limits bound what may wait for clients.
type Limits struct {
	Subscriber, Normal Limit // for one client, by its class
	Total              int64 // bytes for all clients together
}

// forReplies returns how much may wait for a subscriber while its commands are carried out, so that
// their replies leave room for messages. 0: no limit.
func (l Limit) forReplies() int {
	if half := l.Hard / 2; half > 0 && (l.Soft == 0 || l.Soft > half) {
		return half
	}
	return l.Soft
}

const (
	// A client's queue may be shareOfFree times what is left of the total limit. So the first
	// client may take 4/5 of the memory, the next one 4/5 of the rest, and some is always left.
	shareOfFree = 4
	// minShare is how many bytes may wait for a client even at the total limit.
	minShare = 1 << 20
	// stallTimeout is how long a client may read nothing while its commands wait or its
	// connection is to end.
	stallTimeout = time.Minute
	// transferStallTimeout takes its place while the client gets a backup, which it may be
	// passing on to an S3 server that has an outage.
	transferStallTimeout = 5 * time.Minute
	// pollInterval is how often a waiting connection checks whether other clients have freed
	// memory.
	pollInterval = 100 * time.Millisecond
)

// totalLimitName is the parameter that sets the memory for all clients.
const totalLimitName = "maxmemory-clients"

// addWaiting adds n, which may be negative, to the bytes that wait. The lock is held.
func (o *Outbox) addWaiting(n int) {
	o.mu.waiting += n
	o.opts.Counters.Unread.Add(int64(n))
	if l, _ := o.limit(); l.Soft == 0 || o.mu.waiting <= l.Soft {
		o.mu.since = time.Time{}
	} else if o.mu.since.IsZero() {
		o.mu.since = time.Now()
	}
}

// limit returns the client's own limit, and the parameter that sets it. The lock is held.
func (o *Outbox) limit() (l Limit, name string) {
	limits := o.opts.Limits()
	if o.subscribed() {
		return limits.Subscriber, "client-output-buffer-limit pubsub"
	}
	return limits.Normal, "client-output-buffer-limit normal"
}

// enforceLimits drops the queue if a limit is exceeded, and returns how many bytes were waiting
// and the limit's name. The lock is held; the caller has to release it and then call o.evicted.
// pushed says that the last piece was a push.
func (o *Outbox) enforceLimits(pushed bool) (over int, limit string) {
	l, limit := o.limit()
	switch over = o.mu.waiting; {
	case l.Hard > 0 && over > l.Hard:
	case !o.mu.since.IsZero() && time.Since(o.mu.since) > l.SoftFor:
	case pushed && o.overFairShare():
		limit = totalLimitName
	default:
		return 0, ""
	}
	o.dropQueue()
	return over, limit
}

// overFairShare reports whether the queue exceeds this client's share of the total limit. The
// lock is held.
func (o *Outbox) overFairShare() bool {
	free := o.opts.Limits().Total - o.opts.Counters.Unread.Load()
	return o.mu.waiting > minShare && !o.exempt.Load() && int64(o.mu.waiting)/shareOfFree > free // free may be near MaxInt64
}

// ExemptFromTotal is CLIENT NO-EVICT: only the client's own limit then bounds its queue.
func (o *Outbox) ExemptFromTotal(exempt bool) { o.exempt.Store(exempt) }

// HasRoom reports whether the queue is well below its limits, for a sender whose pushes can wait. Any goroutine may call it.
func (o *Outbox) HasRoom() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	l, _ := o.limit()
	most, free := l.forReplies(), o.opts.Limits().Total-o.opts.Counters.Unread.Load()
	return o.mu.broken || (most == 0 || o.mu.waiting <= most/2) && int64(o.mu.waiting) <= max(free, minShare/2)
}

// Room returns how many bytes of replies the client's commands may make before any is sent. Any goroutine may call it.
func (o *Outbox) Room() int {
	limits := o.opts.Limits()
	room := min(limits.Total-o.opts.Counters.Unread.Load(), math.MaxInt32) / 2
	if most := limits.Normal.forReplies(); most > 0 {
		room = min(room, int64(most))
	}
	return int(max(room, minShare/shareOfFree))
}

// CountUnsent counts n bytes of replies that are made, and not yet sent, towards the total limit. A negative n undoes that. Any
// goroutine may call it.
func (o *Outbox) CountUnsent(n int) { o.opts.Counters.Unread.Add(int64(n)) }

// awaitCapacity waits until more replies to the client's own commands may be queued.
func (o *Outbox) awaitCapacity() {
	o.await(stallTimeout, func() bool {
		if o.mu.held && !o.mu.writing { // only ReleasePushes can shorten the queue now
			return true
		}
		l, _ := o.limit()
		most := l.forReplies()
		return !o.overFairShare() && (!o.subscribed() || most == 0 || o.mu.waiting <= most)
	})
}

// await waits until done returns true or the outbox is broken. It evicts a client that reads
// nothing for timeout meanwhile. done is called with the lock held.
func (o *Outbox) await(timeout time.Duration, done func() bool) {
	read, since := -1, time.Now()
	for {
		o.mu.Lock()
		over, taken, waiting := o.mu.broken || done(), o.mu.taken, o.mu.waiting
		o.mu.Unlock()
		if over {
			return
		}
		if n := taken - unacknowledged(o.socket); n != read {
			read, since = n, time.Now()
		} else if time.Since(since) >= timeout {
			o.evicted(waiting, totalLimitName)
			return
		}
		select {
		case <-o.wrote:
		case <-time.After(pollInterval):
		}
	}
}
