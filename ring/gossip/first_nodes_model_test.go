package gossip

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file checks the founding by first nodes in every state of a small model, with the real
// acceptor and the real polls (invariant: one cluster).
//
// A request may arrive at any time after it was sent, never, or several times. Its answer is lost,
// or is read later, when it may be stale. A proposer may stop for good, or begin again, as after a
// crash or a timeout. A node may lose its disk, or join a cluster that has been founded.

const (
	maxModelNodes    = 3
	maxModelAttempts = 3
)

// The phases of a proposer.
const (
	idle = iota
	finding
	preparing
	accepting
)

// modelDisk is what a node stores, and so what it answers. A cluster is known by the number of
// the attempt that proposed it first, from 1.
type modelDisk struct {
	actor              uint8
	promised, accepted modelBallot
	proposal, member   uint8
}

type modelBallot struct{ round, actor uint8 }

func (b modelBallot) ballot() paxos.Ballot {
	return paxos.Ballot{Round: uint64(b.round), Proposer: uint64(b.actor)}
}

type modelAnswer struct {
	modelDisk
	granted bool
}

// modelAttempt is one run of runBallot. Its requests stay in flight after it has ended.
type modelAttempt struct {
	node, phase uint8
	ballot      modelBallot // not zero: it has asked for promises
	proposal    uint8       // not zero: it has asked to accept this
	required    [maxModelNodes]uint8
	answers     [maxModelNodes]modelAnswer
}

// foundingState is one state of the model.
type foundingState struct {
	disks        [maxModelNodes]modelDisk
	attempts     [maxModelAttempts + 1]modelAttempt // the last is for the check of liveness
	begun, wiped uint8
	founded      uint8 // the first cluster
	twice        bool  // another one was founded
}

// foundingModel bounds the model.
type foundingModel struct {
	nodes, attempts, wipes uint8
	running                bool        // it starts with a cluster
	weaken                 func(*poll) // plants a bug

	events []*ring.History // by cluster
}

var modelNames = []string{"a", "b", "c"}

// deliver gives node i the request of an attempt's phase.
func (m *foundingModel) deliver(s *foundingState, a *modelAttempt, phase uint8, i uint8) modelAnswer {
	d := &s.disks[i]
	if phase == finding || d.member != 0 {
		return modelAnswer{modelDisk: modelDisk{actor: d.actor, promised: d.promised, member: d.member}}
	}
	q := vote{kind: votePromise, ballot: a.ballot.ballot()}
	if phase == accepting {
		q.kind, q.event = voteAccept, m.events[a.proposal]
	}
	v := m.voter(*d)
	reply, _ := v.answer(&q)
	d.promised = modelBallot{uint8(v.promised.Round), uint8(v.promised.Proposer)}
	d.accepted = modelBallot{uint8(v.accepted.Round), uint8(v.accepted.Proposer)}
	d.proposal = uint8(v.event.Cluster())
	return modelAnswer{*d, reply.granted}
}

func (m *foundingModel) voter(d modelDisk) voter {
	return voter{promised: d.promised.ballot(), accepted: d.accepted.ballot(), proposal: proposal{event: m.events[d.proposal]}}
}

// poll returns the answers that an attempt has in its current phase.
func (m *foundingModel) poll(a *modelAttempt) *poll {
	names := modelNames[:m.nodes]
	var found []vote
	for i, name := range names {
		found = append(found, vote{to: name, actor: uint64(a.required[i])})
	}
	p := newUnanimousPoll(found)
	for i, name := range names {
		if r := a.answers[i]; r.actor != 0 {
			p.answers[name] = vote{
				to: name, name: name, firstNodes: names, actor: uint64(r.actor),
				granted: r.granted, cluster: uint64(r.member), voter: m.voter(r.modelDisk),
			}
		}
	}
	if m.weaken != nil {
		m.weaken(p)
	}
	return p
}

// advance takes the k-th attempt to its next phase, as runBallot does, if its answers allow that.
func (m *foundingModel) advance(s *foundingState, k uint8) bool {
	a := &s.attempts[k]
	p, own := m.poll(a), &s.disks[a.node]
	if p.checkNoMember() != nil || a.phase != finding && !p.hasQuorum() {
		return false
	}
	switch a.phase {
	case finding:
		found, err := p.firstNodes(modelNames[:m.nodes])
		if err != nil {
			return false
		}
		for i, f := range found {
			a.required[i] = uint8(f.actor)
		}
		a.ballot = modelBallot{max(own.promised.round, uint8(p.highestPromise().Round)) + 1, own.actor}
		own.promised = a.ballot
	case preparing:
		a.proposal = uint8(p.choose(proposal{event: m.events[k+1]}).event.Cluster())
	case accepting:
		if own.member == 0 {
			own.member, s.twice = a.proposal, s.founded != 0 && s.founded != a.proposal
			s.founded = a.proposal
		}
		s.endAttempts(a.node)
		return true
	}
	a.phase, a.answers = a.phase+1, [maxModelNodes]modelAnswer{}
	return true
}

// endAttempts makes a node forget its attempt.
func (s *foundingState) endAttempts(node uint8) {
	for k, a := range s.attempts {
		if a.node == node {
			s.attempts[k] = modelAttempt{ballot: a.ballot, proposal: a.proposal}
		}
	}
}

// successors calls visit with every state that one step leads to.
func (m *foundingModel) successors(from foundingState, visit func(foundingState)) {
	for i := range m.nodes {
		if s := from; s.begun < m.attempts && s.disks[i].member == 0 {
			s.endAttempts(i)
			s.attempts[s.begun] = modelAttempt{node: i, phase: finding}
			s.begun++
			visit(s)
		}
		if s := from; s.wiped < m.wipes {
			s.wiped++
			s.endAttempts(i)
			s.disks[i] = modelDisk{actor: s.disks[i].actor + maxModelNodes}
			visit(s)
		}
		if s := from; s.founded != 0 && s.disks[i].member == 0 {
			s.disks[i].member = s.founded
			visit(s)
		}
		for k, a := range from.attempts[:from.begun] {
			for phase, sent := range [...]bool{finding: a.phase == finding, preparing: a.ballot.round != 0, accepting: a.proposal != 0} {
				if !sent {
					continue
				}
				s := from
				answer := m.deliver(&s, &a, uint8(phase), i)
				visit(s)
				// An answer that ends the attempt is no different from a lost one.
				if useful := answer.member == 0 && (answer.granted || phase == finding); useful && a.phase == uint8(phase) {
					s.attempts[k].answers[i] = answer
					visit(s)
				}
			}
		}
	}
	for k := range from.begun {
		if s := from; s.attempts[k].phase != idle && m.advance(&s, k) {
			visit(s)
		}
	}
}

// isForgotten reports whether all first nodes have lost the cluster, which may then be founded anew.
func (s *foundingState) isForgotten() bool {
	return s.founded != 0 && !slices.ContainsFunc(s.disks[:], func(d modelDisk) bool {
		return d.member == s.founded || d.proposal == s.founded
	})
}

// foundsWithoutFaults reports whether one more attempt, at which all nodes answer, founds a cluster.
func (m *foundingModel) foundsWithoutFaults(s foundingState) bool {
	s.endAttempts(0)
	a := &s.attempts[maxModelAttempts]
	for a.phase = finding; a.phase != idle; {
		for i := range m.nodes {
			a.answers[i] = m.deliver(&s, a, a.phase, i)
		}
		if !m.advance(&s, maxModelAttempts) {
			return false
		}
	}
	return s.founded != 0
}

// check visits every state, and returns the first violation.
func (m *foundingModel) check(t *testing.T) (states int, violation error) {
	const runningCluster = maxModelAttempts + 2
	m.events = []*ring.History{nil}
	for cluster := range uint64(runningCluster) {
		m.events = append(m.events, foundingEvent(t, cluster+1))
	}
	var start foundingState
	if m.running {
		start.founded = runningCluster
	}
	for i := range m.nodes {
		start.disks[i] = modelDisk{actor: i + 1, member: start.founded}
	}
	seen, live := map[foundingState]bool{start: true}, map[[maxModelNodes]modelDisk]bool{}
	for stack := []foundingState{start}; len(stack) > 0; {
		s := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		switch {
		case s.twice:
			return len(seen), fmt.Errorf("a second cluster is founded: %+v", s)
		case s.isForgotten():
			continue
		case s.founded == 0 && !live[s.disks]:
			if live[s.disks] = m.foundsWithoutFaults(s); !live[s.disks] {
				return len(seen), fmt.Errorf("no cluster can be founded: %+v", s)
			}
		}
		m.successors(s, func(next foundingState) {
			if next != s && !seen[next] {
				seen[next], stack = true, append(stack, next)
			}
		})
	}
	return len(seen), nil
}

func TestFoundingModel(t *testing.T) {
	t.Parallel()
	for _, m := range []foundingModel{
		{nodes: 1, attempts: 3, wipes: 3},
		{nodes: 2, attempts: 2, wipes: 2},
		{nodes: 2, attempts: 3, wipes: 1},
		{nodes: 3, attempts: 2, wipes: 1},
		{nodes: 3, attempts: 1, wipes: 5, running: true},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d attempts, %d wipes", m.nodes, m.attempts, m.wipes), func(t *testing.T) {
			t.Parallel()
			if m.nodes*m.attempts > 4 {
				testenv.Long(t) // half a million states
			}
			states, err := m.check(t)
			if t.Log(states, "states"); err != nil {
				t.Error(err)
			}
		})
	}
}

// The model finds a second cluster under each weaker quorum.
func TestFoundingModelFindsBugs(t *testing.T) {
	t.Parallel()
	for bug, weaken := range map[string]func(*poll){
		"a majority is enough": func(p *poll) { p.required = nil },
		"any actor of a name may vote": func(p *poll) {
			for i, addr := range p.addrs {
				p.required[i] = p.answers[addr].actor
			}
		},
	} {
		m := foundingModel{nodes: 3, attempts: 1, wipes: 7, running: true, weaken: weaken}
		states, err := m.check(t)
		if t.Log(states, "states"); err == nil {
			t.Errorf("no violation if %s", bug)
		}
	}
}
