package script

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// This file makes transactions of scripts. The scripts that follow each other in a pipeline are one transaction, and
// the engine merges that with those of other clients (coordinator/txn/merge.go). Each script runs to its end before
// the next begins, with its own client's session. A script that is unfit for company ends the merged transaction,
// and runs again by itself.

const (
	// MaxBatch is how many jobs RunBatch takes.
	MaxBatch = 64
	// maxBatchReplies is how many bytes their replies may have together.
	maxBatchReplies = 4 << 20
	// rememberFor is how long a script is expected to behave as it has.
	rememberFor = 5 * time.Second
)

var errUnfit = errors.New("the script has to run by itself")

// MayMerge reports whether a script or function may share a transaction with others.
func (s *Runner) MayMerge(name string) bool { return !s.unmerged.has(name) }

// MayJoin reports whether a command's script may share one with other commands, where it is never shipped.
func (s *Runner) MayJoin(c *dispatch.Caller, script dispatch.Invocation) bool {
	j, err := s.Prepare(c, script.Command, script.Args)
	return err == nil && s.MayMerge(j.name) && !s.sendingCalls.has(j.name) && !s.unjoined.has(j.name)
}

// NoteSlowJoin records that a command's script has spent the whole time of a join. On a busy machine any script is held up
// now and then, so only the second time counts.
func (s *Runner) NoteSlowJoin(c *dispatch.Caller, script dispatch.Invocation) {
	switch j, err := s.Prepare(c, script.Command, script.Args); {
	case err != nil:
	case s.slowOnce.has(j.name):
		s.unjoined.add(j.name)
	default:
		s.slowOnce.add(j.name)
	}
}

// Name returns the SHA1 of the job's script, or the name of its function.
func (j *Job) Name() string { return j.name }

// Run runs a job, and returns the reply. In a MULTI the job is a part of that transaction.
func (s *Runner) Run(c *dispatch.Caller, j *Job) any {
	j.Err = s.transact(c, []*Job{j})
	return j.Finish(c)
}

// RunBatch runs jobs that follow each other in a client's pipeline as one transaction. If it returns true, the caller
// answers each with Finish. Otherwise nothing has taken effect, and the caller has to Run each.
func (s *Runner) RunBatch(c *dispatch.Caller, jobs []*Job) bool {
	err := s.transact(c, jobs)
	for _, j := range jobs {
		j.Err = err
	}
	return txn.MayHaveCommitted(err)
}

func (s *Runner) transact(c *dispatch.Caller, jobs []*Job) error {
	c.PublishCommand() // CLIENT LIST shows who waits, and who runs a script that takes long
	defer s.register(c, jobs).pause()
	o := optionsFor(c, jobs)
	if !s.MayMerge(jobs[0].name) {
		o.MergeBytes = 0
	}
	if len(jobs) == 1 {
		o.Busy = BusyPolicy(c, jobs[0].function != nil)
	}
	if c.Keys.Txn() == nil {
		if err := c.Keys.UseDB(c.Context, c.Session.DB); err != nil { // also for a leader that runs them
			return err
		}
		if err := s.delegate(c, jobs, &o); txn.MayHaveCommitted(err) {
			return err
		}
		o.Ship, o.Fetch = s.placeJobs(c, jobs)
		o.SendsCalls = o.Ship == nil && s.sendingCalls.has(jobs[0].name)
	}
	defer c.Batch.Reset()
	return c.Pipeline().Transact(c.Context, o, func(t *txn.Txn) error {
		c.Batch.Reset()
		return s.runJobs(c, t, jobs)
	})
}

// optionsFor returns the options of the transaction of some jobs. It is strict only if each of them is.
func optionsFor(c *dispatch.Caller, jobs []*Job) txn.Options {
	o := txn.Options{Workspace: true, Slots: make([]uint16, 0, len(jobs[0].slots)*len(jobs))}
	o.Strict = true
	for _, j := range jobs {
		o.Strict = o.Strict && slices.ContainsFunc(j.keys, c.Keys.Env.Strict.Has)
		o.Slots, o.MergeBytes = append(o.Slots, j.slots...), o.MergeBytes+sizeOf(j.Args[2:])
	}
	if len(jobs) > 1 {
		o.Merged = len(jobs)
	}
	return o
}

// runJobs is one attempt at a client's jobs.
func (s *Runner) runJobs(c *dispatch.Caller, t *txn.Txn, jobs []*Job) error {
	if err := declareWrites(c, jobs); err != nil {
		return err
	}
	run, replies := &scriptRun{s: s, c: c, t: t}, 0
	if t.IsMerged() {
		run.mergedUntil = time.Now().Add(txn.MergePatience)
	}
	for i, j := range jobs {
		if i > 0 {
			t.Next()
		}
		if err := run.runOrCollect(j); err != nil {
			return err
		}
		if err := s.checkShippedScans(c, t, j, i); err != nil {
			return err
		}
		if replies += len(j.reply.Bytes()); replies > maxBatchReplies && len(jobs) > 1 {
			return errUnfit
		}
	}
	return nil
}

// declareWrites has a second site confirm the keys of jobs, unless they only read.
func declareWrites(c *dispatch.Caller, jobs []*Job) error {
	if !c.Session.TwoSites || !slices.ContainsFunc(jobs, func(j *Job) bool { return !j.readOnly }) {
		return nil
	}
	var keys [][]byte
	for _, j := range jobs {
		keys = append(keys, j.keys...)
	}
	return c.Pipeline().DeclareWrites(c.Context, c.Session.DB, keys)
}

// BusyPolicy returns when other writers stop waiting for the locks of a long script or function.
func BusyPolicy(c *dispatch.Caller, function bool) (busy txn.BusyPolicy) {
	if busy.After = c.Server.Settings().BusyThreshold; busy.After > 0 { // 0 turns it off, as in Redis
		if busy.Reply = errBusyScript; function {
			busy.Reply = errBusyFunction
		}
	}
	return busy
}

// mayCallMerged reports whether a script may call a command while it is merged with others. They must not run again
// for what it does outside of the transaction. And only a pop may succeed without a second site.
func (r *scriptRun) mayCallMerged(row *dispatch.Command) bool {
	if row.OnKeys == nil {
		return !row.Writes
	}
	return !row.OnKeys.Pops || !r.c.Session.TwoSites
}

// recentScripts is a set of scripts that forgets them.
type recentScripts struct {
	mu      sync.Mutex
	added   map[string]time.Time // by SHA1 or the name of a function
	sweptAt time.Time
}

// add remembers a script for rememberFor.
func (s *recentScripts) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.sweptAt) > rememberFor {
		maps.DeleteFunc(s.added, func(_ string, at time.Time) bool { return now.Sub(at) > rememberFor })
		s.sweptAt = now
	}
	if s.added == nil {
		s.added = map[string]time.Time{}
	}
	s.added[name] = now
}

func (s *recentScripts) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.added[name]
	return ok && time.Since(at) <= rememberFor
}
