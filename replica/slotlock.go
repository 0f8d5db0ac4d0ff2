package replica

import (
	"slices"
	"sync"
)

// slotLocks are the turns that transactions have on a lane's slots, and the work that is kept back because
// of them.
type slotLocks struct {
	holders   map[uint16]*Txn
	blocked   []work // until the turn on a slot ends
	unblocked []work // which need not wait any longer, as they can be carried out, or are refused
	steps     []work // for the end of the group, so that they find it stored

	spare     []*group       // of trials that have ended
	bulkSteps sync.WaitGroup // trials that run beside the lane
}

// deferWork reports whether w is not carried out now but later.
func (s *slotLocks) deferWork(w *work) bool {
	b := w.update
	switch {
	case b == nil || b.Txn == nil && len(s.holders) == 0:
		return false
	case b.Txn != nil:
		if s.holders == nil {
			s.holders = map[uint16]*Txn{}
		}
		for n := 0; n < w.ops && !b.Txn.scratch; n++ {
			slot := b.Ops[w.at(n)].Key.Slot
			if s.holders[slot] == nil {
				b.Txn.r.records.pins[slot].Add(1) // what is tried may come later than a cell may be held (invariant: no resurrection)
			}
			s.holders[slot] = b.Txn
		}
		b.Txn.lanes[b.Txn.r.laneOf(w, w.at(0))].holdsLocks.Store(true)
		s.steps = append(s.steps, *w)
	case s.blocker(w) != nil:
		s.blocked = append(s.blocked, *w)
		if s.blocker(w).rejection.Load() != nil {
			s.unblockWaiters()
		}
	default:
		return false
	}
	return true
}

// blocker returns the turn that a transaction has on a slot of w, first one that refuses others; nil: there is none.
func (s *slotLocks) blocker(w *work) (by *Txn) {
	for n := range w.ops {
		if t := s.holders[w.update.Ops[w.at(n)].Key.Slot]; t != nil {
			if by = t; t.rejection.Load() != nil {
				break
			}
		}
	}
	return by
}

func (l *lane) releaseLocks(t *Txn) {
	s := &l.locks
	tried := &t.lanes[slices.Index(l.r.lanes, l)]
	l.releaseWorkspace(&tried.workspace)
	tried.holdsLocks.Store(false)
	for slot, of := range s.holders {
		if of == t {
			delete(s.holders, slot)
			t.r.records.pins[slot].Add(-1)
			t.r.hints.Touch(slot, t.r.Uptime())
		}
	}
	s.unblockWaiters()
}

// unblockWaiters ends the waiting of those for whom there is no turn any more, or one that refuses them.
func (s *slotLocks) unblockWaiters() {
	s.blocked = slices.DeleteFunc(s.blocked, func(w work) bool {
		t := s.blocker(&w)
		free := t == nil || t.rejection.Load() != nil
		if free {
			s.unblocked = append(s.unblocked, w)
		}
		return free
	})
}

// runDeferred does what was kept back, between two groups of the queue. Whoever gets the next turn asks for it
// only after this: so nobody waits for more than one turn.
func (l *lane) runDeferred() {
	for s := &l.locks; len(s.steps)+len(s.unblocked) > 0; {
		steps, unblocked := s.steps, s.unblocked
		s.steps, s.unblocked = nil, nil
		unblocked = slices.DeleteFunc(unblocked, func(w work) bool {
			if t := s.blocker(&w); t != nil {
				if err := t.rejection.Load(); err != nil {
					l.counts.refused.Add(uint64(w.ops))
					w.refused(*err)
					return true
				}
			}
			return false // process looks again
		})
		for i := range steps {
			l.prepareStep(&steps[i])
		}
		if len(unblocked) > 0 {
			l.process(append(l.spareSlice(), unblocked...))
		}
	}
}
