package quorum

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
)

// This file decides all held writes of this node, as admissions and revocations arrive.

// pendingWrites guards this node's [commitpoint.Leader].
type pendingWrites struct {
	sync.Mutex
	leader *commitpoint.Leader

	abandoning chan struct{} // a mutex, which Abandon holds while it waits
}

func appendSeq(dst []byte, seq commitpoint.Seq) []byte { return binary.AppendUvarint(dst, uint64(seq)) }

// An admission is the early reply of a copy's reporter: the Seq in admissionBytes.
const admissionBytes = 8

// TakeAdmission is [peer.Options.OnEarlyReply].
func (q *Quorums) TakeAdmission(_ string, body []byte) {
	if len(body) == admissionBytes {
		q.noteAdmission(commitpoint.Seq(binary.LittleEndian.Uint64(body)))
	}
}

func (q *Quorums) noteAdmission(seq commitpoint.Seq) {
	q.pending.Lock()
	w := q.pending.leader.Admit(seq)
	q.pending.Unlock()
	if w != nil {
		w.Caller.(*replication).decided(commitpoint.Admitted)
	}
}

// DoomPending has the held writes dropped that are not admitted, and whose epochs are revoked. It never blocks.
func (q *Quorums) DoomPending(revoked leadership.Epoch) {
	q.pending.Lock()
	doomed := q.pending.leader.Revoke(revoked)
	q.pending.Unlock()
	for _, w := range doomed {
		w.Caller.(*replication).decided(commitpoint.Doomed)
	}
}

// maxDrain bounds the wait of Abandon, and drainPause is how often it looks.
const maxDrain, drainPause = 200 * time.Millisecond, time.Millisecond

// Abandon revokes this node's epochs, unless a given one is revoked already. It first lets its pending copies be admitted (rule 9).
// A healthy follower would otherwise refuse a copy that a paused one admits when it wakes.
func (q *Quorums) Abandon(epoch leadership.Epoch) { q.abandon(epoch, false) }

// abandon is Abandon. withCommits also lets the commit records be stored that are on their way, and is not for a caller in a commit.
func (q *Quorums) abandon(epoch leadership.Epoch, withCommits bool) {
	p := &q.pending
	p.abandoning <- struct{}{}
	defer func() { <-p.abandoning }()
	if q.leadership.Epochs().IsRevoked(q.router.Self(), epoch) {
		return
	}
	epoch = max(epoch, q.leadership.Epoch())
	q.leadership.Step(leadership.EndEpoch{})
	isDrained := func() bool {
		p.Lock()
		defer p.Unlock()
		return p.leader.Close(epoch)
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxDrain)
	defer cancel()
	for !isDrained() && ctx.Err() == nil {
		time.Sleep(drainPause)
	}
	if withCommits {
		_ = q.participant.DrainCommits(ctx) // one that is left is refused, or uncertain
	}
	q.leadership.Step(leadership.Abandon{Epoch: epoch})
}

// awaitAbandon waits for an Abandon that is under way. A request that it has refused can be sent again only afterwards.
func (q *Quorums) awaitAbandon() {
	q.pending.abandoning <- struct{}{}
	<-q.pending.abandoning
}

// ServeProgress answers a peer.KindProgress request, which is empty, with a [commitpoint.Progress]. It never blocks.
func (q *Quorums) ServeProgress(to route.Answerer) {
	q.pending.Lock()
	progress := q.pending.leader.Progress()
	q.pending.Unlock()
	to.Reply(progress.Append(nil))
}
