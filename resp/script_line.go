package resp

import (
	"slices"
	"sync"
	"time"
)

// This file finds the scripts that share a transaction (script_share.go): those that follow each other in a pipeline, and
// those of this node's clients that would wait for the same slot anyway.

// apartFor is how long a script runs by itself once it has turned out not to be plain.
const apartFor = 5 * time.Second

// gather keeps a command that runs a script until the next command of another kind, or the end of the batch.
func (b *batch) gather(r *commandSpec, args [][]byte) {
	j, err := b.jobOf(r, args)
	if err != nil {
		b.runJobs()
		b.steps = append(b.steps, step{row: r, args: args, err: err})
		return
	}
	if !b.s.scripts.loners.mayShare(j.name) {
		b.runAlone(j)
		return
	}
	if len(b.steps) > 0 || len(b.jobs) >= min(maxShared, b.ss.batchLimit()) {
		b.flush()
	}
	b.jobs = append(b.jobs, j)
}

// runJobs carries out and answers what gather has kept. Nothing else is planned meanwhile.
func (b *batch) runJobs() {
	if len(b.jobs) == 0 {
		return
	}
	own := &party{jobs: b.jobs}
	b.jobs = nil
	if b.out != nil {
		b.ss.LastCommand.Store(b.Command) // CLIENT LIST shows who waits
	}
	if key, ok := b.lineOf(own.jobs); ok {
		b.s.scripts.lines.Do(key, own, len(own.jobs), b.runParties)
	} else {
		b.runParties([]*party{own})
	}
	for _, j := range own.jobs {
		if own.done {
			b.steps = append(b.steps, step{row: j.Command, args: j.args, err: j.Err, later: j.answer})
		} else {
			b.runAlone(j)
		}
	}
	b.flush()
}

func (b *batch) runAlone(j *job) {
	b.runNow(j.Command, j.args, func(b *batch, _ [][]byte) any { return b.runScript(j) })
}

// runParties has the jobs of several clients share a transaction. The first one is the batch's own.
func (b *batch) runParties(all []*party) {
	var jobs []*job
	for _, p := range all {
		jobs = append(jobs, p.jobs...)
	}
	if len(jobs) == 1 {
		b.runAlone(jobs[0])
		all[0].jobs = nil
		return
	}
	done := b.share(jobs)
	for _, p := range all {
		p.done = done
	}
}

// lineOf returns the line in which jobs wait, if they all begin with the same slot.
func (b *batch) lineOf(jobs []*job) (key lineKey, ok bool) {
	if slices.ContainsFunc(jobs, func(j *job) bool { return len(j.slots) == 0 || j.slots[0] != jobs[0].slots[0] }) {
		return key, false
	}
	return lineKey{slot: jobs[0].slots[0], db: b.ss.DB, view: b.ss.View, r: b.ss.R, w: b.ss.W}, true
}

// lineKey is what clients have in common whose scripts may share a transaction.
type lineKey struct {
	slot uint16
	db   uint8
	view View
	r, w int
}

// party is the jobs of one client that are not answered yet.
type party struct {
	jobs []*job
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
