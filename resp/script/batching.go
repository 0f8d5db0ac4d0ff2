package script

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
)

// Request batching for scripts: which scripts share a transaction (share.go). They are the
// scripts that follow each other in a pipeline, and those of this node's clients that would
// wait for the same slot lock anyway.

// rememberFor is how long a script is expected to conflict again, or to be unable to share a transaction.
const rememberFor = 5 * time.Second

// MaxBatch is how many jobs RunBatch takes.
const MaxBatch = maxShared

// MayShare reports whether a script or function may share a transaction with others.
func (s *Runner) MayShare(name string) bool { return !s.excluded.has(name) }

// Name returns the SHA1 of the job's script, or the name of its function.
func (j *Job) Name() string { return j.name }

// RunBatch runs jobs that follow each other in a client's pipeline in one transaction, perhaps with
// jobs of other clients. It returns the jobs that the caller has to answer with Finish. If they cannot
// share a transaction, it calls alone for each, which has to Run and answer the job, and returns none.
func (s *Runner) RunBatch(c *dispatch.Caller, jobs []*Job, alone func(*Job)) []*Job {
	c.PublishCommand() // CLIENT LIST shows who waits
	own := &clientJobs{jobs: jobs}
	run := func(all []*clientJobs) { // the first is own
		var jobs []*Job
		for _, p := range all {
			jobs = append(jobs, p.jobs...)
		}
		if len(jobs) == 1 {
			alone(jobs[0])
			own.jobs = nil
			return
		}
		done := s.runShared(c, jobs)
		for _, p := range all {
			p.done = done
		}
	}
	if key, ok := batchKeyOf(c, jobs); ok {
		s.batcher.Do(key, own, len(jobs), run)
	} else {
		run([]*clientJobs{own})
	}
	if own.done {
		return own.jobs
	}
	for _, j := range own.jobs {
		alone(j)
	}
	return nil
}

// batchKeyOf returns the key under which jobs are batched with those of other clients. ok is
// false unless the first keys of all jobs are in one slot.
func batchKeyOf(c *dispatch.Caller, jobs []*Job) (key batchKey, ok bool) {
	if slices.ContainsFunc(jobs, func(j *Job) bool { return len(j.slots) == 0 || j.slots[0] != jobs[0].slots[0] }) {
		return key, false
	}
	return batchKey{slot: jobs[0].slots[0], db: c.Session.DB, view: c.Session.View, quorum: c.Session.Quorum}, true
}

// batchKey is what clients must have in common for their scripts to share a transaction.
type batchKey struct {
	slot   uint16
	db     uint8
	view   topology.View
	quorum route.Quorum
}

// clientJobs is the jobs of one client that are not answered yet.
type clientJobs struct {
	jobs []*Job
	done bool // the jobs have their outcomes; else each has to run alone
}

// recentScripts is a set of scripts that forgets them.
type recentScripts struct {
	mu    sync.Mutex
	names map[string]bool // SHA1s and names of functions
	until time.Time       // when all are forgotten
}

// add remembers a script for up to rememberFor.
func (s *recentScripts) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names, s.until = map[string]bool{}, time.Now().Add(rememberFor)
	}
	s.names[name] = true
}

func (s *recentScripts) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names != nil && time.Now().After(s.until) {
		s.names = nil
	}
	return s.names[name]
}
