package waitq

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// queue is a key's line. It is never empty.
type queue struct {
	waiting  []waiter // in the order of their tickets
	changes  uint64   // how often there may have been something new for those who wait
	reserved int      // elements that clients were called for, who have not come yet

	// state is the key as it was last looked at; zero: a look is due. Each change of the key brings another look, at all
	// waiters. So a waiter that state has nothing for can join and leave without one.
	state State
}

// waiter is a client in a line.
type waiter struct {
	Ticket
	Want
	woken  bool
	served bool // it has its element, and is about to leave
	from   *clientNode
	tried  uint64      // 1 + its line's changes when it was called; 0: it never was
	seen   Fingerprint // of a reader: the state in which it was called, or in which the stream had nothing for it
}

// idle reports whether the key is known to have nothing for w.
func (q *queue) idle(w *waiter) bool {
	switch {
	case q.state.Fingerprint == 0 || w.woken || w.served:
		return false
	case w.Kind == version.Stream:
		return w.seen == q.state.Fingerprint
	}
	return q.state.Len == 0 || q.state.Kind != w.Kind
}

// find returns the place of a ticket. Clients mostly join near the end and leave near the front, which are in the CPU's cache.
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

// remove removes a waiter, by moving the shorter part of the line.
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

// MaxCalled bounds the elements that clients of one line are called for at a time. Those who come then take theirs
// from the first ones of a list, however long that is.
const MaxCalled = 32

// wakeConsumers calls the clients that take elements: those who have waited longest, and no more than there are elements
// that nobody was called for yet. A client that has found nothing is not called again before something changes.
func (q *queue) wakeConsumers(wake func(*waiter)) {
	if q.state.Kind == version.Stream {
		return
	}
	for i, n := 0, min(q.state.Len, MaxCalled); i < len(q.waiting) && q.reserved < n; i++ {
		if w := &q.waiting[i]; !w.woken && !w.served && w.Kind == q.state.Kind && w.tried <= q.changes {
			w.tried = q.changes + 1
			q.reserved += int(w.Most)
			wake(w)
		}
	}
}

// wakeReaders calls the clients that read a stream, whatever the key has become. Nobody is called twice for one state. Of
// each consumer group only the member is called that has waited longest: if it finds nothing, the others have nothing either.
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
