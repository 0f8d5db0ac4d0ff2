package commitpoint

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file is the model's nodes, network and faults. world_write_test.go and world_settle_test.go do what package quorum does.

const modelW = 2

type world struct {
	*rand.Rand
	flaw flaw
	met  map[string]int

	nodes  []*node
	tasks  []task
	copies []*modelCopy
	jobs   int
	now    int64 // Unix ms
	faults int   // how many of 100 steps are one

	steps []step
	err   error
}

type node struct {
	name   string
	starts uint64
	*process
}

// process is all that a node loses when it restarts.
type process struct {
	node    *node
	id      Process
	leader  *Leader
	member  *Member
	revoked map[string]leadership.Epoch // with its own epochs

	held      []*run           // in the order in which they have run
	dropped   leadership.Epoch // as in package leadership
	spreading []Copy
	records   map[wire.TxnID]*modelCopy
}

func (p *process) String() string          { return fmt.Sprint(p.node.name, p.node.starts) }
func (p *process) isRunning() bool         { return p.node.process == p }
func (p *process) epoch() leadership.Epoch { return p.revoked[p.node.name] + 1 }

// task is a message under way, or work that a process has yet to do. Any task may be next.
type task struct {
	isMessage bool
	do        func()
}

// step is a line of a counterexample. Only that is formatted.
type step struct {
	format string
	args   []any
}

func newWorld(random *rand.Rand, flaw flaw, met map[string]int) *world {
	w := &world{Rand: random, flaw: flaw, met: met, now: 1_000_000, faults: 1 + random.IntN(20)}
	for _, name := range []string{"A", "B", "C", "D"}[:3+w.IntN(2)] {
		n := &node{name: name}
		w.nodes = append(w.nodes, n)
		w.start(n)
	}
	return w
}

func (w *world) start(n *node) {
	id := ProcessOf(n.name, n.starts+1)
	if n.starts++; w.flaw == namesNodes {
		id = ProcessOf(n.name, 1)
	}
	n.process = &process{
		node: n, id: id, leader: NewLeader(ProcessOf(n.name, n.starts)), member: NewMember(id),
		revoked: map[string]leadership.Epoch{}, records: map[wire.TxnID]*modelCopy{},
	}
}

func (w *world) say(format string, args ...any) { w.steps = append(w.steps, step{format, args}) }

func (w *world) describeSteps() string {
	var text strings.Builder
	for _, s := range w.steps {
		fmt.Fprintf(&text, s.format+"\n", s.args...)
	}
	return text.String()
}

func (w *world) oneIn(n int) bool { return w.IntN(n) == 0 }
func (w *world) anyNode() *node   { return w.nodes[w.IntN(len(w.nodes))] }

// anyLeader prefers one node, so that its writes follow each other.
func (w *world) anyLeader() *node {
	if w.oneIn(4) {
		return w.anyNode()
	}
	return w.nodes[0]
}

func (w *world) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n })
}

// send reaches whichever process runs the node by then, as a relay would.
func (w *world) send(to *node, do func(*process)) {
	w.tasks = append(w.tasks, task{true, func() { do(to.process) }})
}

// answer reaches only the process that has asked.
func (w *world) answer(to *process, do func()) {
	w.tasks = append(w.tasks, task{true, to.whileRunning(do)})
}

func (w *world) later(p *process, do func()) {
	w.tasks = append(w.tasks, task{false, p.whileRunning(do)})
}

func (p *process) whileRunning(do func()) func() {
	return func() {
		if p.isRunning() {
			do()
		}
	}
}

func (w *world) step() {
	switch w.now++; {
	case w.IntN(100) < w.faults:
		w.fail()
	case len(w.tasks) == 0 || w.oneIn(15):
		w.jobs++
		w.forward(&job{id: w.jobs, origin: w.anyNode().process})
	case w.oneIn(15):
		w.askProgress(w.anyNode().process, w.anyLeader())
	default:
		at := w.IntN(len(w.tasks))
		t := w.tasks[at]
		w.tasks = slices.Delete(w.tasks, at, at+1)
		t.do()
	}
}

func (w *world) fail() {
	n, leader := w.anyNode(), w.anyLeader()
	switch kind := w.IntN(12); {
	case kind < 5:
		if at := w.IntN(len(w.tasks) + 1); at < len(w.tasks) && w.tasks[at].isMessage {
			w.tasks = slices.Delete(w.tasks, at, at+1)
		}
	case kind < 8:
		w.revoke(n.process, leader.name, leader.epoch())
	case kind < 10:
		w.say("%s restarts", n.name)
		w.met["restart"]++
		w.start(n)
	case kind < 11:
		if _, ok := n.member.Oldest()[leader.name]; ok {
			w.say("%s loses %s", n.name, leader.name)
			n.member.Lose(leader.name)
			w.tendTails(n.process)
		}
	default:
		w.say("%v passes, and %s frees old receipts", receiptLife, n.name)
		w.now += receiptLife.Milliseconds()
		n.member.ExpireReceipts(hlc.TimestampAt(w.now))
	}
}

func (w *world) revoke(p *process, node string, epoch leadership.Epoch) {
	if epoch <= p.revoked[node] {
		return
	}
	w.say("%s revokes epoch %d of %s", p.node.name, epoch, node)
	if p.revoked[node] = epoch; node == p.node.name {
		for _, write := range p.leader.Revoke(epoch) {
			w.decided(write.Caller.(*run))
		}
	}
	w.later(p, func() { w.tendTails(p) })
}

func (w *world) askProgress(p *process, leader *node) {
	w.send(leader, func(l *process) {
		progress := l.leader.Progress()
		w.answer(p, func() {
			w.say("%s hears from %s: done %d, missed %d", p.node.name, leader.name, progress.Done, progress.Missed)
			p.member.Advance(leader.name, progress)
			w.tendTails(p)
		})
	})
}

// tendTails begins to spread what is due, and deletes the obsolete records.
func (w *world) tendTails(p *process) {
	p.member.Revoke(func(leader string) leadership.Epoch { return p.revoked[leader] })
	if copies := p.member.TakeToSpread(); len(copies) > 0 {
		p.spreading = append(p.spreading, copies...)
		w.later(p, func() { w.finishSpread(p) })
	}
	for _, id := range p.member.TakeObsolete() {
		w.met["retired record"]++
		w.require(p.records[id].hasQuorum(), errRecord, p.records[id])
	}
}

func (w *world) finishSpread(p *process) {
	for _, kept := range p.spreading {
		c, hasQuorum := w.copyOf(kept), w.IntN(100) >= w.faults
		if w.say("%s spreads %v, at a quorum: %t", p.node.name, c, hasQuorum); hasQuorum {
			w.met["spread"]++
			for _, at := range w.Perm(len(w.nodes))[:modelW] {
				c.disks[w.nodes[at]] = true
			}
		} else { // this leaves the copy to repair
			c.keepers = slices.DeleteFunc(c.keepers, func(other *process) bool { return other == p })
		}
		p.member.Spread(kept, hasQuorum)
	}
	p.spreading = nil
}

// kept returns the copies that a process has yet to retire, or to spread.
func (p *process) kept() []Copy {
	all := slices.Concat(p.spreading, p.member.toSpread)
	for t := range maps.Values(p.member.tails) {
		all = append(all, t.copies...)
	}
	return all
}

func (p *process) keeps(c *modelCopy) bool {
	return slices.ContainsFunc(p.kept(), func(kept Copy) bool { return indexOf(kept) == c.index })
}
