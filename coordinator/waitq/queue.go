package waitq

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// queue is one key's wait queue. It is never empty.
type queue struct {
	waiting     []waiter // in the order of their tickets
	changes     uint64   // how often something new may have become available
	reserved    int      // elements for clients that were woken, and have not come yet
	skipsAlways bool     // as in [LeaderSide]

	// state is the key as Wakeups last saw it; zero: a call of Wakeups is due. Every change of
	// the key brings such a call, for all waiters. So a waiter for which state has nothing can
	// join and leave without one.
	state State
}

// waiter is a client in a queue.
type waiter struct {
	Ticket
	Want
	woken  bool
	served bool // it has its element, and is about to leave
	held   bool // its last attempt was held back, and it has not been woken since
	pinned bool // it pops from this key and no other, so its elements may be skipped
	burst  bool // it was woken in a large burst, and may be skipped also when few of that are left
	from   *clientNode
	tried  uint64      // 1 + the queue's changes when it was last woken; 0: it never was
	seen   Fingerprint // of a stream reader: the state in which it was woken, or which had nothing for it
}

// idle reports whether the key is known to have nothing for w.
func (q *queue) idle(w *waiter) bool {
	switch {
	case q.state.Fingerprint == 0 || w.woken || w.served || w.held:
		return false
	case w.Kind == version.Stream:
		return w.seen == q.state.Fingerprint
	}
	return q.state.Len == 0 || q.state.Kind != w.Kind
}

// find returns the index of a ticket. Clients mostly join near the end and leave near the
// front, so those parts, which are in the CPU's cache, are tried first.
func (q *queue) find(t Ticket) (at int, found bool) {
	const near = 32
	from, to := 0, len(q.waiting)
	switch {
	case to <= 2*near:
	case q.waiting[to-near].Compare(t) <= 0:
		from = to - near
	case q.waiting[near].Compare(t) > 0:
		to = near
	}
	at, found = slices.BinarySearchFunc(q.waiting[from:to], t, func(w waiter, t Ticket) int { return w.Compare(t) })
	return from + at, found
}

// remove removes a waiter, by moving the shorter part of the queue.
func (q *queue) remove(at int) {
	if at > len(q.waiting)/2 {
		q.waiting = slices.Delete(q.waiting, at, at+1)
		return
	}
	copy(q.waiting[1:], q.waiting[:at])
	q.waiting = q.waiting[1:]
}

func (q *queue) clearWoken(w *waiter) {
	if w.woken {
		w.woken = false
		q.reserved -= int(w.Most)
	}
}

// MaxReserved bounds the elements of one key that are reserved at a time. So woken clients pop
// from among the first elements of a list, however long it is.
const MaxReserved = 32

// wakeConsumers wakes the clients that pop, longest waiting first, until all elements are
// reserved. A client that has found nothing is not woken again before something changes. One that
// was held back is woken when no earlier client holds it back, or when nothing is left.
func (q *queue) wakeConsumers(wake func(*waiter)) {
	left, undecided := q.state.Len, false
	for i := range q.waiting {
		w := &q.waiting[i]
		if w.served || w.Kind == version.Stream {
			continue
		}
		empty := w.Kind != q.state.Kind || q.state.Len == 0
		hasShare := !empty && left > 0
		due := hasShare && q.reserved < MaxReserved && w.tried <= q.changes
		if w.held {
			due = empty || !undecided && hasShare && q.reserved < MaxReserved
		}
		if due && !w.woken {
			staysInBurst := w.burst && w.pinned && hasShare // or it would hold back clients that were woken to skip it
			w.tried, w.held, w.burst = q.changes+1, false, staysInBurst || q.isLarge(q.state.Len)
			q.reserved += int(w.Most)
			wake(w)
		}
		if hasShare {
			left, undecided = left-int(w.Most), undecided || q.holdsBack(w, q.state.Len)
		}
	}
}

// wakeReaders wakes the clients that read a stream, whatever the key has become, but none twice
// for one state. Of a consumer group only the longest waiting member is woken: if it finds
// nothing, neither would the others.
func (q *queue) wakeReaders(wake func(*waiter)) {
	now := q.state.Fingerprint
	var first map[uint32]*waiter // of each group
	for i := range q.waiting {
		w := &q.waiting[i]
		if w.Kind != version.Stream {
			continue
		}
		if before := first[w.Group]; before != nil {
			if q.idle(before) {
				w.seen = now
			}
			continue
		}
		if w.Group > 0 {
			if first == nil {
				first = map[uint32]*waiter{}
			}
			first[w.Group] = w
		}
		if !w.woken && w.seen != now {
			w.seen = now
			wake(w)
		}
	}
}
