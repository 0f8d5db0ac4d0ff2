package script

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
)

// This file finds the scripts that share a transaction (script_share.go): those that follow each other in a pipeline, and
// those of this node's clients that would wait for the same slot anyway.

// apartFor is how long a script runs by itself once it has turned out not to be plain.
const apartFor = 5 * time.Second

// MaxBatch is how many jobs RunBatch takes.
const MaxBatch = maxShared

// MayShare reports whether a script or function may share a transaction with others.
func (s *Runner) MayShare(name string) bool { return s.loners.mayShare(name) }

// Name returns the SHA1 of the job's script, or the name of its function.
func (j *Job) Name() string { return j.name }

// RunBatch runs jobs that follow each other in a client's pipeline in one transaction, perhaps with
// jobs of other clients. It returns the jobs that the caller has to answer with Finish. If they cannot
// share a transaction, it calls alone for each, which has to Run and answer the job, and returns none.
func (s *Runner) RunBatch(c *dispatch.Caller, jobs []*Job, alone func(*Job)) []*Job {
	c.PublishCommand() // CLIENT LIST shows who waits
	own := &party{jobs: jobs}
	run := func(all []*party) { // the first party is own
		var jobs []*Job
		for _, p := range all {
			jobs = append(jobs, p.jobs...)
		}
		if len(jobs) == 1 {
			alone(jobs[0])
			own.jobs = nil
			return
		}
		done := s.share(c, jobs)
		for _, p := range all {
			p.done = done
		}
	}
	if key, ok := lineOf(c, jobs); ok {
		s.lines.Do(key, own, len(jobs), run)
	} else {
		run([]*party{own})
	}
	if own.done {
		return own.jobs
	}
	for _, j := range own.jobs {
		alone(j)
	}
	return nil
}

// lineOf returns the line in which jobs wait, if they all begin with the same slot.
func lineOf(c *dispatch.Caller, jobs []*Job) (key lineKey, ok bool) {
	if slices.ContainsFunc(jobs, func(j *Job) bool { return len(j.slots) == 0 || j.slots[0] != jobs[0].slots[0] }) {
		return key, false
	}
	return lineKey{slot: jobs[0].slots[0], db: c.Session.DB, view: c.Session.View, r: c.Session.R, w: c.Session.W}, true
}

// lineKey is what clients have in common whose scripts may share a transaction.
type lineKey struct {
	slot uint16
	db   uint8
	view topology.View
	r, w int
}

// party is the jobs of one client that are not answered yet.
type party struct {
	jobs []*Job
	done bool // they have their outcomes; else each has to run by itself
}

// loners are the scripts that run by themselves.
type loners struct {
	mu    sync.Mutex
	apart map[string]bool // by their names
	until time.Time       // when these are forgotten
}

// keepApart has a script run by itself for a while.
func (s *loners) keepApart(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apart == nil {
		s.apart, s.until = map[string]bool{}, time.Now().Add(apartFor)
	}
	s.apart[name] = true
}

func (s *loners) mayShare(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apart != nil && time.Now().After(s.until) {
		s.apart = nil
	}
	return !s.apart[name]
}
