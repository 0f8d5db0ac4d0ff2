package waitq

import (
	"encoding/binary"
	"errors"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file decides which elements a client may pop (invariant: first come, first served).
//
// A client that waits may still time out, or pop from another of its keys. So later clients cannot
// simply skip one element for it: they would get the second job while the first stays. They are held
// back until it has made its own attempt. If that attempt is held back too, the client is pinned: it
// pops from this key or finds it empty, and does nothing else before. In a large burst, later clients
// skip the elements of pinned clients, so that it does not take a round for each of them.

// maxInSequence is the largest burst whose clients pop one after the other (invariant: linearizability).
const maxInSequence = 8

// holdsBack reports whether later clients have to wait for w, while the key has n elements.
func (q *queue) holdsBack(w *waiter, n int) bool { return !w.pinned || !w.burst && !q.isLarge(n) }

func (q *queue) isLarge(n int) bool { return q.skipsAlways || min(n, len(q.waiting)) > maxInSequence }

// Turn is what a client's attempt to pop tells the leader. The zero Turn comes before all clients
// that wait.
type Turn struct {
	Ticket
	Order Order
}

// Order is how an attempt keeps its place in the queue.
type Order uint8

// The orders.
const (
	// Skipping skips the elements of all earlier clients. It is the order of the zero Turn.
	Skipping Order = iota
	// Popping may be held back, and is then pinned.
	Popping
	// Moving may be held back, but is never skipped: moved elements have to arrive in order.
	Moving
)

// ticketLen is the length of a ticket as an argument of a command.
const ticketLen = 16

// Arg returns the turn as an argument of a command: the ticket, and the order unless it is Skipping.
func (t Turn) Arg() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, ticketLen+1), uint64(t.Since))
	if b = binary.BigEndian.AppendUint64(b, t.Node); t.Order != Skipping {
		b = append(b, byte(t.Order))
	}
	return b
}

// ErrTurn is the error of ParseTurn.
var ErrTurn = errors.New("not a waiting client's ticket")

// ParseTurn reads what Arg has written. An empty argument is the zero Turn.
func ParseTurn(b []byte) (t Turn, err error) {
	switch {
	case len(b) == 0:
		return t, nil
	case len(b) == ticketLen+1 && Order(b[ticketLen]) <= Moving:
		t.Order = Order(b[ticketLen])
	case len(b) != ticketLen:
		return t, ErrTurn
	}
	t.Ticket = Ticket{hlc.Timestamp(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}
	return t, nil
}

// Share is a client's part of a key's elements. Counted from the end at which it pops, the first
// Skip are reserved for earlier clients, and it gets the next Most. The zero Share is nothing.
type Share struct {
	Skip, Most int
	Held       Hold // if it is set, Most is 0
}

// Hold says why an attempt has to be repeated when earlier clients have made theirs.
type Hold uint8

// The holds.
const (
	NotHeld     Hold = iota
	HeldIfLeft       // there is an element for the client only if an earlier one does without
	HeldForTurn      // there is one in any case
)

// Take returns a client's share of a key's n elements, which are of the kind that it wants. It is
// called while the client's command runs on the key's lane.
func (l *LeaderSide) Take(k Key, t Turn, want Want, n int) Share {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.slots[k.Slot][k]
	if q == nil {
		return Share{Most: min(n, int(want.Most))}
	}
	s := q.share(t, want, n)
	if at, found := q.find(t.Ticket); found {
		w := &q.waiting[at]
		w.held = s.Held != NotHeld
		w.pinned = w.held && t.Order == Popping
		if w.served = s.Most > 0; w.served {
			q.clearWoken(w)
		}
	}
	return s
}

func (q *queue) share(t Turn, want Want, n int) Share {
	skip, undecided, all := 0, false, n
	for i := range q.waiting {
		w := &q.waiting[i]
		if n <= 0 || w.Compare(t.Ticket) >= 0 {
			break
		}
		if w.served || w.Kind != want.Kind {
			continue
		}
		if n -= int(w.Most); w.Last == want.Last {
			skip += int(w.Most)
		}
		undecided = undecided || q.holdsBack(w, all)
	}
	switch ordered := t.Order != Skipping; {
	case ordered && n > 0 && (undecided || skip > MaxReserved):
		return Share{Held: HeldForTurn}
	case ordered && n <= 0 && all > 0: // it may not pass over a key that still has elements
		return Share{Held: HeldIfLeft}
	case n <= 0 || skip > MaxReserved:
		return Share{}
	}
	return Share{Skip: skip, Most: min(n, int(want.Most))}
}
