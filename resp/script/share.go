package script

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// Several scripts can share one transaction, which pays because a short script spends most of
// its time on messages between nodes. The scripts run as coroutines, in rounds: each round
// executes the next call of every script in one batch.
//
// The outcome has to be that of running the scripts one after the other. That is checked as in
// timestamp ordering: if a script reads a key that a later script has written, or writes one
// that a later script has used, the transaction retries with less concurrency.
//
// Only scripts that are quick and small, and whose calls are all shareable and succeed, can
// share. Otherwise the transaction aborts, and each script runs alone (run.go).

const (
	// maxShared is how many scripts share a transaction. Together they may hold as much memory
	// as one by itself.
	maxShared = 64
	// sharedTimeout is how long the scripts wait for their slot locks, and then how long they
	// may run.
	sharedTimeout = 500 * time.Millisecond
	// maxSharedTime is how long one of the scripts may run, where each call counts as callTime.
	// Later scripts do not wait for it, so their clock may be that much too early.
	maxSharedTime = 25 * time.Millisecond
	callTime      = 250 * time.Microsecond
	// surelySlow is a running time that a busy machine does not explain.
	surelySlow = sharedTimeout / 2
)

var errCannotShare = errors.New("this script cannot share a transaction")

// concurrency says which scripts run at the same time. It is lowered after each conflict.
type concurrency int

const (
	allConcurrent concurrency = iota
	disjointKeys              // those that have declared no common key
	serial                    // no conflict is possible
)

// sharedTxn is the state of scripts that share a transaction.
type sharedTxn struct {
	runner      *Runner
	c           *dispatch.Caller
	concurrency concurrency
	runs        []sharedRun
	replies     [][]byte           // to the calls of one round
	used        map[string]lastUse // by key
}

// lastUse has the highest numbers of the scripts that have read and written a key. Scripts are
// numbered in order, from 1.
type lastUse struct{ read, written int }

// sharedRun is a script as a coroutine: it yields each call, and resumes with the reply.
type sharedRun struct {
	scriptRun
	next      func() (dispatch.Invocation, bool)
	stop      func()
	yield     func(dispatch.Invocation) bool
	lastReply []byte // the reply to its last call
	finished  bool
	writes    int // how many keys its writing calls have named
}

// runShared runs jobs in one transaction, and gives each its outcome. If it returns false,
// nothing has taken effect.
func (s *Runner) runShared(c *dispatch.Caller, jobs []*Job) bool {
	outer, protocol := c.Context, c.Proto
	ctx, cancel := context.WithTimeout(outer, sharedTimeout)
	defer cancel()
	c.Context, c.Proto = ctx, proto.RESP2
	defer func() { c.Context, c.Proto = outer, protocol }()
	slots := make([]uint16, 0, 2*len(jobs))
	for _, j := range jobs {
		slots = append(slots, j.slots...)
	}
	shared := sharedTxn{runner: s, c: c}
	if slices.ContainsFunc(jobs, func(j *Job) bool { return s.conflicted.has(j.name) }) {
		shared.concurrency = disjointKeys
	}
	err := c.Pipeline().Transact(outer, txn.Options{Slots: slots, Merged: len(jobs) - 1}, func(t *txn.Txn) error { return shared.run(t, jobs) })
	c.Batch.Reset()
	for _, j := range jobs {
		j.Err = err
	}
	return txn.MayHaveCommitted(err)
}

// run runs all scripts to their ends.
func (s *sharedTxn) run(t *txn.Txn, jobs []*Job) (err error) {
	if s.c.Context.Err() != nil {
		return errCannotShare
	}
	if err := declareWrites(s.c, jobs...); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(context.Background())
	slow := time.AfterFunc(sharedTimeout, func() { end(errCannotShare) })
	defer slow.Stop()
	s.runs, s.used = make([]sharedRun, len(jobs)), make(map[string]lastUse, 2*len(jobs))
	s.replies = make([][]byte, len(jobs))
	for i, j := range jobs {
		s.runs[i].scriptRun = scriptRun{Job: j, s: s.runner, c: s.c, ctx: ctx, cancel: end}
	}
	defer func() {
		end(errCannotShare)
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
				return errCannotShare
			case !ok:
				continue
			case !s.checkOrder(i+1, call):
				s.concurrency++
				s.runner.conflicted.add(jobs[i].name)
				return txn.ErrRetry
			default:
				calls, callers = append(calls, call), append(callers, &s.runs[i])
			}
		}
		if len(callers) == 0 {
			if !slices.ContainsFunc(s.runs, func(r sharedRun) bool { return r.writes > 1 }) {
				t.DeclareWritesIndependent()
			}
			return nil
		}
		if first { // the first round waits for the slot locks
			slow.Stop()
		}
		if err = s.executeRound(calls, callers); first {
			slow.Reset(sharedTimeout)
		}
	}
	return err
}

// nextCall resumes the i-th script until it calls a command. ok is false if the script has
// finished, or must not begin yet.
func (s *sharedTxn) nextCall(i int) (call dispatch.Invocation, ok bool) {
	r := &s.runs[i]
	if r.finished || r.ctx.Err() != nil || r.next == nil && s.mustWait(i) {
		return call, false
	}
	if r.next == nil {
		r.next, r.stop = iter.Pull(r.calls)
	}
	began := time.Now()
	call, ok = r.next()
	if r.finished, r.took = !ok, r.took+time.Since(began)+callTime; r.took > maxSharedTime {
		r.recordSlow()
		r.cancel(errCannotShare)
	}
	return call, ok
}

// recordSlow records that a run has taken more than maxSharedTime. On a busy machine any script
// is held up now and then, so once is not enough for an exclusion: the same job has to be slow
// again when it runs alone.
func (r *scriptRun) recordSlow() {
	if r.seemsSlow || r.took > surelySlow {
		r.s.excluded.add(r.name)
	}
	r.seemsSlow = true
}

// mustWait reports whether the i-th script has to wait for the end of an earlier one.
func (s *sharedTxn) mustWait(i int) bool {
	if s.concurrency == allConcurrent {
		return false
	}
	for n := range i {
		if earlier := &s.runs[n]; !earlier.finished && (s.concurrency == serial || earlier.sharesKey(s.runs[i].Job)) {
			return true
		}
	}
	return false
}

// checkOrder records a call of the n-th script, and returns false if it conflicts with a call
// that a later script has already made.
func (s *sharedTxn) checkOrder(n int, call dispatch.Invocation) bool {
	for at := range call.Command.Keys(call.Args) {
		last := s.used[string(call.Args[at])]
		if last.written > n || call.Command.Writes && last.read > n {
			return false
		}
		if last.read = max(last.read, n); call.Command.Writes {
			last.written = n
			s.runs[n-1].writes++
		}
		s.used[string(call.Args[at])] = last
	}
	return true
}

// executeRound executes the calls of one round, and gives each script its reply. An error reply
// ends the sharing, as the other scripts may have caused it, for example by replies that are
// too large together.
func (s *sharedTxn) executeRound(calls []dispatch.Invocation, callers []*sharedRun) error {
	replies := s.replies[:len(calls)]
	if err := s.c.Batch.Execute(calls, replies); err != nil {
		return err
	}
	for i, r := range callers {
		if r.lastReply = replies[i]; len(r.lastReply) == 0 || r.lastReply[0] == '-' {
			s.runner.excluded.add(r.name)
			return errCannotShare
		}
	}
	return nil
}

// calls runs the script, and yields its calls.
func (r *sharedRun) calls(yield func(dispatch.Invocation) bool) {
	r.yield = yield
	var err error
	if r.reply, err = r.run(r.ctx, r.s.sharedEngine, r); err != nil && r.yield != nil {
		r.s.excluded.add(r.name)
	}
	if err != nil {
		r.cancel(errCannotShare)
	}
}

// Do is redis.call.
func (r *sharedRun) Do(protocol int, args [][]byte) []byte {
	if r.needsOwnCaller(args) {
		r.cancel(errCannotShare)
		return abortedReply
	}
	row, reply := r.resolveCall(args)
	switch {
	case reply != nil:
		return reply
	case protocol != proto.RESP2 || !isShareable(row, args):
		r.cancel(errCannotShare)
	case r.c.Session.TwoSites && row.OnKeys != nil && row.OnKeys.Pops: // only a pop may succeed without a second site
		r.cancel(errCannotShare)
	case r.yield(dispatch.Invocation{Command: row, Args: args}):
		return r.lastReply
	default: // another script has aborted the transaction
		r.yield = nil
	}
	return abortedReply
}

// needsOwnCaller reports whether a call has to be recorded for the script's own client, which a shared
// transaction does not have at hand: the call has a password, or is denied and goes to ACL LOG.
func (r *sharedRun) needsOwnCaller(args [][]byte) bool {
	if stats.HasSecret(args) {
		return true
	}
	if r.user.Unrestricted() {
		return false
	}
	allowed, known := r.Allows(args)
	return known && !allowed
}

// isShareable reports whether a command uses no keys but those that it names, and changes nothing else.
func isShareable(r *dispatch.Command, args [][]byte) bool {
	return r.OnKeys != nil && !r.OnKeys.ReadsUndeclaredKeys(args) || r.Name == "time"
}

// sharesKey reports whether two jobs have declared a common key.
func (j *Job) sharesKey(other *Job) bool {
	return slices.ContainsFunc(j.keys, func(key []byte) bool {
		return slices.ContainsFunc(other.keys, func(k []byte) bool { return string(k) == string(key) })
	})
}
