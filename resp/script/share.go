package script

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
)

// This file has several scripts share one transaction, as most of a short script's time goes into messages between nodes.
// They run side by side: the next calls of all of them are tried together. The outcome has to be that of one script after the
// other. So if one comes to a key that a later one has used already, all begin again, with fewer of them side by side.
//
// That is only for scripts that are quick, small and plain. If one is not, nothing was done, and each runs by itself
// (script.go).

const (
	// maxShared is how many scripts share a transaction. Together they may hold as much memory as one by itself.
	maxShared = 64
	// shareFor is how long they wait for their slots together, and how long they may run then.
	shareFor = 500 * time.Millisecond
	// quickFor is how long one of them may take for itself, where each call counts as callTime. The later ones do not wait for
	// it, so what they see of the clock may be so much too early.
	quickFor = 25 * time.Millisecond
	callTime = 250 * time.Microsecond
	// surelySlow is too long to be blamed on the machine.
	surelySlow = shareFor / 2
)

var errNotPlain = errors.New("this script cannot share a transaction")

// abreast says which scripts run side by side.
type abreast int

const (
	allAbreast  abreast = iota
	otherKeys           // those that have declared no common key
	noneAbreast         // so none can be in another's way
)

// sharing is one run of the scripts that share a transaction.
type sharing struct {
	runner  *Runner
	c       *dispatch.Caller
	abreast abreast
	runs    []sharedRun
	replies [][]byte           // to the calls of one round
	used    map[string]lastUse // by key
}

// lastUse is the last scripts, in their order and from 1 on, that have read and written a key.
type lastUse struct{ read, written int }

// sharedRun is a script that waits at each of its calls until that has been tried.
type sharedRun struct {
	scriptRun
	next  func() (dispatch.Invocation, bool)
	stop  func()
	yield func(dispatch.Invocation) bool
	got   []byte // the reply to its last call
	over  bool
	slot  uint16 // of its last key, plus 1
	spans bool   // it has used several slots
}

// share carries out jobs in one transaction, and gives each its outcome. If it returns false, it has done nothing.
func (s *Runner) share(c *dispatch.Caller, jobs []*Job) bool {
	whole, protocol := c.Context, c.Proto
	ctx, cancel := context.WithTimeout(whole, shareFor)
	defer cancel()
	c.Context, c.Proto = ctx, proto.RESP2
	defer func() { c.Context, c.Proto = whole, protocol }()
	slots := make([]uint16, 0, 2*len(jobs))
	for _, j := range jobs {
		slots = append(slots, j.slots...)
	}
	shared := sharing{runner: s, c: c}
	err := c.Pipeline().Transact(whole, txn.Options{Slots: slots, Merged: len(jobs) - 1}, func(t *txn.Txn) error { return shared.run(t, jobs) })
	c.Batch.Reset()
	for _, j := range jobs {
		j.Err = err
	}
	return err == nil || err == txn.ErrUncertain
}

// run runs all scripts to their ends.
func (s *sharing) run(t *txn.Txn, jobs []*Job) (err error) {
	if s.c.Context.Err() != nil {
		return errNotPlain
	}
	ctx, end := context.WithCancelCause(context.Background())
	slow := time.AfterFunc(shareFor, func() { end(errNotPlain) })
	defer slow.Stop()
	s.runs, s.used = make([]sharedRun, len(jobs)), make(map[string]lastUse, 2*len(jobs))
	s.replies = make([][]byte, len(jobs))
	for i, j := range jobs {
		s.runs[i].scriptRun = scriptRun{Job: j, s: s.runner, c: s.c, ctx: ctx, end: end}
	}
	defer func() {
		end(errNotPlain)
		for i := range s.runs {
			if r := &s.runs[i]; r.stop != nil {
				r.stop()
			}
		}
	}()
	calls, callers := make([]dispatch.Invocation, 0, len(jobs)), make([]*sharedRun, 0, len(jobs))
	for first := true; err == nil; first = false {
		calls, callers = calls[:0], callers[:0]
		for i := range s.runs {
			switch call, ok := s.nextCall(i); {
			case ctx.Err() != nil:
				return errNotPlain
			case !ok:
				continue
			case !s.inOrder(i+1, call):
				s.abreast++
				return txn.ErrRetry
			default:
				calls, callers = append(calls, call), append(callers, &s.runs[i])
			}
		}
		if len(callers) == 0 {
			if !slices.ContainsFunc(s.runs, func(r sharedRun) bool { return r.spans }) {
				t.DeclareSlotsIndependent()
			}
			return nil
		}
		if first { // it waits for the slots
			slow.Stop()
		}
		if err = s.try(calls, callers); first {
			slow.Reset(shareFor)
		}
	}
	return err
}

// nextCall lets the i-th script run until it calls a command. ok is false if it is over, or must not begin yet.
func (s *sharing) nextCall(i int) (call dispatch.Invocation, ok bool) {
	r := &s.runs[i]
	if r.over || r.ctx.Err() != nil || r.next == nil && s.waits(i) {
		return call, false
	}
	if r.next == nil {
		r.next, r.stop = iter.Pull(r.calls)
	}
	began := time.Now()
	call, ok = r.next()
	if r.over, r.took = !ok, r.took+time.Since(began)+callTime; r.took > quickFor {
		r.wasSlow()
		r.end(errNotPlain)
	}
	return call, ok
}

// wasSlow notes that a run has taken more than quickFor. On a busy machine any script is held up now and then, so that alone
// does not keep it apart from others: the same job has to be slow once more, when it runs by itself.
func (r *scriptRun) wasSlow() {
	if r.seemsSlow || r.took > surelySlow {
		r.s.loners.keepApart(r.name)
	}
	r.seemsSlow = true
}

// waits reports whether the i-th script has to wait for the end of an earlier one.
func (s *sharing) waits(i int) bool {
	if s.abreast == allAbreast {
		return false
	}
	for n := range i {
		if earlier := &s.runs[n]; !earlier.over && (s.abreast == noneAbreast || earlier.meets(s.runs[i].Job)) {
			return true
		}
	}
	return false
}

// inOrder notes a call of the n-th script, and reports whether no later script has been in its way.
func (s *sharing) inOrder(n int, call dispatch.Invocation) bool {
	for at := range call.Command.Keys(call.Args) {
		r, slot := &s.runs[n-1], ring.Slot(call.Args[at])+1
		r.slot, r.spans = slot, r.spans || r.slot > 0 && r.slot != slot
		last := s.used[string(call.Args[at])]
		if last.written > n || call.Command.Writes && last.read > n {
			return false
		}
		if last.read = max(last.read, n); call.Command.Writes {
			last.written = n
		}
		s.used[string(call.Args[at])] = last
	}
	return true
}

// try has calls tried, and gives their scripts the replies. An error may be due to the others, as when replies are too large.
func (s *sharing) try(calls []dispatch.Invocation, callers []*sharedRun) error {
	replies := s.replies[:len(calls)]
	if err := s.c.Batch.Execute(calls, replies); err != nil {
		return err
	}
	for i, r := range callers {
		if r.got = replies[i]; len(r.got) == 0 || r.got[0] == '-' {
			s.runner.loners.keepApart(r.name)
			return errNotPlain
		}
	}
	return nil
}

// calls runs the script, and yields its calls.
func (r *sharedRun) calls(yield func(dispatch.Invocation) bool) {
	r.yield = yield
	var err error
	if r.reply, err = r.run(r.ctx, r.s.sharing, r); err != nil && r.yield != nil {
		r.s.loners.keepApart(r.name)
	}
	if err != nil {
		r.end(errNotPlain)
	}
}

// Do is redis.call.
func (r *sharedRun) Do(protocol int, args [][]byte) []byte {
	row, reply := r.call(args)
	switch {
	case reply != nil:
		return reply
	case protocol != proto.RESP2 || !isPlain(row, args):
		r.end(errNotPlain)
	case r.yield(dispatch.Invocation{Command: row, Args: args}):
		return r.got
	default: // it was ended because of another one
		r.yield = nil
	}
	return noFurther
}

// isPlain reports whether a command uses no keys but those that it names, and changes nothing else.
func isPlain(r *dispatch.Command, args [][]byte) bool {
	return r.OnKeys != nil && !r.OnKeys.ReadsUndeclaredKeys(args) || r.Name == "time"
}

// meets reports whether two jobs have declared a common key.
func (j *Job) meets(other *Job) bool {
	return slices.ContainsFunc(j.keys, func(key []byte) bool {
		return slices.ContainsFunc(other.keys, func(k []byte) bool { return string(k) == string(key) })
	})
}
