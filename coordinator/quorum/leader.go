package quorum

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
)

// Leadership lets one node at a time run the read-modify-writes of a slot. Package txn provides it.
type Leadership interface {
	// AcquireLeadership waits until no other owner has read-modify-writes of the slots under way,
	// and keeps it so until ReleaseLeadership. since is when this node became their leader, Unix
	// ms. ok is false if the wait has timed out.
	AcquireLeadership(slots []uint16) (since int64, ok bool)
	ReleaseLeadership(slots []uint16)
	// Term changes when this node disowns the updates that it has under way: another node may then lead their slots.
	Term() uint64
	// LeaderChanged reports whether another node may have led a slot so recently that a message
	// from that time can still arrive. since is as AcquireLeadership returns it.
	LeaderChanged(since int64) bool
}

// Leader runs the writes that only the leader of their slots may run. Each of its methods is the put of
// write.go with some steps around it. They may be called from any goroutine.
type Leader struct {
	q          *Quorums
	leadership Leadership
}

// NewLeader returns the Leader that writes through q.
func NewLeader(q *Quorums, leadership Leadership) *Leader { return &Leader{q, leadership} }

// Update is [Quorums.Write] for a batch with read-modify-writes.
func (l *Leader) Update(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	b := l.q.admit(ctx, req, writes)
	l.lead(b, (*Write).NeedsLeader, func() {
		b.put(ctx, func() {
			b.readFirst(ctx)
			b.confirmExpiries(ctx)
		})
	})
	b.finish(ctx, restamps{write: l.q.Write})
}

// lead calls put while this node is the only leader of the slots of those writes that need one. The batch is
// admitted by then, so a rival never waits for a leader that waits for admission.
func (l *Leader) lead(b *batch, needsLeader func(*Write) bool, put func()) {
	b.slots = b.slots[:0]
	for _, op := range b.live {
		if slot := op.Update.Key.Slot; needsLeader(op.Write) && (len(b.slots) == 0 || b.slots[len(b.slots)-1] != slot) {
			b.slots = append(b.slots, slot)
		}
	}
	if len(b.slots) == 0 || l.q.router.Ring() == nil {
		put()
		return
	}
	term := l.leadership.Term()
	since, ok := l.leadership.AcquireLeadership(b.slots)
	if !ok {
		b.refuseAll(route.ErrBusy)
		return
	}
	defer l.leadership.ReleaseLeadership(b.slots)
	l.distrustOrigin(since, b.writes)
	if put(); term == l.leadership.Term() {
		return
	}
	for _, op := range b.live { // the next leader may have given out the same number or job
		if _, uncertain := op.Err.(*route.UncertainError); uncertain || op.Err == nil {
			op.Err = &route.UncertainError{W: b.groupOf(op.key).tally.need}
		}
	}
}

// distrustOrigin ignores the digests that came with forwarded writes if the slots' leader has
// changed lately: the digests may be older than the previous leader's last writes.
func (l *Leader) distrustOrigin(since int64, writes []Write) {
	if l.leadership.LeaderChanged(since) {
		for i := range writes {
			writes[i].OriginState = command.OriginState{}
		}
	}
}
