package commitpoint

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file is the origin of a request in the model, which may be its leader too.

// job is what a client has asked for.
type job struct {
	id     int
	origin *process
	effect *run // the first of which a copy is admitted
}

// try is one request for a job.
type try struct {
	job     *job
	leader  *node
	request Request
	named   []*node
	isOver  bool // the origin no longer waits for the leader
}

func (w *world) forward(j *job) {
	t := &try{job: j, leader: w.anyLeader()}
	t.request.ID = RequestID{Origin: j.origin.node.name, Time: hlc.TimestampAt(w.now), Nonce: w.Uint64()}
	t.request.Epoch = j.origin.revoked[t.leader.name] + 1
	for _, n := range w.others(t.leader) {
		if len(t.named) == 0 || !w.oneIn(4) {
			t.named, t.request.Processes = append(t.named, n), t.request.Processes.With(n.id)
		}
	}
	w.say("%s sends job %d to %s, in epoch %d", j.origin.node.name, j.id, t.leader.name, t.request.Epoch)
	w.send(t.leader, func(p *process) { w.runRequest(p, t) })
	w.later(j.origin, func() { w.awaitLeader(t) })
}

func (w *world) refuse(p *process, t *try) {
	w.say("%s refuses job %d", p.node.name, t.job.id)
	w.met["refused frame"]++
	revoked := p.revoked[p.node.name]
	w.answer(t.job.origin, func() {
		if w.revoke(t.job.origin, p.node.name, revoked); !t.isOver {
			t.isOver = true
			w.forward(t.job)
		}
	})
}

func (w *world) takeReply(r *run) {
	r.try.isOver = true
	w.met["replied"]++
	for _, c := range r.copies {
		w.require(c.hasQuorum(), errReply, c)
	}
}

// awaitLeader may give up at any time, also on a leader that is well, or has yet to get the request.
func (w *world) awaitLeader(t *try) {
	switch {
	case t.isOver:
	case w.IntN(100) >= w.faults:
		w.later(t.job.origin, func() { w.awaitLeader(t) })
	default:
		t.isOver = true
		w.settle(t)
	}
}

func (w *world) settle(t *try) {
	origin, asked := t.job.origin, t.named
	if w.flaw == asksOneNode {
		asked = asked[:1]
	}
	var names []string
	for _, n := range asked {
		names = append(names, n.name)
	}
	w.say("%s settles job %d with %v", origin.node.name, t.job.id, names)
	s := NewSettlement(names)
	add := func(n *node, f Finding) {
		if slices.Contains(s.Waiting(), n.name) {
			if s.Add(n.name, f); len(s.Waiting()) == 0 {
				w.conclude(t, s.Finding())
			}
		}
	}
	for _, n := range asked {
		w.send(n, func(m *process) { w.serveSettle(m, t, func(f Finding) { add(n, f) }) })
		if w.IntN(100) < w.faults { // the origin gives the node up
			w.later(origin, func() { add(n, Finding{}) })
		}
	}
}

func (w *world) serveSettle(m *process, t *try, take func(Finding)) {
	leader := t.leader.name
	if w.flaw != keepsEpoch {
		w.revoke(m, leader, t.request.Epoch)
	}
	if w.flaw != skipsSpread {
		w.tendTails(m)
		w.finishSpread(m)
	}
	for _, c := range m.kept() {
		w.require(c.Leader != leader || c.Epoch > m.revoked[leader], errBarrier, w.copyOf(c))
	}
	w.later(m, func() {
		f, _ := DecodeFinding(m.member.Find(leader, &t.request).Encode())
		w.say("%s finds of job %d: %+v", m.node.name, t.job.id, f)
		w.answer(t.job.origin, func() { take(f) })
	})
}

func (w *world) conclude(t *try, f Finding) {
	for outcome := range slices.Chunk(f.Outcomes, 2) {
		c := w.copies[binary.LittleEndian.Uint16(outcome)]
		w.require(c.hasQuorum() && c.run.try == t, errReply, c)
	}
	switch {
	case len(f.Outcomes) > 0:
		w.met["receipt"]++
	case f.IsComplete:
		w.met["repeated"]++
		w.revoke(t.job.origin, t.leader.name, t.request.Epoch)
		w.forward(t.job)
	default:
		w.met["uncertain"]++
	}
}
