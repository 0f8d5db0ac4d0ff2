package fencing

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// This file runs the fencing protocol on a model. Data directories are copied and rolled back,
// processes start on them in any order, the network is partitioned, and members lose their
// state.

// modelDir is a data directory.
type modelDir struct {
	member int    // the member that it belongs to
	actor  uint64 // 0: it was never used
	past   History
	inc    int // of the actor
	high   int // the counter that was minted last under inc
	clean  bool
	book   Registry
	ring   []uint64    // the actor of each member, as far as it has heard
	used   bool        // by a process
	addr   int         // of the last process
	holds  map[dot]int // the writes that it holds; each write has a unique number
}

func (d *modelDir) copy() *modelDir {
	c := *d
	c.past, c.book, c.used, c.holds = slices.Clone(d.past), maps.Clone(d.book), false, maps.Clone(d.holds)
	c.clean = d.clean && !d.used
	c.ring = slices.Clone(d.ring)
	return &c
}

// learnRing merges another directory's history of the ring. A member's later actor has the higher number.
func (d *modelDir) learnRing(from *modelDir) {
	for member, actor := range from.ring {
		d.ring[member] = max(d.ring[member], actor)
	}
}

// modelProcess is a running node.
type modelProcess struct {
	dir      *modelDir
	addr     int
	settled  bool            // it may mint dots under its current incarnation
	moved    bool            // since the directory's last start
	wrote    bool            // it has been written to
	confirms map[uint64]bool // actors of members that have met this start after an earlier one
	insists  bool            // it continues although its directory is a stale copy
	other    Start           // the last reported rival: another process that acts as the same member
}

func (p *modelProcess) start() Start { return p.dir.past.Current() }

type dot struct {
	actor     uint64
	inc, high int
}

type model struct {
	t       rapid.TB
	members []uint64 // the actor of each member, by the latest ring
	dirs    []*modelDir
	running []*modelProcess
	cut     map[[2]int]bool // between addresses
	fresh   int             // the source of a node's random numbers
	honest  bool
}

func (m *model) next() int { m.fresh++; return m.fresh }

func (m *model) connected(a, b int) bool { return !m.cut[[2]int{min(a, b), max(a, b)}] }

// seen returns the processes that act as other members, and that can be reached from an address.
func (m *model) seen(member, from int) []*modelProcess {
	var out []*modelProcess
	for _, q := range m.running {
		if q.dir.member != member && m.connected(from, q.addr) {
			out = append(out, q)
		}
	}
	return out
}

// runs says whether q can see a process run.
func (m *model) runs(q *modelProcess) func(Holder) bool {
	return func(h Holder) bool {
		return slices.ContainsFunc(m.running, func(p *modelProcess) bool {
			return p.start() == h.Start && m.connected(q.addr, p.addr)
		})
	}
}

// claim sends q a claim with a start of d. An acceptance is recorded if q has seen the
// directory before.
func (m *model) claim(d *modelDir, q *modelProcess, c Claim) (Verdict, Answer) {
	for {
		var a Answer
		a, q.dir.book = q.dir.book.AnswerClaim(d.actor, c, m.runs(q))
		v := d.past.Judge(a)
		if v != Retry {
			return v, a
		}
		if c.After == a.LastSeen {
			m.t.Fatalf("asked twice after %d", a.LastSeen)
		}
		c.After = a.LastSeen
	}
}

// begin starts a process on a directory, unless another one holds its place.
func (m *model) begin(d *modelDir, addr int) {
	if d.used || slices.ContainsFunc(m.running, func(p *modelProcess) bool { return p.addr == addr }) {
		return
	}
	if d.actor == 0 {
		return
	}
	start := Start(m.next())
	older := 0
	for _, q := range m.seen(d.member, addr) {
		d.learnRing(q.dir)
		switch v, _ := m.claim(d, q, Claim{Start: start, After: d.past.Current(), Addr: fmt.Sprint(addr), DryRun: true}); v {
		case Duplicate:
			if m.honest {
				m.t.Fatal("the only process of a member is told that it is the second one")
			}
			return
		case Stale:
			older++
		}
	}
	renew := MustRejoinEmpty(older, len(m.members)-1)
	if renew || d.actor != d.ring[d.member] {
		if m.honest {
			m.t.Fatal("the newest directory is taken for an old copy")
		}
		if slices.ContainsFunc(m.running, func(p *modelProcess) bool { return p.dir.member == d.member }) {
			return // its name is in use: it waits
		}
		*d = modelDir{member: d.member, actor: uint64(m.next()), book: d.book, ring: d.ring, holds: map[dot]int{}}
		m.members[d.member], d.ring[d.member] = d.actor, d.actor
	}
	if !d.clean {
		d.inc, d.high = d.inc+1, 0
	}
	moved := d.addr != addr
	d.clean, d.used, d.addr, d.past = false, true, addr, d.past.With(start)
	m.running = append(m.running, &modelProcess{dir: d, addr: addr, moved: moved, insists: older > 0 && !renew, confirms: map[uint64]bool{}})
}

func (m *model) end(p *modelProcess, clean bool) {
	p.dir.used, p.dir.clean = false, clean
	m.running = slices.DeleteFunc(m.running, func(o *modelProcess) bool { return o == p })
}

func (m *model) isRunning(p *modelProcess) bool { return slices.Contains(m.running, p) }

// contact connects p to q.
func (m *model) contact(p, q *modelProcess) {
	if p.dir.member == q.dir.member || !m.connected(p.addr, q.addr) {
		return
	}
	p.dir.learnRing(q.dir)
	q.dir.learnRing(p.dir)
	for _, x := range []*modelProcess{p, q} {
		if x.dir.actor != x.dir.ring[x.dir.member] { // the history says so
			m.end(x, true)
			return
		}
	}
	claim := Claim{Start: p.start(), After: p.dir.past.Previous(), Addr: fmt.Sprint(p.addr)}
	v, a := m.claim(p.dir, q, claim)
	switch {
	case v == Duplicate:
		p.other = a.LastSeen
	case v == Stale && !p.wrote && !p.insists:
		m.end(p, true)
		m.begin(p.dir, p.addr)
	case v == Stale:
		claim.Force = true
		v, _ = m.claim(p.dir, q, claim)
		if v == Stale {
			m.t.Fatal("an old copy that insists is refused as one")
		}
	case v == Accepted && a.Before != 0:
		p.confirms[q.dir.actor] = true
	}
	if q.dir.book[p.dir.actor].Start == p.start() && p.dir.book[q.dir.actor].Start == q.start() {
		m.exchange(p, q)
	}
	if m.honest && v != Accepted {
		m.t.Fatalf("the only process of a member is refused: %v", v)
	}
}

// yield ends the processes that were told of a rival for their member. They wait a while first,
// because the rival may just have ended.
func (m *model) yield() {
	for _, p := range slices.Clone(m.running) {
		other := p.other
		p.other = 0
		if other == 0 || !slices.ContainsFunc(m.running, func(o *modelProcess) bool { return o.start() == other }) {
			continue
		}
		if MustYield(p.start(), other, m.acceptedBy(p)) {
			m.end(p, true)
		}
	}
}

// exchange runs anti-entropy between p and q.
func (m *model) exchange(p, q *modelProcess) {
	for d, write := range p.dir.holds {
		if other, ok := q.dir.holds[d]; ok && other != write {
			m.t.Fatalf("two writes are called %v, and one of them is lost", d)
		}
	}
	p.wrote, q.wrote = p.wrote || len(q.dir.holds) > len(p.dir.holds), q.wrote || len(p.dir.holds) > len(q.dir.holds)
	maps.Copy(p.dir.holds, q.dir.holds)
	maps.Copy(q.dir.holds, p.dir.holds)
}

// connectAll connects all processes to each other.
func (m *model) connectAll() {
	for _, p := range slices.Clone(m.running) {
		for _, q := range slices.Clone(m.running) {
			if m.isRunning(p) && m.isRunning(q) {
				m.contact(p, q)
			}
		}
	}
	m.yield()
}

// acceptedBy returns how many members accept a process now.
func (m *model) acceptedBy(p *modelProcess) int {
	n := 0
	for _, q := range m.seen(p.dir.member, p.addr) {
		if q.dir.book[p.dir.actor].Start == p.start() {
			n++
		}
	}
	return n
}

// mint mints a dot. Unless all other members have confirmed the start, another process may have
// continued from the same state of the directory, so the incarnation has to be new.
func (m *model) mint(p *modelProcess) {
	confirmed := !p.moved
	for member, actor := range p.dir.ring {
		confirmed = confirmed && (member == p.dir.member || p.confirms[actor])
	}
	if !p.settled && !confirmed {
		p.dir.inc, p.dir.high = m.next()+1000, 0
	}
	p.settled, p.wrote = true, true
	p.dir.high++
	p.dir.holds[dot{p.dir.actor, p.dir.inc, p.dir.high}] = m.next()
}

const (
	addrs   = 5 // the number of addresses
	maxDirs = 8
)

func draw(t *rapid.T, what string, from int) int { return rapid.IntRange(0, from-1).Draw(t, what) }

// step takes one random step.
func (m *model) step(t *rapid.T) {
	process := func(what string) *modelProcess {
		if len(m.running) == 0 {
			return nil
		}
		return m.running[draw(t, what, len(m.running))]
	}
	dir := m.dirs[draw(t, "dir", len(m.dirs))]
	kinds := 12
	if m.honest {
		kinds = 9
	}
	switch draw(t, "step", kinds) {
	case 0, 1:
		m.begin(dir, draw(t, "addr", addrs))
	case 2:
		if p, q := process("p"), process("q"); p != nil {
			m.contact(p, q)
		}
	case 3, 4:
		m.connectAll()
	case 5, 6:
		if p := process("p"); p != nil {
			m.mint(p)
		}
	case 7:
		if p := process("p"); p != nil {
			m.end(p, draw(t, "clean", 4) > 0)
		}
	case 8:
		a, b := draw(t, "a", addrs), draw(t, "b", addrs)
		m.cut[[2]int{min(a, b), max(a, b)}] = draw(t, "cut", 2) == 0
	case 9: // a copy, which also models a backup for a later rollback
		if len(m.dirs) < maxDirs {
			m.dirs = append(m.dirs, dir.copy())
		}
	case 10: // copies of all disks
		for _, d := range slices.Clone(m.dirs) {
			if len(m.dirs) < maxDirs {
				m.dirs = append(m.dirs, d.copy())
			}
		}
	case 11: // it forgets for good, as if its disk was lost
		dir.book = nil
	}
}

func newModel(t rapid.TB, members int, honest bool) *model {
	m := &model{t: t, cut: map[[2]int]bool{}, honest: honest}
	for i := range members {
		d := &modelDir{member: i, actor: uint64(m.next()), clean: true, book: Registry{}, holds: map[dot]int{}}
		m.dirs, m.members = append(m.dirs, d), append(m.members, d.actor)
	}
	for _, d := range m.dirs {
		d.ring = slices.Clone(m.members)
	}
	return m
}

// No two writes that can meet get the same dot. Once the network heals, exactly one process is
// left of each member that had any.
func TestOneProcessPerMember(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t, 2+draw(t, "members", 2), false)
		for range draw(t, "steps", 120) {
			m.step(t)
		}
		mustStay := map[int]bool{}
		for _, p := range m.running {
			// A superseded process has to stop once it hears of its successor.
			mustStay[p.dir.member] = mustStay[p.dir.member] || p.dir.actor == m.members[p.dir.member]
		}
		clear(m.cut)
		for range 8 {
			m.connectAll()
		}
		left := map[int]int{}
		for _, p := range m.running {
			left[p.dir.member]++
		}
		for member, stays := range mustStay {
			if n := left[member]; n > 1 && len(left) > 1 || n == 0 && stays {
				t.Fatalf("%d processes are left of member %d", n, member)
			}
		}
	})
}

// If no directory is copied, no node is ever fenced off, whatever fails and wherever nodes
// move.
func TestRestartsAndMovesAreAccepted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t, 2+draw(t, "members", 2), true)
		for range draw(t, "steps", 120) {
			m.step(t)
		}
	})
}

// life starts nodes, one at each address from first on, has each write, and stops them cleanly.
func (m *model) life(first int, dirs ...*modelDir) {
	for i, d := range dirs {
		m.begin(d, first+i)
	}
	m.connectAll()
	for _, p := range m.running {
		m.mint(p)
	}
	m.connectAll()
	for _, p := range slices.Clone(m.running) {
		m.end(p, true)
	}
}

// Common uses of copied directories, step by step. The model fails if a write is lost.
func TestCopies(t *testing.T) {
	for name, run := range map[string]func(m *model, d []*modelDir){
		"one directory is set back": func(m *model, d []*modelDir) {
			old, was := d[0].copy(), d[0].actor
			m.life(0, d...)
			m.life(0, old, d[1], d[2])
			if m.members[0] == was || m.members[1] != d[1].actor {
				m.t.Fatal("the old directory goes on as if nothing had happened, or another one does not")
			}
		},
		"it is set back, and the others have lost their disks": func(m *model, d []*modelDir) {
			old := d[0].copy()
			m.life(0, d...)
			d[1].book, d[2].book = nil, nil
			m.life(0, old, d[1], d[2])
		},
		"it starts first and alone": func(m *model, d []*modelDir) {
			old, was := d[0].copy(), d[0].actor
			m.life(0, d...)
			m.begin(old, 0)
			m.life(1, d[1], d[2])
			if m.members[0] == was {
				m.t.Fatal("the old directory goes on as if nothing had happened")
			}
		},
		"copies of all live elsewhere, and one of them is written to before it meets the originals": func(m *model, d []*modelDir) {
			a, b, c := d[0].copy(), d[1].copy(), d[2].copy()
			m.life(0, d...)
			m.life(2, a, b, c)
			m.begin(c, 2)
			m.mint(m.running[0])
			m.life(0, d[0], d[1])
		},
		"the copies start while the originals run": func(m *model, d []*modelDir) {
			a, b := d[0].copy(), d[1].copy()
			for i := range d {
				m.begin(d[i], i)
			}
			m.connectAll()
			had := len(a.past)
			m.begin(a, 3)
			m.begin(b, 4)
			m.begin(d[2].copy(), 3) // as a snapshot of a running machine
			if len(m.running) != 3 || len(a.past) != had {
				m.t.Fatal("copies run, or have changed")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, 3, false)
			m.life(0, m.dirs...)
			m.life(0, m.dirs...) // now they have met each other before
			run(m, m.dirs)
		})
	}
}
