package leadership

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// This file visits the states of a world: all of them, or those near its fair run.

// search checks the states of one scenario.
type search struct {
	*scenario
	cache    *snapshots
	visited  map[uint64]bool
	settles  map[uint64]bool // the states from which the fair run is known to end well
	verdicts verdicts
	offers   offers
}

func newSearch(s *scenario, counts verdicts) *search {
	return &search{scenario: s, cache: newSnapshots(), visited: map[uint64]bool{}, settles: map[uint64]bool{}, verdicts: counts}
}

// path is the moves that have led to a state, from the last to the first.
type path struct {
	move
	before *path
}

// counterexample is a run that breaks a property.
type counterexample struct {
	err error
	*scenario
	*path
}

// Error replays the run, and puts it into words.
func (c counterexample) Error() string {
	w := newWorld(c.scenario, newSnapshots())
	w.trace = new(strings.Builder)
	c.replay(w)
	return fmt.Sprintf("%v\nthe updates: %v\n%s", c.err, c.plans, w.trace)
}

func (c counterexample) Unwrap() error { return c.err }

func (p *path) replay(w *world) {
	if p != nil {
		p.before.replay(w)
		w.play(p.move)
	}
}

// position is a state, and how it was reached.
type position struct {
	*world
	*path
}

func (s *search) begin() position {
	w := newWorld(s.scenario, s.cache)
	w.verdicts = s.verdicts
	p := position{w, nil}
	for _, m := range s.prelude {
		p = p.after(m)
	}
	return p
}

// after returns the position after a move, and leaves p as it is.
func (p position) after(m move) position {
	p.world = p.clone()
	p.advance(m)
	return p
}

func (p *position) advance(m move) {
	p.play(m)
	p.path = &path{m, p.path}
}

// blame adds to an error, if there is one, the run that has led to it.
func (s *search) blame(p position, err error) error {
	if err == nil {
		return nil
	}
	return counterexample{err, s.scenario, p.path}
}

// maxStates bounds the memory of a search.
const maxStates = 2_000_000

// visit checks a state, unless it has been checked before.
func (s *search) visit(p position) (isNew bool, err error) {
	print := p.fingerprint()
	if s.visited[print] {
		return false, nil
	}
	if s.visited[print] = true; len(s.visited) > maxStates {
		return true, fmt.Errorf("the scenario has more than %d states", maxStates)
	}
	p.count(states)
	if err := p.checkSafety(); err != nil {
		return true, s.blame(p, err)
	}
	return true, s.checkLiveness(p)
}

// unbounded has explore visit all states.
const unbounded = math.MaxInt

// explore visits the states that are reached with at most some deviations from the fair run, which always plays the most
// urgent move (delay bounding: Emmi, Qadeer and Rakamarić, 2011).
func (s *search) explore(maxDeviations int) error {
	layer := []position{s.begin()}
	for deviations := 0; len(layer) > 0; deviations++ {
		var next []position
		deviate := func(p position) { next = append(next, p) }
		if deviations == maxDeviations {
			deviate = nil
		}
		for _, p := range layer {
			if err := s.followFairRun(p, deviate); err != nil {
				return err
			}
		}
		layer = next
	}
	return nil
}

// followFairRun visits the states of the fair run from p, and calls deviate, if any, for each new state beside it.
func (s *search) followFairRun(p position, deviate func(position)) error {
	for {
		if isNew, err := s.visit(p); !isNew || err != nil || p.isOver() {
			return err
		}
		p.offer(&s.offers)
		urgent, others := s.offers.split()
		for i := 0; deviate != nil && i < len(others); i++ {
			if beside := p.after(others[i]); !s.visited[beside.fingerprint()] {
				deviate(beside)
			}
		}
		if len(urgent) == 0 {
			return nil
		}
		p = p.after(urgent[0])
	}
}

// isOver reports whether no update can take another step. The search then leaves the rest to the check of liveness.
func (w *world) isOver() bool {
	mayGoOn := func(u update) bool { return u.isUnderWay() || u.triesLeft > 0 || u.unasked != 0 }
	return !slices.ContainsFunc(w.updates[:], mayGoOn)
}

// split returns the most urgent move, if any move is fair, and all others.
func (o *offers) split() (urgent, others []move) {
	n := min(1, len(o.fair))
	return o.fair[:n], append(o.fair[n:], o.unfair...)
}
