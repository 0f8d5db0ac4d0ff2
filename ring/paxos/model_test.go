package paxos

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// The model is a cluster whose messages are lost, repeated and reordered, and whose nodes crash,
// lose their state, join, leave and are removed. Each node sees the membership with a delay of its own,
// and a round keeps the membership with which it began. Only a vote is sure to outlast a crash.
// A change appends its number to the data, so the data tell the order of all changes.

type modelNode struct {
	actor    uint64
	acceptor Acceptor
	rows     Rows
	stored   Acceptor
	view     int // index of model.views
	started  int // its view at its last restart

	proposer *Proposer // nil: idle
	change   byte      // 0: a round that changes nothing
	round    *Round

	handsOver bool // the proposer's success lets the node go
}

// modelView is the membership at one time.
type modelView struct{ members, leaving []uint64 }

type message struct {
	from, to uint64
	view     int    // of the proposer
	round    *Round // nil: a Learn
	kind     Kind
	body     []byte
	isReply  bool
}

type model struct {
	t       *rapid.T
	rand    *rand.Rand
	nodes   map[uint64]*modelNode
	views   []modelView
	mayGo   []uint64 // the leaving members that have nothing more to hand over
	network []message
	cutOff  []uint64 // one side of a partition, which delays all messages to and from the other
	delayed []message

	chosen  map[uint64]Value // by version
	latest  Value
	acked   []byte
	refused []byte // changes that were reported as certainly not applied
	changes byte
}

func newModel(t *rapid.T) *model {
	m := &model{
		t: t, rand: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)),
		nodes: map[uint64]*modelNode{}, chosen: map[uint64]Value{}, views: []modelView{{}},
	}
	for range rapid.IntRange(1, 5).Draw(t, "nodes") {
		m.changeMembers(0, true)
	}
	return m
}

func (m *model) members() []uint64 { return m.views[len(m.views)-1].members }
func (m *model) leaving() []uint64 { return m.views[len(m.views)-1].leaving }

func (m *model) pickNode() *modelNode { return m.nodes[m.members()[m.rand.IntN(len(m.members()))]] }

func (m *model) membership(n *modelNode) Membership {
	seen := m.views[:n.view+1]
	return Membership{Members: m.views[n.view].members, Leaving: m.views[n.view].leaving, Joined: func(actor uint64) bool {
		return slices.ContainsFunc(seen, func(view modelView) bool { return slices.Contains(view.members, actor) })
	}}
}

// changeMembers removes an actor unless it is 0, and adds a new one if asked. Both is a lost disk.
func (m *model) changeMembers(gone uint64, add bool) {
	view := slices.DeleteFunc(slices.Clone(m.members()), func(actor uint64) bool { return actor == gone })
	delete(m.nodes, gone)
	if actor := uint64(len(m.views)); add {
		view = append(view, actor)
		m.nodes[actor] = &modelNode{actor: actor, view: len(m.views), acceptor: Acceptor{Uninformed: actor > 1}}
		m.store(m.nodes[actor])
	}
	m.views = append(m.views, modelView{view, m.leaving()})
}

// partition ends the partition, or cuts some members off from n.
func (m *model) partition(n *modelNode) {
	if m.cutOff != nil {
		m.network, m.delayed, m.cutOff = append(m.network, m.delayed...), nil, nil
		return
	}
	for _, actor := range m.members() {
		if actor != n.actor && m.rand.IntN(4) > 0 {
			m.cutOff = append(m.cutOff, actor)
		}
	}
}

// beginLeave has n leave, or else a whole side of the partition, as a site does. Some member must stay.
func (m *model) beginLeave(n *modelNode) {
	leaving := slices.Concat(m.leaving(), m.cutOff)
	if m.cutOff == nil {
		leaving = append(leaving, n.actor)
	}
	if slices.ContainsFunc(m.members(), func(actor uint64) bool { return !slices.Contains(leaving, actor) }) {
		m.views = append(m.views, modelView{m.members(), leaving})
	}
}

// handOver takes the next step of a leaving member. It has compared its membership with that of the others.
func (m *model) handOver(n *modelNode) {
	n.view = len(m.views) - 1
	if !n.acceptor.NeedsHandover(m.membership(n)) {
		m.mayGo = append(m.mayGo, n.actor)
		return
	}
	for _, actor := range m.members() {
		if other := m.nodes[actor]; !slices.Contains(m.views[other.view].leaving, n.actor) {
			other.view = n.view
			return
		}
	}
	n.handsOver = n.handsOver || n.proposer == nil
	m.beginRound(n, false)
}

// mayLose reports whether the register must survive the loss of a node's state. It must if
// a node that stays knows the latest value, and if no proposal that may be chosen goes with the node.
// So any number of nodes may be lost, one after the other, without a round in between.
func (m *model) mayLose(lost *modelNode) bool {
	knows, holds := false, map[Stamp]bool{}
	for _, n := range m.nodes {
		if n != lost && !slices.Contains(m.leaving(), n.actor) {
			knows = knows || n.stored.Chosen.Stamp() == m.latest.Stamp()
			holds[n.stored.Proposal.Stamp()] = true
		}
	}
	p := lost.acceptor.Proposal
	return knows && (p.Version <= m.latest.Version || holds[p.Stamp()])
}

// store writes a node's acceptor to its disk.
func (m *model) store(n *modelNode) {
	for i, row := range n.acceptor.ChangedRows(&n.stored) {
		if row != nil {
			n.rows[i] = row
		}
	}
	n.stored = n.acceptor
}

// checkChosen checks what a node takes for chosen.
func (m *model) checkChosen(n *modelNode) {
	v := n.acceptor.Chosen
	if known, ok := m.chosen[v.Version]; ok && known.Stamp() != v.Stamp() {
		m.t.Fatalf("version %d is chosen twice: %v and %v", v.Version, known.Data, v.Data)
	}
	if m.chosen[v.Version] = v; v.Version > m.latest.Version {
		if !slices.Equal(v.Data[:min(len(v.Data), len(m.latest.Data))], m.latest.Data) {
			m.t.Fatalf("%v follows %v", v.Data, m.latest.Data)
		}
		m.latest = v
	}
}

func (m *model) restart(n *modelNode) {
	a, err := DecodeAcceptor(n.rows)
	*n = modelNode{actor: n.actor, view: n.view, started: n.view, rows: n.rows, acceptor: a}
	if err == nil {
		n.stored = a
	}
	m.store(n)
}

func (m *model) broadcast(n *modelNode, r *Round, q Request) {
	for _, to := range m.views[n.view].members {
		m.network = append(m.network, message{from: n.actor, to: to, view: n.view, round: r, kind: q.Kind, body: q.Encode()})
	}
}

// beginRound continues a node's change, or begins one.
func (m *model) beginRound(n *modelNode, withChange bool) {
	if n.round = nil; n.proposer == nil {
		if n.proposer, n.change = new(Proposer), 0; withChange && m.changes < 255 {
			m.changes++
			n.change = m.changes
		}
	}
	switch n.proposer.Outcome(n.acceptor.Chosen) {
	case Applied:
		m.acked, n.proposer = append(m.acked, n.change), nil
		if n.handsOver {
			m.mayGo = append(m.mayGo, n.actor)
		}
	case Unknown:
		n.proposer = nil
	default:
		n.round = n.proposer.Begin(&n.acceptor, m.membership(n), m.rand.Uint64())
		q := n.round.Request()
		q.Chosen = n.round.Base()
		m.broadcast(n, n.round, q)
	}
}

func (m *model) giveUp(n *modelNode) {
	if n.proposer != nil && n.proposer.Outcome(n.acceptor.Chosen) == NotApplied {
		m.refused = append(m.refused, n.change)
	}
	n.proposer, n.round = nil, nil
}

func (m *model) deliver(msg message) {
	n := m.nodes[msg.to]
	if n == nil || m.nodes[msg.from] == nil { // the connections of a node that is gone have ended
		return
	}
	if msg.kind == Prepare && msg.view < n.started { // a proposer gets a node's history before it can ask that node again
		return
	}
	defer m.checkChosen(n)
	if m.rand.IntN(2) == 0 {
		defer m.store(n)
	}
	n.view = max(n.view, int(msg.from)) // a node connects only to members that it knows, and an actor is the view of its join
	if !msg.isReply {
		q, err := DecodeRequest(msg.body)
		if err != nil {
			m.t.Fatal(err)
		}
		reply := n.acceptor.Answer(n.actor, q)
		if reply.Granted {
			m.store(n)
		}
		msg.from, msg.to, msg.isReply, msg.body = msg.to, msg.from, true, reply.Encode()
		m.network = append(m.network, msg)
		return
	}
	reply, err := DecodeReply(msg.body)
	if err != nil {
		m.t.Fatal(err)
	}
	n.acceptor.LearnFrom(reply)
	if r := n.round; r != nil && r == msg.round && r.Request().Kind == msg.kind {
		if r.Add(reply); r.HasQuorum() {
			m.endPhase(n, r)
		}
	}
}

func (m *model) endPhase(n *modelNode, r *Round) {
	if r.Request().Kind == Accept {
		n.acceptor.Commit(r)
		n.round = nil
		m.broadcast(n, nil, n.acceptor.NewRequest(Learn))
		return
	}
	_ = r.Propose(func(data []byte) ([]byte, error) {
		if n.change == 0 {
			return data, nil
		}
		return append(slices.Clone(data), n.change), nil
	})
	m.broadcast(n, r, r.Request())
}

func (m *model) step() {
	n := m.pickNode()
	switch dice := m.rand.IntN(400); {
	case dice < 340 && len(m.network) > 0:
		i := m.rand.IntN(len(m.network))
		msg := m.network[i]
		if slices.Contains(m.cutOff, msg.from) != slices.Contains(m.cutOff, msg.to) {
			m.delayed, m.network = append(m.delayed, msg), slices.Delete(m.network, i, i+1)
			return
		}
		if dice >= 15 { // else it comes again
			m.network = slices.Delete(m.network, i, i+1)
		}
		if dice < 320 { // else it is lost
			m.deliver(msg)
		}
	case dice < 360:
		m.beginRound(n, dice%4 > 0)
	case dice < 362:
		m.partition(n)
	case dice < 365:
		m.broadcast(n, nil, n.acceptor.NewRequest(Learn))
	case dice == 365:
		m.beginLeave(n)
	case dice < 369:
		for _, actor := range m.mayGo { // whatever they hold by now
			m.changeMembers(actor, false)
		}
		m.mayGo = nil
	case dice < 376:
		for _, actor := range m.members() {
			if slices.Contains(m.leaving(), actor) && !slices.Contains(m.mayGo, actor) && m.rand.IntN(3) > 0 {
				m.handOver(m.nodes[actor])
			}
		}
	case dice < 385:
		n.view = min(n.view+1, len(m.views)-1)
	case dice < 388:
		m.giveUp(n)
	case dice < 393:
		m.restart(n)
	case dice < 395 && len(m.nodes) < 7:
		m.changeMembers(0, true)
	case dice < 399 && m.mayLose(n):
		m.changeMembers(n.actor, dice%2 == 0)
	case dice == 399 && m.mayLose(n):
		n.rows[headRow] = []byte("damaged")
		m.restart(n)
	}
}

// settle ends the faults, and runs the rounds that the nodes need.
func (m *model) settle() {
	actors := slices.Sorted(maps.Keys(m.nodes))
	for range 5 {
		for _, actor := range actors {
			n := m.nodes[actor]
			if n.view = len(m.views) - 1; n.proposer != nil || n.acceptor.NeedsRound(m.membership(n)) {
				m.beginRound(n, false)
			}
			for m.broadcast(n, nil, n.acceptor.NewRequest(Learn)); len(m.network) > 0; m.network = m.network[1:] {
				m.deliver(m.network[0])
			}
		}
	}
}

func TestChangesFormOneChain(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		for range 1500 {
			m.step()
		}
		m.settle()
		for _, n := range m.nodes {
			if n.proposer != nil || n.acceptor.NeedsRound(m.membership(n)) || n.acceptor.Chosen.Stamp() != m.latest.Stamp() {
				t.Fatalf("actor %d has not converged on %+v: %+v", n.actor, m.latest, n.acceptor)
			}
		}
		applied := map[byte]int{}
		for _, change := range m.latest.Data {
			if applied[change]++; applied[change] > 1 || slices.Contains(m.refused, change) {
				t.Fatalf("change %d was applied twice, or although it was refused: %v", change, m.latest.Data)
			}
		}
		for _, change := range m.acked {
			if change != 0 && applied[change] == 0 {
				t.Fatalf("the acknowledged change %d is lost: %v", change, m.latest.Data)
			}
		}
	})
}
