package linearize

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// state is one Redis, with the keys a and b in each of two databases.
type state struct {
	keys     [4]value
	sessions [clients]session
	timeline
	ended bool // only the uncertain writes that have never taken effect are left
}

// timeline is what the order so far says about the time. A write takes effect at one instant between its call and its reply, and
// its TTL counts from there. That instant follows those of the key's earlier writes, the end of their scripts, and any pause. A
// read waits for none of these.
type timeline struct {
	nextWrite   [4]time.Duration // of each key, at the earliest
	pausedUntil time.Duration    // likewise
	newestWrite [4]int64         // the latest tick at which one of the key's writes was sent
}

type session struct {
	db        int
	watches   [4]bool
	dirty     bool // a watched key has changed
	pipelined int  // how many requests of the current pipeline have run
}

var model = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{state{}} },
	Step: func(before, op, _ any) []any { return before.(state).step(op.(*operation)) },
	Equal: func(x, y any) bool {
		a, b := x.(state), y.(state)
		return a.sessions == b.sessions && a.timeline == b.timeline && a.ended == b.ended && slices.EqualFunc(a.keys[:], b.keys[:], func(v, w value) bool {
			return v.head == w.head && slices.Equal(v.elements, w.elements)
		})
	},
	Hash: func(s any) uint64 { return s.(state).hash() },
}).ToModel()

var hashSeed = maphash.MakeSeed()

// hash spares the search most comparisons of states.
func (s state) hash() (sum uint64) {
	for _, v := range s.keys {
		sum = 31*sum + maphash.String(hashSeed, v.text)
		for _, e := range v.elements {
			sum = 31*sum + maphash.String(hashSeed, e.name)
		}
	}
	return sum
}

// historyEnd follows all replies. An uncertain write that has had no effect is ordered after it, so that the search
// need not try every place for doing nothing.
var historyEnd = new(operation)

// step returns the states that can follow an operation: none if its replies are impossible.
func (s state) step(op *operation) (next []any) {
	if s.ended = s.ended || op == historyEnd; s.ended {
		return []any{s}
	}
	if op.err == nil {
		if s.sessions[op.client].pipelined != op.position {
			return nil
		}
		s.sessions[op.client].pipelined = (op.position + 1) % op.pipeline
	}
	if op.pending && op.err == nil {
		next = append(next, s)
	}
	written, began := s.writtenBy(op), op.sent.time
	for _, key := range written {
		if op.err != nil && s.newestWrite[key] > op.answered.tick {
			return nil // an uncertain write never follows one that was sent after its error
		}
		began = max(began, s.nextWrite[key], s.pausedUntil)
	}
	for _, s := range s.expiries(op, began) {
		if e := (execution{state: &s, op: op, began: began}); e.matches() {
			for _, key := range written {
				s.nextWrite[key] = began + e.took
				s.newestWrite[key] = max(s.newestWrite[key], op.sent.tick)
			}
			next = append(next, s)
		}
	}
	return next
}

// writtenBy returns the keys of an operation that may write.
func (s state) writtenBy(op *operation) (keys []int) {
	for i, name := range []string{"a", "b"} {
		if op.mayWrite() && op.usesKey(name) {
			keys = append(keys, 2*s.sessions[op.client].db+i)
		}
	}
	return keys
}

// expiries returns the states that an operation can find, as keys expire. An expired key is gone for all
// later operations, whatever the clocks of their nodes say.
func (s state) expiries(op *operation, began time.Duration) []state {
	states := []state{s}
	for key, v := range s.keys {
		if v.latest == 0 || op.answered.time < v.earliest {
			continue
		}
		for i := range states {
			if began <= v.latest {
				states = append(states, states[i])
			}
			states[i].store(key, value{})
		}
	}
	return states
}

func (s *state) store(key int, v value) {
	if v.kind != "string" && v.kind != "stream" && len(v.elements) == 0 {
		v = value{}
	}
	s.keys[key] = v
	for i := range s.sessions {
		if s.sessions[i].watches[key] {
			s.sessions[i].dirty = true
		}
	}
}

// execution applies one operation to a state.
type execution struct {
	*state
	op          *operation
	began, took time.Duration // at least
	// observed is the server's reply to the current command. It settles what Redis is free to choose: the
	// member that SPOP takes, and the ID that XADD makes.
	observed string
}

// matches runs the operation, and reports whether the model's replies are the server's. An uncertain write may have any.
func (e *execution) matches() bool {
	if e.op.err != nil {
		for _, args := range e.op.commands {
			e.run(args...)
		}
		return true
	}
	aborted := false
	if s := e.session(); e.op.wrapper == "MULTI" {
		aborted, s.dirty, s.watches = s.dirty, false, [4]bool{}
	}
	if aborted || e.op.replies == nil {
		return aborted && e.op.replies == nil
	}
	for i, args := range e.op.commands {
		if e.observed = e.op.replies[i]; e.run(args...) != e.observed {
			return false
		}
	}
	return true
}

func (e *execution) session() *session       { return &e.sessions[e.op.client] }
func (e *execution) index(key string) int    { return 2*e.session().db + int(key[0]-'a') }
func (e *execution) get(key string) value    { return e.keys[e.index(key)] }
func (e *execution) put(key string, v value) { e.store(e.index(key), v) }
