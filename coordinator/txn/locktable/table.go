package locktable

import (
	"slices"
	"time"
)

// ID names a transaction.
type ID = [16]byte

// State is how a transaction stands with a leader.
type State uint8

// The states.
const (
	Granted State = iota // it has the turn
	Waits                // others come first
	Taken                // others have or wait for the slots that it wants in addition: it still has what it had
	Lost                 // it has no turn any more, or never had one
)

// Table is the turns on the slots that one node leads. The zero value has none. It is used by one goroutine at a time.
type Table struct {
	entries map[ID]*entry
	queues  map[uint16][]*entry // who has or wants a slot, in the order in which they came
}

type entry struct {
	slots   []uint16 // each once
	granted bool
	expires time.Time // when its time is over, unless it asks again
	wake    func()    // called once it has its turn, if it waits
}

// Ask has a transaction wait for its turn on slots, or go on with the turn that it has, until some time. wake is called
// if it gets its turn later, by whichever method lets it have it; nil keeps the one before. continues says that it has asked before: if
// it is not known any more, it does not begin anew.
func (d *Table) Ask(id ID, slots []uint16, goesOn bool, until time.Time, wake func()) State {
	e := d.entries[id]
	switch {
	case e == nil && goesOn:
		return Lost
	case e == nil:
		if e = new(entry); d.entries == nil {
			d.entries, d.queues = map[ID]*entry{}, map[uint16][]*entry{}
		}
		d.entries[id] = e
		d.enqueue(e, slots)
		e.granted = d.isFirstInQueues(e)
	case e.granted:
		if slices.ContainsFunc(slots, func(s uint16) bool { return len(d.queues[s]) > 0 && d.queues[s][0] != e }) {
			return Taken
		}
		d.enqueue(e, slots)
	}
	if e.expires = until; wake != nil {
		e.wake = wake
	}
	if !e.granted {
		return Waits
	}
	return Granted
}

// End forgets a transaction, and reports whether it had the turn.
func (d *Table) End(id ID) (had bool) {
	e := d.entries[id]
	if e == nil {
		return false
	}
	delete(d.entries, id)
	for _, s := range e.slots {
		if d.queues[s] = slices.DeleteFunc(d.queues[s], func(o *entry) bool { return o == e }); len(d.queues[s]) == 0 {
			delete(d.queues, s)
		} else if o := d.queues[s][0]; !o.granted && d.isFirstInQueues(o) {
			o.granted = true
			o.wake()
		}
	}
	return e.granted
}

// Holds reports whether a transaction has the turn on one of the slots.
func (d *Table) Holds(id ID, slots []uint16) bool {
	e := d.entries[id]
	return e != nil && e.granted && slices.ContainsFunc(slots, func(s uint16) bool { return len(d.queues[s]) > 0 && d.queues[s][0] == e })
}

// Over returns the transactions whose time is over.
func (d *Table) Over(now time.Time) (over []ID) {
	for id, e := range d.entries {
		if !now.Before(e.expires) {
			over = append(over, id)
		}
	}
	return over
}

// Len returns how many transactions have a turn, or wait for one.
func (d *Table) Len() int { return len(d.entries) }

// isFirstInQueues reports whether nobody who came before has, or waits for, one of its slots.
func (d *Table) isFirstInQueues(e *entry) bool {
	return !slices.ContainsFunc(e.slots, func(s uint16) bool { return d.queues[s][0] != e })
}

func (d *Table) enqueue(e *entry, slots []uint16) {
	for _, s := range slots {
		if !slices.Contains(d.queues[s], e) {
			e.slots, d.queues[s] = append(e.slots, s), append(d.queues[s], e)
		}
	}
}
