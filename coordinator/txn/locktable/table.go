package locktable

import (
	"iter"
	"slices"
	"time"
)

// ID identifies a transaction.
type ID = [16]byte

// State is the outcome of a lock request.
type State uint8

// The states.
const (
	Granted  State = iota // the transaction holds its locks
	Waiting               // it is queued behind other transactions
	Conflict              // the added slots are held or awaited by others; it keeps the locks it had
	Lost                  // it is unknown here: released, expired or never seen
)

// Table is the locks on the slots that one node leads. The zero value is empty. A Table is not
// safe for concurrent use.
type Table struct {
	entries map[ID]*entry
	queues  map[uint16][]*entry // per slot: the holder, then the waiters in order of arrival
}

type entry struct {
	id          ID
	coordinator string
	slots       []uint16 // without duplicates
	granted     bool
	expires     time.Time // the end of the TTL, unless it is renewed
	wake        func()    // called when a waiting transaction is granted its locks
}

// Acquire requests locks on slots for a transaction of some coordinator, and extends its TTL to until. If the result is
// Waiting, a later Release calls wake when it grants the locks; a nil wake keeps the previous function. continues says that the
// transaction has called before: if the table no longer knows it, the result is Lost.
func (t *Table) Acquire(id ID, coordinator string, slots []uint16, continues bool, until time.Time, wake func()) State {
	e := t.entries[id]
	switch {
	case e == nil && continues:
		return Lost
	case e == nil:
		e = &entry{id: id, coordinator: coordinator}
		if t.entries == nil {
			t.entries, t.queues = map[ID]*entry{}, map[uint16][]*entry{}
		}
		t.entries[id] = e
		t.enqueue(e, slots)
		e.granted = t.isFirstInQueues(e)
	case e.granted:
		if slices.ContainsFunc(slots, func(s uint16) bool { return len(t.queues[s]) > 0 && t.queues[s][0] != e }) {
			return Conflict
		}
		t.enqueue(e, slots)
	}
	if e.expires = until; wake != nil {
		e.wake = wake
	}
	if !e.granted {
		return Waiting
	}
	return Granted
}

// Renew only moves the end of a transaction's TTL.
func (t *Table) Renew(id ID, until time.Time) State { return t.Acquire(id, "", nil, true, until, nil) }

// Release removes a transaction, whether it holds locks or waits, and grants the locks that
// become free. It reports whether the transaction held its locks.
func (t *Table) Release(id ID) (held bool) {
	e := t.entries[id]
	if e == nil {
		return false
	}
	delete(t.entries, id)
	for _, s := range e.slots {
		if t.queues[s] = slices.DeleteFunc(t.queues[s], func(o *entry) bool { return o == e }); len(t.queues[s]) == 0 {
			delete(t.queues, s)
		} else if o := t.queues[s][0]; !o.granted && t.isFirstInQueues(o) {
			o.granted = true
			o.wake()
		}
	}
	return e.granted
}

// Holds reports whether a transaction holds the lock on any of the slots.
func (t *Table) Holds(id ID, slots []uint16) bool {
	e := t.entries[id]
	return e != nil && e.granted && slices.ContainsFunc(slots, func(s uint16) bool { return len(t.queues[s]) > 0 && t.queues[s][0] == e })
}

// Holder returns the transaction that holds the lock on a slot.
func (t *Table) Holder(slot uint16) (id ID, ok bool) {
	if q := t.queues[slot]; len(q) > 0 && q[0].granted {
		return q[0].id, true
	}
	return id, false
}

// IsFree reports whether a transaction would get the lock on a slot at once.
func (t *Table) IsFree(slot uint16, id ID) bool {
	q := t.queues[slot]
	return len(q) == 0 || q[0].id == id
}

// Expired returns the holders and waiters whose TTLs have expired. It does not release them.
func (t *Table) Expired(now time.Time) (ids []ID) {
	for id, e := range t.entries {
		if !now.Before(e.expires) {
			ids = append(ids, id)
		}
	}
	return ids
}

// All returns the holders and waiters, with their coordinators. The caller may release them meanwhile.
func (t *Table) All() iter.Seq2[ID, string] {
	return func(yield func(ID, string) bool) {
		for id, e := range t.entries {
			if !yield(id, e.coordinator) {
				return
			}
		}
	}
}

// Len returns how many transactions hold or await locks.
func (t *Table) Len() int { return len(t.entries) }

// isFirstInQueues reports whether e is at the head of the queue of each of its slots.
func (t *Table) isFirstInQueues(e *entry) bool {
	return !slices.ContainsFunc(e.slots, func(s uint16) bool { return t.queues[s][0] != e })
}

func (t *Table) enqueue(e *entry, slots []uint16) {
	for _, s := range slots {
		if !slices.Contains(t.queues[s], e) {
			e.slots, t.queues[s] = append(e.slots, s), append(t.queues[s], e)
		}
	}
}
