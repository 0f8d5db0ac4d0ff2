package replica

import (
	"slices"
	"sync"
)

// laneTurns are the turns that transactions have on a lane's slots, and the work that is kept back because
// of them.
type laneTurns struct {
	of     map[uint16]*Txn
	waits  []work // until the turn on a slot ends
	freed  []work // which need not wait any longer, as they can be carried out, or are refused
	trials []work // for the end of the group, so that they find it stored

	spare  []*group       // of trials that have ended
	beside sync.WaitGroup // trials that run beside the lane
}

// keeps reports whether w is not carried out now but later.
func (s *laneTurns) keeps(w *work) bool {
	b := w.update
	switch {
	case b == nil || b.Txn == nil && len(s.of) == 0:
		return false
	case b.Txn != nil:
		if s.of == nil {
			s.of = map[uint16]*Txn{}
		}
		for n := 0; n < w.ops && !b.Txn.scratch; n++ {
			slot := b.Ops[w.at(n)].Key.Slot
			if s.of[slot] == nil {
				b.Txn.r.records.pins[slot].Add(1) // what is tried may come later than a cell may be held (invariant: no resurrection)
			}
			s.of[slot] = b.Txn
		}
		b.Txn.tried[b.Txn.r.laneOf(w, w.at(0))].holds.Store(true)
		s.trials = append(s.trials, *w)
	case s.taken(w) != nil:
		s.waits = append(s.waits, *w)
		if s.taken(w).full.Load() != nil {
			s.freeWaiting()
		}
	default:
		return false
	}
	return true
}

// taken returns the turn that a transaction has on a slot of w, first one that refuses others; nil: there is none.
func (s *laneTurns) taken(w *work) (by *Txn) {
	for n := range w.ops {
		if t := s.of[w.update.Ops[w.at(n)].Key.Slot]; t != nil {
			if by = t; t.full.Load() != nil {
				break
			}
		}
	}
	return by
}

func (l *lane) endTurn(t *Txn) {
	s := &l.turns
	tried := &t.tried[slices.Index(l.r.lanes, l)]
	l.endTrial(&tried.trial)
	tried.holds.Store(false)
	for slot, of := range s.of {
		if of == t {
			delete(s.of, slot)
			t.r.records.pins[slot].Add(-1)
			t.r.hints.Touch(slot, t.r.Uptime())
		}
	}
	s.freeWaiting()
}

// freeWaiting ends the waiting of those for whom there is no turn any more, or one that refuses them.
func (s *laneTurns) freeWaiting() {
	s.waits = slices.DeleteFunc(s.waits, func(w work) bool {
		t := s.taken(&w)
		free := t == nil || t.full.Load() != nil
		if free {
			s.freed = append(s.freed, w)
		}
		return free
	})
}

// catchUp does what was kept back, between two groups of the queue. Whoever gets the next turn asks for it
// only after this: so nobody waits for more than one turn.
func (l *lane) catchUp() {
	for s := &l.turns; len(s.trials)+len(s.freed) > 0; {
		trials, freed := s.trials, s.freed
		s.trials, s.freed = nil, nil
		freed = slices.DeleteFunc(freed, func(w work) bool {
			if t := s.taken(&w); t != nil {
				if err := t.full.Load(); err != nil {
					l.counts.refused.Add(uint64(w.ops))
					w.refused(*err)
					return true
				}
			}
			return false // process looks again
		})
		for i := range trials {
			l.try(&trials[i])
		}
		if len(freed) > 0 {
			l.process(append(l.slice(), freed...))
		}
	}
}
