package unconfirmed

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Set is a node's unconfirmed transactions. The zero Set is empty, and its methods may be called from
// any goroutine.
type Set struct {
	count, stalled atomic.Int32 // of transactions; they spare most callers the mutex

	mu     sync.Mutex
	bySlot map[uint16][]*Txn
}

// Txn is one transaction, or several that are confirmed together. The zero Txn has written nothing.
type Txn struct {
	// Guarded by Set.mu.
	slots              []uint16
	stalled, confirmed bool
	waiters            []func()
}

// Add records that t writes to a slot. It must be called before the write is visible.
func (s *Set) Add(t *Txn, slot uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.confirmed || slices.Contains(s.bySlot[slot], t) {
		return
	}
	if s.bySlot == nil {
		s.bySlot = map[uint16][]*Txn{}
	}
	if len(t.slots) == 0 {
		s.count.Add(1)
	}
	t.slots, s.bySlot[slot] = append(t.slots, slot), append(s.bySlot[slot], t)
}

// Stall records that a copy of t has failed. It reports whether t is newly stalled.
func (s *Set) Stall(t *Txn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.stalled || t.confirmed || len(t.slots) == 0 {
		return false
	}
	t.stalled = true
	s.stalled.Add(1)
	return true
}

// Confirm removes t, and opens the barriers that wait for nothing else. It is idempotent.
func (s *Set) Confirm(t *Txn) {
	for _, wake := range s.remove(t) {
		wake()
	}
}

func (s *Set) remove(t *Txn) (waiters []func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.confirmed {
		return nil
	}
	for _, slot := range t.slots {
		if s.bySlot[slot] = slices.DeleteFunc(s.bySlot[slot], func(o *Txn) bool { return o == t }); len(s.bySlot[slot]) == 0 {
			delete(s.bySlot, slot)
		}
	}
	if len(t.slots) > 0 {
		s.count.Add(-1)
	}
	if t.stalled {
		s.stalled.Add(-1)
	}
	waiters, t.waiters, t.confirmed = t.waiters, nil, true
	return waiters
}

// Barrier is open once some transactions are confirmed. Later transactions do not hold it up, so it
// opens however busy their slots are.
type Barrier struct {
	set  *Set
	txns []*Txn
}

// Barrier returns a barrier that waits for nothing yet.
func (s *Set) Barrier() Barrier { return Barrier{set: s} }

// Of returns the barrier for t alone.
func (s *Set) Of(t *Txn) Barrier { return Barrier{s, []*Txn{t}} }

// Before returns the barrier for the transactions that t may build on: the earlier ones in its slots.
func (s *Set) Before(t *Txn) Barrier {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.Barrier()
	for _, slot := range t.slots {
		all := s.bySlot[slot]
		b.txns = append(b.txns, all[:max(0, slices.Index(all, t))]...)
	}
	return b
}

// AddSlot has b wait for the transactions in a slot. It is called after the slot's cells were read.
func (b *Barrier) AddSlot(slot uint16) { b.AddSlots(slot, slot) }

// AddSlots is AddSlot for the slots from first to last.
func (b *Barrier) AddSlots(first, last uint16) {
	if b.set.count.Load() > 0 {
		b.add(first, last, false)
	}
}

// AddStalled has b wait for the stalled transactions in a slot.
func (b *Barrier) AddStalled(slot uint16) {
	if b.set.stalled.Load() > 0 {
		b.add(slot, slot, true)
	}
}

func (b *Barrier) add(first, last uint16, onlyStalled bool) {
	b.set.mu.Lock()
	defer b.set.mu.Unlock()
	for slot := int(first); slot <= int(last); slot++ {
		for _, t := range b.set.bySlot[uint16(slot)] {
			if (t.stalled || !onlyStalled) && !slices.Contains(b.txns, t) {
				b.txns = append(b.txns, t)
			}
		}
	}
}

// IsEmpty reports whether b has never had anything to wait for.
func (b Barrier) IsEmpty() bool { return len(b.txns) == 0 }

// Then calls done once: when b opens, or else after timeout. done must not block.
func (b Barrier) Then(timeout time.Duration, done func(open bool)) {
	var left atomic.Int32
	var once sync.Once
	var timer *time.Timer
	pass := func() {
		if left.Add(-1) == 0 {
			timer.Stop()
			once.Do(func() { done(true) })
		}
	}
	b.set.mu.Lock()
	for _, t := range b.txns {
		if !t.confirmed {
			left.Add(1)
			t.waiters = append(t.waiters, pass)
		}
	}
	open := left.Load() == 0
	if !open {
		timer = time.AfterFunc(timeout, func() { once.Do(func() { done(false) }) })
	}
	b.set.mu.Unlock()
	if open {
		done(true)
	}
}

// Await waits for at most timeout, and reports whether b is open.
func (b Barrier) Await(timeout time.Duration) bool {
	if b.IsEmpty() {
		return true
	}
	open := make(chan bool, 1)
	b.Then(timeout, func(ok bool) { open <- ok })
	return <-open
}
