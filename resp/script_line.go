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
func (b *batch) gather(r *row, args [][]byte) {
	j, err := b.jobOf(r, args)
	if err != nil {
		b.runJobs()
		b.steps = append(b.steps, step{row: r, args: args, err: err})
		return
	}
	if !b.s.scripts.lines.mayShare(j.name) {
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
		b.ss.last.Store(b.last) // CLIENT LIST shows who waits
	}
	lines := &b.s.scripts.lines
	all, l := lines.enter(b.lineOf(own.jobs), own)
	if len(all) == 1 && len(own.jobs) == 1 {
		defer lines.leave(l)
	} else if len(all) > 0 {
		b.runParties(all)
		lines.leave(l)
	}
	for _, j := range own.jobs {
		if own.done {
			b.steps = append(b.steps, step{row: j.row, args: j.args, err: j.err, later: j.answer})
		} else {
			b.runAlone(j)
		}
	}
	b.flush()
}

func (b *batch) runAlone(j *job) {
	b.runNow(j.row, j.args, func(b *batch, _ [][]byte) any { return b.runScript(j) })
}

// runParties has the jobs of several clients share a transaction. The first one is the batch's own.
func (b *batch) runParties(all []*party) {
	var jobs []*job
	for _, p := range all {
		jobs = append(jobs, p.jobs...)
	}
	done := b.share(jobs)
	for i, p := range all {
		if p.done = done; i > 0 {
			p.called <- nil
		}
	}
}

// lineOf returns the line in which jobs wait; the zero one if they do not all begin with the same slot.
func (b *batch) lineOf(jobs []*job) lineKey {
	if slices.ContainsFunc(jobs, func(j *job) bool { return len(j.slots) == 0 || j.slots[0] != jobs[0].slots[0] }) {
		return lineKey{}
	}
	return lineKey{some: true, slot: jobs[0].slots[0], db: b.ss.db, view: b.ss.view, r: b.ss.r, w: b.ss.w}
}

// lineKey is what clients have in common whose scripts may share a transaction.
type lineKey struct {
	some bool
	slot uint16
	db   uint8
	view View
	r, w int
}

// party is the jobs of one client.
type party struct {
	jobs []*job
	done bool // they have their outcomes; else each has to run by itself
	// called gets the parties whose jobs it is to run, its own first; or nil, when another one has done that.
	called chan []*party
}

// scriptLine is the clients that wait while another one runs scripts on their slot.
type scriptLine struct {
	key     lineKey
	since   time.Time // when that one began
	waiting []*party
}

// scriptLines are all of them.
type scriptLines struct {
	mu    sync.Mutex
	of    map[lineKey]*scriptLine
	apart map[string]bool // the names of scripts that run by themselves
	until time.Time       // when these are forgotten
}

// enter waits until a party has to run its jobs, and returns it with those that have waited with it, and the line that it
// has to leave then. It returns none if another one has tried to run them. Nobody waits for a script that takes long.
func (s *scriptLines) enter(key lineKey, p *party) (all []*party, leave *scriptLine) {
	if !key.some {
		return []*party{p}, nil
	}
	s.mu.Lock()
	l := s.of[key]
	if l == nil {
		l = &scriptLine{key: key, since: time.Now()}
		s.of[key] = l
		s.mu.Unlock()
		return []*party{p}, l
	}
	p.called = make(chan []*party, 1)
	l.waiting = append(l.waiting, p)
	timer := time.NewTimer(shareFor - time.Since(l.since))
	defer timer.Stop()
	s.mu.Unlock()
	select {
	case all = <-p.called:
	case <-timer.C:
		if s.giveUp(l, p) {
			return []*party{p}, nil
		}
		all = <-p.called
	}
	return all, l
}

// giveUp takes a party out of its line, unless it has been called.
func (s *scriptLines) giveUp(l *scriptLine, p *party) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.Index(l.waiting, p)
	if at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	return at >= 0
}

// leave calls those who are next in a line.
func (s *scriptLines) leave(l *scriptLine) {
	if l == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.waiting) == 0 {
		delete(s.of, l.key)
		return
	}
	n := 0
	for jobs := 0; n < len(l.waiting); n++ {
		if jobs += len(l.waiting[n].jobs); jobs > maxShared {
			break
		}
	}
	next := l.waiting[:n:n]
	l.waiting, l.since = l.waiting[n:], time.Now()
	next[0].called <- next
}

// keepApart has a script run by itself for a while.
func (s *scriptLines) keepApart(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apart == nil {
		s.apart, s.until = map[string]bool{}, time.Now().Add(apartFor)
	}
	s.apart[name] = true
}

func (s *scriptLines) mayShare(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apart != nil && time.Now().After(s.until) {
		s.apart = nil
	}
	return !s.apart[name]
}
