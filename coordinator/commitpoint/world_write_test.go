package commitpoint

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is the way of a write in the model: from its leader to the members, and to their disks.

// run is one time that a leader has run a job.
type run struct {
	job    *job
	try    *try
	leader *process
	epoch  leadership.Epoch // the leader's, which may be later than the request's
	write  Write
	copies []*modelCopy

	isStored, hasEnded bool
}

// modelCopy is a copy as an observer of all nodes sees it.
type modelCopy struct {
	index   int // in the world's copies; it stands for the cells
	run     *run
	slots   []uint16
	stamp   []byte
	follows []*modelCopy // all earlier ones in its slots on which its leader has built

	isAdmitted bool
	keepers    []*process     // that have admitted it
	disks      map[*node]bool // that have synced it
	acks       map[*node]bool // as its leader knows
}

func (c *modelCopy) String() string  { return fmt.Sprintf("copy %d of job %d", c.index, c.run.job.id) }
func (c *modelCopy) hasQuorum() bool { return len(c.disks) >= modelW }

func indexOf(c Copy) int {
	_, cells := wire.CutStamp(c.Request)
	return int(binary.LittleEndian.Uint16(cells))
}

func (w *world) copyOf(c Copy) *modelCopy { return w.copies[indexOf(c)] }

func (w *world) runRequest(p *process, t *try) {
	w.revoke(p, p.node.name, t.request.Epoch-1)
	r := &run{job: t.job, try: t, leader: p, epoch: p.epoch()}
	r.write = Write{Epoch: t.request.Epoch, Caller: r}
	if !p.leader.Begin(&r.write) {
		w.refuse(p, t)
		return
	}
	if w.IntN(400) < w.faults { // while the lane runs the write
		w.revoke(p, p.node.name, t.request.Epoch)
	}
	for range 1 + w.IntN(2) {
		w.addCopy(r, [][]uint16{{0}, {1}, {0, 1}, {0, 0}}[w.IntN(4)])
	}
	p.held = append(p.held, r)
	if p.leader.Seal(&r.write) || w.flaw == storesFirst {
		w.decided(r)
	}
	w.later(p, func() { w.timeOut(r) })
}

func (w *world) addCopy(r *run, slots []uint16) {
	p := r.leader
	c := &modelCopy{index: len(w.copies), run: r, slots: slots, disks: map[*node]bool{}, acks: map[*node]bool{}}
	for _, earlier := range w.copies { // a failover has come between a dropped epoch and this write
		if earlier.run.leader == p && earlier.run.epoch > p.dropped && earlier.sharesSlot(c) {
			c.follows = append(c.follows, earlier)
		}
	}
	s := Stamp{W: modelW, IsLinked: len(slots) > 1, Processes: r.try.request.Processes}
	s.Receipts = s.Receipts.With(r.try.request.ID, binary.LittleEndian.AppendUint16(nil, uint16(c.index)))
	if p.leader.AddCopy(&r.write, slots, &s); w.flaw == omitsAfter {
		s.After = nil
	}
	w.say("%s sends %v: slots %v, epoch %d, number %d, after %v", p.node.name, c, slots, s.Epoch, s.Seq, s.After)
	c.stamp, r.copies, w.copies = s.Append(nil), append(r.copies, c), append(w.copies, c)
	for _, n := range w.others(p.node) {
		w.send(n, func(m *process) { w.receive(m, c, c.stamp) })
	}
}

func (c *modelCopy) sharesSlot(other *modelCopy) bool {
	return slices.ContainsFunc(c.slots, func(slot uint16) bool { return slices.Contains(other.slots, slot) })
}

func (w *world) receive(m *process, c *modelCopy, encoded []byte) {
	p := c.run.leader
	s, _ := DecodeStamp(encoded)
	in := Copy{Leader: p.node.name, Request: binary.LittleEndian.AppendUint16(wire.AppendStamp(nil, s.Append), uint16(c.index))}
	if s.IsLinked {
		in.Record = s.RecordID(c.slots[0])
	}
	verdict := m.member.Receive(in, &s, m.revoked[p.node.name])
	w.say("%s gets %v, after %v: %v", m.node.name, c, s.After, verdict)
	if w.met[verdict.String()]++; verdict != Admit || w.oneIn(10) { // the leader also repeats a copy whose answer is late
		w.answer(p, func() { w.offerAgain(c, m.node, verdict) })
	}
	if verdict != Admit {
		return
	}
	c.isAdmitted, c.keepers, m.records[in.Record] = true, append(c.keepers, m), c
	if w.oneIn(2) {
		w.answer(p, func() { w.noteAdmission(c) })
	}
	w.sync(m, c)
}

// offerAgain decides to repeat a copy, and sends it after a pause, in which the write may end.
func (w *world) offerAgain(c *modelCopy, to *node, verdict Verdict) {
	r := c.run
	if verdict == Revoked {
		w.revoke(r.leader, r.leader.node.name, r.write.Epoch)
	}
	if r.write.State() == Doomed || r.hasEnded {
		return
	}
	w.later(r.leader, func() {
		if r.write.State() == Admitted {
			w.send(to, func(m *process) { w.sync(m, c) })
			return
		}
		s, _ := DecodeStamp(c.stamp)
		r.leader.leader.Refresh(&s)
		w.send(to, func(m *process) { w.receive(m, c, s.Append(nil)) })
	})
}

func (w *world) sync(m *process, c *modelCopy) {
	w.later(m, func() {
		w.say("%s stores %v", m.node.name, c)
		c.disks[m.node] = true
		w.answer(c.run.leader, func() {
			c.acks[m.node] = true
			w.noteAdmission(c)
			w.endIfAcknowledged(c.run)
		})
	})
}

func (w *world) noteAdmission(c *modelCopy) {
	s, _ := DecodeStamp(c.stamp)
	if write := c.run.leader.leader.Admit(s.Seq); write != nil {
		w.decided(write.Caller.(*run))
	}
}

func (w *world) decided(r *run) { w.later(r.leader, func() { w.endHeld(r.leader) }) }

// endHeld is the lane, which stores or drops the decided writes in their order.
func (w *world) endHeld(p *process) {
	for len(p.held) > 0 && (p.held[0].write.State() != Pending || w.flaw == storesFirst) {
		r := p.held[0]
		if p.held = p.held[1:]; r.write.State() == Doomed {
			w.say("%s drops job %d", p.node.name, r.job.id)
			w.met["dropped"]++
			w.drop(r)
			w.later(p, func() { w.end(r, false) })
			continue
		}
		w.say("%s stores job %d", p.node.name, r.job.id)
		w.met["stored"]++
		for _, c := range r.copies {
			c.disks[p.node], c.acks[p.node] = true, true
		}
		r.isStored = true
		w.endIfAcknowledged(r)
	}
}

// drop is [leadership.Drop].
func (w *world) drop(r *run) {
	if p := r.leader; r.epoch > p.dropped {
		p.dropped = p.epoch()
		w.revoke(p, p.node.name, p.dropped)
	}
}

func (w *world) timeOut(r *run) {
	switch {
	case r.hasEnded:
	case w.IntN(100) >= w.faults:
		w.later(r.leader, func() { w.timeOut(r) })
	case r.isStored:
		w.end(r, false)
	default:
		w.drop(r)
		w.later(r.leader, func() { w.timeOut(r) })
	}
}

func (w *world) endIfAcknowledged(r *run) {
	if r.isStored && !r.hasEnded && !slices.ContainsFunc(r.copies, func(c *modelCopy) bool { return len(c.acks) < modelW }) {
		w.end(r, true)
		w.answer(r.job.origin, func() { w.takeReply(r) })
	}
}

func (w *world) end(r *run, hasQuorum bool) {
	w.say("%s ends job %d, at a quorum: %t", r.leader.node.name, r.job.id, hasQuorum)
	r.hasEnded = true
	r.leader.leader.End(&r.write, hasQuorum || w.flaw == claimsAllQuorum)
}
