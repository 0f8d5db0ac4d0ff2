package leadership

import (
	"cmp"
	"errors"
	"fmt"
)

// This file has the properties that the model checks.

var errConflict = errors.New("both are decided, and neither has seen the other")

var errMissedPut = errors.New("it is decided, and has missed a put that was acknowledged before it began")

// checkSafety requires mutual exclusion, that updates see earlier puts, and that no node is skipped but the one that fails (rule 1).
func (w *world) checkSafety() error {
	err := cmp.Or(w.checkExclusion(), w.checkPutsAreSeen())
	if w.fault.splits {
		if err != nil {
			w.count(bothLed)
		}
		return nil
	}
	for n := range w.all.all {
		if wronged := w.absentAt(n) &^ w.fault.node; wronged != 0 {
			return fmt.Errorf("%v skips %v, which has not failed", n, namesOf(wronged))
		}
	}
	return err
}

func (w *world) checkExclusion() error {
	for a := range w.updateIDs {
		for b := range a - 1 {
			first, p := w.update(a)
			second, q := w.update(b + 1)
			if !first.decided || !second.decided || p.slot != q.slot || p.protocol == leaderless || q.protocol == leaderless {
				continue
			}
			w.count(bothDecided)
			if !first.seen.has(b+1) && !second.seen.has(a) {
				return fmt.Errorf("updates %d and %d: %w", b+1, a, errConflict)
			}
		}
	}
	return nil
}

func (w *world) checkPutsAreSeen() error {
	for id := range w.updateIDs {
		if u, _ := w.update(id); u.decided && u.mustSee != 0 {
			if w.count(sawPut); u.mustSee&^u.seen != 0 {
				return fmt.Errorf("update %d: %w", id, errMissedPut)
			}
		}
	}
	return nil
}

// fairTries is how many tries an update may need once no further mishap comes.
const fairTries = 6

// checkLiveness plays the fair run from a state twice: while the fault lasts, and after its end.
func (s *search) checkLiveness(p position) error {
	for _, freeze := range []func(*world, move){(*world).keepFault, (*world).endFault} {
		if err := s.settle(p, move{do: freeze}); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) keepFault(move) { w.freezeFault(true) }
func (w *world) endFault(move)  { w.freezeFault(false) }

func (w *world) freezeFault(down bool) {
	w.say("from now on all is fair, and the fault is in force: %v", down)
	w.down, w.left, w.verdicts = down, mishaps{}, nil
	for id := range w.updateIDs {
		if u, _ := w.update(id); u.stage != over {
			u.triesLeft = fairTries
		}
	}
}

// settle plays the fair run that follows a move, and requires that it ends well.
func (s *search) settle(from position, first move) error {
	p := from.after(first)
	var passed []uint64
	for range maxSteps {
		if !s.cache.forgets {
			passed = append(passed, p.fingerprint())
		}
		if len(passed) > 0 && s.settles[passed[len(passed)-1]] {
			s.noteSettled(passed)
			return nil
		}
		if p.offer(&s.offers); len(s.offers.fair) == 0 {
			s.noteSettled(passed)
			return s.blame(p, p.checkEnd())
		}
		p.advance(s.offers.fair[0])
	}
	return s.blame(p, errors.New("the fair run does not end"))
}

func (s *search) noteSettled(prints []uint64) {
	for _, print := range prints {
		s.settles[print] = true
	}
}

// checkEnd requires that each update has got its slot, unless the fault cuts it off, and that no machine still waits.
func (w *world) checkEnd() error {
	for id := range w.updateIDs {
		u, p := w.update(id)
		isCutOff := w.isIsolated(p.leader) || !w.connects(p.coordinator, p.leader) || !w.isAmongMembers(p)
		if u.stage != over && !(u.stage == idle && isCutOff) {
			return fmt.Errorf("update %d does not end, and has %d of %d tries left", id, u.triesLeft, fairTries)
		}
	}
	for n := range w.all.all {
		if m := w.nodes[n].machine; len(m.rounds) > 0 || len(m.requests) > 0 || m.failovers.running != nil {
			return fmt.Errorf("%v still waits, with %d rounds and %d requests", n, len(m.rounds), len(m.requests))
		}
	}
	return nil
}
