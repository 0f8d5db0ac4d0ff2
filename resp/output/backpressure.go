package output

import "time"

// This file is how much may wait for clients that do not read, and what happens beyond it. There
// are two limits: one of a single client, which Redis has too, and one of all clients together.
//
// What others push to a client cannot wait anywhere else: at either limit, the client is cut off.
// Its own replies can: at the limit of all clients, its next commands are left where they are until
// it reads. A client that sends and receives at the same time notices nothing of that. One that
// only sends waits for ever, and is cut off.

// OutputLimit bounds how many bytes may wait for a client. It is a class of Redis's
// client-output-buffer-limit.
type Limit struct {
	Hard    int           // bytes that may never be passed; 0: no limit
	Soft    int           // bytes that may not be passed for longer than SoftFor; 0: no limit
	SoftFor time.Duration //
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
	// What waits for one client may be shareOfFree times what is left for all others. So the first
	// may take 4/5 of the memory, the next one 4/5 of the rest, and there is always some left.
	shareOfFree = 4
	// leastRoom is what a client may always have.
	minShare = 1 << 20
	// patience is how long a client may read nothing while its commands wait, or its connection
	// is to end.
	stallTimeout = time.Minute
	// lookAgain is how often a connection looks whether others have left it room.
	pollInterval = 100 * time.Millisecond
)

// totalLimitName is the parameter that sets the memory for all clients.
const totalLimitName = "maxmemory-clients"

// addWaiting notes that n more bytes wait; fewer if n is negative. The lock is held.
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

// enforceLimits drops the queue if a limit is passed, and returns that limit and how many bytes were
// waiting. The caller then has to call evict, without the lock, which is held here. pushed says
// that the last piece was a push.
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

// overFairShare reports whether more waits for this client than its share of the memory for all. The
// lock is held.
func (o *Outbox) overFairShare() bool {
	free := o.opts.Limits().Total - o.opts.Counters.Unread.Load()
	return o.mu.waiting > minShare && int64(o.mu.waiting)/shareOfFree > free // free may be near MaxInt64
}

// awaitCapacity waits until more replies to the client's own commands may be queued.
func (o *Outbox) awaitCapacity() {
	o.await(func() bool {
		if o.mu.held && !o.mu.writing { // only release can make room now
			return true
		}
		l, _ := o.limit()
		most := l.forReplies()
		return !o.overFairShare() && (!o.subscribed() || most == 0 || o.mu.waiting <= most)
	})
}

// await waits until done returns true, or nothing is written any more. It cuts the client off if
// that reads nothing for too long meanwhile. done is called with the lock held.
func (o *Outbox) await(done func() bool) {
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
		} else if time.Since(since) >= stallTimeout {
			o.evicted(waiting, totalLimitName)
			return
		}
		select {
		case <-o.wrote:
		case <-time.After(pollInterval):
		}
	}
}
