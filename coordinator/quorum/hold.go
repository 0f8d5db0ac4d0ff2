package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file is the part of a replication whose writer holds its own copy until another member has admitted one: the leader's
// side of package commitpoint, whose rules it cites. hold_batch.go uses it for a batch, and hold_commit.go for a two-phase commit.

// hold is that part. The zero hold is not used, and the copies then have no stamp.
type hold struct {
	request commitpoint.Request
	named   []string // the nodes of its processes, if the request is this node's own
	write   commitpoint.Write
	records []wire.CommitRecord // of the linked copies (rule 7)

	// describe says whether the copy of some cells is linked, and adds the receipts of other nodes' requests.
	describe func(cells []wire.KeyedCell, s *commitpoint.Stamp)
	// onDecided is called once, and must not block.
	onDecided func(isAdmitted bool)

	// Guarded by Mu.
	state     commitpoint.State
	isDropped bool // perhaps although it is admitted

	// Scratch.
	stamp     commitpoint.Stamp
	slots     []uint16
	processes commitpoint.Processes
}

func (h *hold) isUsed() bool { return !h.request.IsZero() }

func (h *hold) reset() {
	h.write.Reset()
	h.isDropped = false
	h.request, h.named, h.records, h.state = commitpoint.Request{}, h.named[:0], nil, commitpoint.Pending
}

// isOwnRequest reports whether this node settles the write, and no origin does.
func (r *replication) isOwnRequest() bool { return r.hold.request.ID.Origin == r.q.router.Self() }

// holdFor has the cells held for a request.
func (r *replication) holdFor(request commitpoint.Request) {
	r.hold.request, r.hold.write.Epoch, r.hold.write.Caller = request, request.Epoch, r
}

// holdForSelf is holdFor a request of this node, in some epoch. It names only the processes in within, unless that is nil.
// The groups must be complete.
func (r *replication) holdForSelf(epoch leadership.Epoch, within commitpoint.Processes) {
	h := &r.hold
	for i := range r.groups {
		h.named = r.q.AppendAdmitters(h.named, r.groups[i].list, r.q.router.Self())
	}
	if within != nil {
		h.named = slices.DeleteFunc(h.named, func(node string) bool { return !within.Has(r.q.processOf(node)) })
	}
	h.processes = r.q.AppendProcesses(h.processes[:0], h.named)
	r.holdFor(commitpoint.Request{ID: r.q.NewRequestID(), Epoch: epoch, Processes: h.processes})
}

// mayBeAdmitted reports whether a request has named enough of the nodes that get each group's copies: two, so that one may fail, or
// all that there are. A failing origin may have named none but itself.
func (r *replication) mayBeAdmitted(request *commitpoint.Request) bool {
	isNamed := func(node string) bool { return request.Processes.Has(r.q.processOf(node)) }
	for i := range r.groups {
		g, reached, named := &r.groups[i], 0, 0
		if g.isStrict && g.reached < g.tally.Need { // its writes are refused
			continue
		}
		for _, c := range g.calls[1:] {
			if c.node != "" {
				reached++
			}
			if c.node != "" && isNamed(c.node) {
				named++
			}
		}
		if g.isAlone() || named < min(reached, 2) || reached == 0 && !slices.ContainsFunc(g.fallbacks, isNamed) {
			return false
		}
	}
	return true
}

// beginHold comes before the write runs, and reports whether its epoch still takes writes. It may be repeated.
func (r *replication) beginHold() bool {
	p := &r.q.pending
	p.Lock()
	defer p.Unlock()
	return p.leader.Begin(&r.hold.write)
}

// appendStamp numbers the copy of some of a group's cells, and appends its stamp.
func (r *replication) appendStamp(g *writeGroup, cells []wire.KeyedCell) commitpoint.Seq {
	h, p := &r.hold, &r.q.pending
	s := &h.stamp
	s.W, s.IsLinked, s.Reporter, s.Processes, s.Receipts = uint8(g.tally.Need), false, r.reporterOf(g), h.request.Processes, s.Receipts[:0]
	h.slots = h.slots[:0]
	for i := range cells {
		h.slots = append(h.slots, cells[i].Key.Slot)
	}
	p.Lock()
	p.leader.AddCopy(&h.write, h.slots, s)
	p.Unlock()
	if h.describe(cells, s); r.isOwnRequest() { // its replies are here, so it only has to know which copies are admitted
		var room [10]byte
		s.Receipts = s.Receipts.With(h.request.ID, appendSeq(room[:0], s.Seq))
	}
	if s.IsLinked {
		h.records = append(h.records, recordOf(s, cells))
	}
	if g.body = wire.AppendStamp(g.body, s.Append); cap(s.Receipts) > maxKeptReceipts {
		s.Receipts = nil
	}
	return s.Seq
}

// maxKeptReceipts bounds the scratch memory that a replication keeps.
const maxKeptReceipts = 64 << 10

// reporterOf returns the process that is to report its admission before its sync, so that the writer's own sync overlaps that.
// The acknowledgements of the others count too.
func (r *replication) reporterOf(g *writeGroup) commitpoint.Process {
	for _, c := range g.calls[1:] {
		if c.node != r.q.router.Self() && !c.relayed && (g.isStrict || r.q.replica.FollowersSync()) {
			return r.q.processOf(c.node)
		}
	}
	return 0
}

// sealHold follows the last appendStamp.
func (r *replication) sealHold() {
	p := &r.q.pending
	r.Hold() // released by decided
	p.Lock()
	isDecided, state := p.leader.Seal(&r.hold.write), r.hold.write.State()
	p.Unlock()
	if isDecided {
		r.decided(state)
	}
}

// decided is called once for each write that is sealed.
func (r *replication) decided(state commitpoint.State) {
	defer r.Release()
	r.Mu.Lock()
	r.hold.state = state
	for i := 0; i < len(r.groups) && state == commitpoint.Doomed; i++ {
		r.groups[i].expires = time.Time{} // no further node gets the cells
	}
	r.Mu.Unlock()
	r.hold.onDecided(state == commitpoint.Admitted)
}

// noteAdmission records that a node has admitted all copies of a group.
func (r *replication) noteAdmission(g *writeGroup) {
	for i := range g.frames {
		r.q.noteAdmission(g.frames[i].seq)
	}
}

// hasAdmitted reports whether the answer to a stamped copy shows its admission. A member admits a copy before it tries to store it.
func hasAdmitted(err error) bool {
	code := peer.CodeOf(err)
	return err == nil || code == peer.CodeRefused || code == peer.CodeFailed || code == peer.CodeHintsFull || code == peer.CodeDamaged || isNoVote(err)
}

// isNotAdmitted reports whether an error is a member's verdict on a stamp.
func isNotAdmitted(err error) bool {
	code := peer.CodeOf(err)
	return code == peer.CodeRevoked || code == peer.CodeFenced
}

// errOwnCopyWaits is this node's answer to its own copy, which it must not admit.
var errOwnCopyWaits = &peer.RemoteError{Code: peer.CodeFenced, Text: "no other member has admitted the copy"}

// needsStamp reports whether the cells are held, and not admitted.
func (r *replication) needsStamp() bool {
	if !r.hold.isUsed() {
		return false
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	return r.hold.state != commitpoint.Admitted
}

// freshStamp returns the stamp of a copy that is sent again, or as a hint.
func (r *replication) freshStamp(stamped []byte) []byte {
	encoded, _ := wire.CutStamp(stamped)
	s, _ := commitpoint.DecodeStamp(encoded) // this node has encoded it
	p := &r.q.pending
	p.Lock()
	p.leader.Refresh(&s)
	p.Unlock()
	return wire.AppendStamp(nil, s.Append)
}

// mayOfferAgain reports whether a call is repeated that its node has not admitted. r.Mu is held.
func (r *replication) mayOfferAgain(c *writeCall, now time.Time) bool {
	return r.hold.state != commitpoint.Doomed && now.Before(c.deadline) && now.Before(r.groups[c.group].expires)
}

// offerLater sends a call again, by when another member may have admitted its cells, or those that they follow. The pause doubles.
// It takes over the reference of the call's last answer.
func (r *replication) offerLater(c *writeCall) {
	time.AfterFunc(min(max(time.Since(c.sent), time.Millisecond), time.Until(c.deadline)), func() {
		defer r.Release()
		r.Mu.Lock()
		c.err, c.mayLack, c.isOffered, c.unanswered = nil, false, true, r.framesFor(c)
		r.Mu.Unlock()
		r.sendCall(c)
	})
}

// isHopeless reports whether a pending write has a copy that no node has admitted, or is about to. r.Mu is held.
func (r *replication) isHopeless() bool {
	if !r.hold.isUsed() || r.hold.state != commitpoint.Pending {
		return false
	}
	for i := range r.groups {
		g := &r.groups[i]
		waiting := g.tally.Waiting()
		isOwn := func(c copyCall) bool { return c.node == r.q.router.Self() }
		if at := slices.IndexFunc(g.calls, isOwn); at >= 0 {
			waiting &^= tally.Bit(at)
		}
		if len(g.frames) > 0 && !g.isAdmitted && waiting == 0 {
			return true
		}
	}
	return false
}

// isGivenUp reports whether the quorums of a held write are no longer worth waiting for. r.Mu is held.
func (r *replication) isGivenUp() bool {
	return r.hold.state == commitpoint.Doomed || r.hold.isDropped || r.isHopeless()
}

// awaitHold waits until isOver, which is called with r.Mu held. It gives the write up if no admission can come (rule 4). Every call
// has a deadline, so this needs none. A client that leaves must not end its leader's epoch.
func (r *replication) awaitHold(isOver func() bool) {
	for {
		r.Mu.Lock()
		over, isHopeless := isOver(), r.isHopeless()
		r.Mu.Unlock()
		if over {
			return
		}
		if isHopeless {
			r.drop()
		}
		r.Sleep(context.Background(), time.Time{})
	}
}

// drop revokes this node's epochs. All writes that may have built on this one are doomed when it returns, also if another goroutine
// has only just revoked them.
func (r *replication) drop() {
	r.q.leadership.Step(leadership.Drop{Epoch: r.epoch})
	r.q.DoomPending(r.q.leadership.Epochs().Revoked(r.q.router.Self()))
}

// endHold lets the members forget the copies, or has them spread those if they lack their quorum (rule 6).
func (r *replication) endHold(hasQuorum bool) {
	h, p := &r.hold, &r.q.pending
	p.Lock()
	decides := p.leader.End(&h.write, hasQuorum)
	p.Unlock()
	if decides {
		r.decided(commitpoint.Doomed)
	}
	for i := 0; i < len(h.records) && hasQuorum; i++ { // else recovery completes them
		r.q.retireRecord(h.records[i].ID)
	}
}

// admissions is what the members have said about the copies of a write that this node has dropped.
type admissions struct {
	copies     []commitpoint.Seq // W disks have these
	isComplete bool              // no other copy is admitted, or ever will be
}

// settleOwn is rule 11 for a request of this node. Its client waits as long as for a forwarded one, unless that leaves the members
// no time to spread their tails, as after a pause.
func (r *replication) settleOwn() admissions {
	until := route.Later(r.began.Add(wire.MaxForwarded), time.Now().Add(maxSpread))
	f := r.q.Settle(Doubt{Leader: r.q.router.Self(), Request: r.hold.request, Nodes: r.hold.named}, until)
	a := admissions{isComplete: f.IsComplete}
	for d := codec.Read(f.Outcomes); len(d.Rest) > 0 && !d.Bad; {
		a.copies = append(a.copies, commitpoint.Seq(d.Uint()))
	}
	return a
}

// inSlot returns how many copies of a group have cells of a slot, and how many of those are admitted.
func (a admissions) inSlot(g *writeGroup, slot uint16) (sent, admitted int) {
	for _, f := range g.frames {
		if slices.ContainsFunc(f.cells, func(kc wire.KeyedCell) bool { return kc.Key.Slot == slot }) {
			if sent++; slices.Contains(a.copies, f.seq) {
				admitted++
			}
		}
	}
	return sent, admitted
}

func bySlot(a, b wire.KeyedCell) int { return cmp.Compare(a.Key.Slot, b.Key.Slot) }
