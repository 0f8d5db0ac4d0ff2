package quorum

import (
	"errors"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/fulldisk"
)

// This file sends a write's copies, and counts the answers. Most of it runs not on the caller's goroutine,
// but on the lane that has applied the write, on that lane's syncer, and on the connections' readers. So
// nothing here may block.

// replication stores some cells at W nodes. Their writer's own copy is one of the votes: that of the local
// replica in a [batch], and that of a slot's leader in a [commit].
type replication struct {
	route.Driver
	q          *Quorums
	origin     string           // of forwarded writes; "": none
	epoch      leadership.Epoch // of this node, in which the cells were made; 0: none
	purpose    fulldisk.Purpose
	claims     claims
	groups     []writeGroup
	nodes      []string      // scratch for groupFor: the other reachable nodes, current owners first
	firstHedge time.Duration // the shortest hedge delay of any call; 0: there are no fallbacks
	began      time.Time     // when the writer was given the write
	appliedAt  time.Time     // when it had made the cells
	hold       hold
	onProgress func() // is called after each step and each answer, without Mu; may be nil

	// Guarded by Mu, as Limits are from began on.
	calls     []*writeCall
	stage     stage
	refusal   error           // the writer's, of all cells
	noOwnVote error           // of a writer that has stored its strict writes, but does not vote for them
	why       string          // the error text of a node whose disk is full, or that does not vote
	shadowed  []wire.Shadowed // as the acknowledgements have reported them
	open      int             // groups without an outcome
	overdue   bool            // the time is over, and the caller only waits for stage to leave queued
}

// stage is how far the writer has got with its own copy.
type stage uint8

const (
	queued  stage = iota // nothing is known yet
	applied              // applied here, and sent to the other nodes
	durable              // synced here, or known to have failed
	refused              // nothing was stored
)

// reset drops all references to the cells, and keeps the memory.
func (r *replication) reset() {
	for i := range r.groups {
		r.groups[i].reset()
	}
	clear(r.nodes)
	r.groups, r.calls, r.claims = r.groups[:0], r.calls[:0], r.claims[:0]
	r.hold.reset()
	r.origin, r.epoch, r.purpose, r.firstHedge, r.onProgress = "", 0, fulldisk.Growth, 0, nil
	r.stage, r.refusal, r.noOwnVote, r.why, r.shadowed, r.open, r.overdue = queued, nil, nil, "", nil, 0, false
}

func (r *replication) notify() {
	if r.onProgress != nil {
		r.onProgress()
	}
}

// writeCall is a group's cells on their way to one node.
type writeCall struct {
	copyCall  // as it was when it was sent
	r         *replication
	group     int
	pos       int
	sent      time.Time
	deadline  time.Time
	done      func(peer.Reply)
	isOffered bool // again: see offerLater

	// Guarded by r.Mu.
	unanswered int // frames without an answer
	err        error
	syncAsked  bool // by hedgeSync
	mayLack    bool // the node may not have admitted some frame
}

func (c *writeCall) kind() uint8 {
	if c.hint && c.node != c.owner {
		return peer.KindHint
	}
	return peer.KindApply
}

// sendGroups sends the groups' cells to the other owners, and to fallbacks for those that are
// unreachable. Each node has to read and store so many bytes.
func (r *replication) sendGroups(bytes int) {
	r.Mu.Lock()
	r.appliedAt = time.Now()
	// If the local replica was slow, the other nodes still get time to answer.
	r.Deadline = route.Later(r.Deadline, r.appliedAt.Add(r.q.router.Timeout()/4))
	r.Extend(route.TransferTime(bytes))
	r.Mu.Unlock()
	for g := range r.groups {
		group := &r.groups[g]
		r.encode(group)
		r.Mu.Lock()
		first := len(r.calls)
		if len(group.cells) > 0 {
			r.startCopies(g, route.TransferTime(len(group.body)))
		} else { // nothing has to be stored
			group.result = tally.Met
			r.open--
		}
		calls := r.calls[first:]
		r.Mu.Unlock()
		r.sendCalls(calls)
	}
}

// markApplied records that all first calls are sent. From then on the caller may leave.
func (r *replication) markApplied() {
	for i := range r.claims {
		if k := &r.claims[i]; k.node != "" {
			k.finishCall(0)
		}
	}
	r.Mu.Lock()
	r.stage = applied
	if r.open == 0 || r.overdue {
		r.Wake()
	}
	r.Mu.Unlock()
	r.notify()
}

// startCopies makes the first calls of a group whose cells are encoded. Their answers may take extra
// time longer than usual. r.Mu is held.
func (r *replication) startCopies(g int, extra time.Duration) {
	group, now := &r.groups[g], time.Now()
	r.q.leases.noteCopy(now)
	group.transferTime, group.expires = extra, r.appliedAt.Add(wire.OpLifetime)
	r.q.Counters.Missed.Add(uint64(group.lostPending + group.start(now, r.q.router)))
	r.makeCalls(g, now)
}

// makeCalls appends a call to r.calls for each node that a group's copies have newly chosen. r.Mu
// is held. The caller sends the calls after releasing it.
func (r *replication) makeCalls(g int, now time.Time) {
	group := &r.groups[g]
	for to := group.tally.TakeUnsent(); to != 0; to &= to - 1 {
		r.calls = route.Grow(r.calls)
		c := r.calls[len(r.calls)-1]
		if c == nil {
			c = &writeCall{r: r}
			c.done = c.answered
			r.calls[len(r.calls)-1] = c
		}
		pos := bits.TrailingZeros64(to)
		group.calls[pos].open++
		*c = writeCall{copyCall: group.calls[pos], r: r, group: g, pos: pos, sent: now, deadline: r.Deadline, done: c.done}
		c.unanswered = r.framesFor(c)
		if c.hint || c.retried || c.relayed { // a copy that is sent late gets a full timeout, until its cells expire
			c.deadline = route.Earlier(group.expires, route.Later(c.deadline, now.Add(r.q.router.Timeout()+group.transferTime)))
		}
		if c.hint && !c.retried {
			r.q.Counters.HintsSent.Add(1)
		}
	}
}

// framesFor returns how many answers a call gets. The local replica takes no frames.
func (r *replication) framesFor(c *writeCall) int {
	if c.node == r.q.router.Self() {
		return 1
	}
	return len(r.groups[c.group].frames)
}

// maxHintHeader is the most bytes that a hint has before its cells.
const maxHintHeader = 272

// sendCalls sends the cells of calls to their nodes.
func (r *replication) sendCalls(calls []*writeCall) {
	for _, c := range calls {
		if c.node != r.q.router.Self() {
			r.claims.forNode(c.node).addCall()
		}
		r.sendCall(c)
	}
}

// sendCall sends cells with their stamp until they are admitted. This node stores none before.
func (r *replication) sendCall(c *writeCall) {
	needsStamp := r.needsStamp()
	if c.node == r.q.router.Self() {
		if r.Hold(); needsStamp {
			c.answered(peer.Reply{Err: errOwnCopyWaits})
		} else {
			go r.applyLocally([]*writeCall{c}) // the replica may block, and a connection's reader must not
		}
		return
	}
	g := &r.groups[c.group]
	for i := range g.frames {
		body := r.bodyOf(c, &g.frames[i], needsStamp)
		r.Hold()
		if c.relayed {
			r.q.router.CallRelayed(g.origin, c.node, c.kind(), body, c.deadline, c.done)
		} else {
			r.q.peers.Call(c.node, peer.Foreground, c.kind(), body, c.deadline, c.done)
		}
	}
}

// bodyOf returns the request that carries a frame to a call's node.
func (r *replication) bodyOf(c *writeCall, f *frame, needsStamp bool) []byte {
	all, to, isHint := r.groups[c.group].body, f.to, c.kind() == peer.KindHint
	if isHint || c.relayed {
		to = f.bases
	}
	var stamp []byte
	switch {
	case !isHint && !needsStamp:
		return all[f.from:to]
	case !isHint && !c.retried && !c.isOffered:
		return all[f.stamp:to]
	case needsStamp:
		stamp = r.freshStamp(all[f.stamp:to])
	}
	if isHint {
		return wire.AppendHinted(slices.Grow(stamp, to-f.from+maxHintHeader), c.owner, c.force, all[f.from:to])
	}
	return append(stamp, all[f.from:to]...)
}

// answered takes the answer to one frame, on a connection's reader. A node has answered once
// all of its frames have.
func (c *writeCall) answered(reply peer.Reply) {
	r := c.r
	revoked := r.q.takeRevoked(c.node, &reply)
	if peer.CodeOf(reply.Err) == peer.CodeRevoked {
		r.q.leadership.Hear(c.node, leadership.Stamp{Revoked: r.hold.request.Epoch})
	}
	r.Mu.Lock()
	c.mayLack = c.mayLack || !hasAdmitted(reply.Err)
	if g := &r.groups[c.group]; r.epoch != 0 && r.epoch <= revoked && g.tally.Succeeded&tally.Bit(c.pos) == 0 {
		g.revoked |= tally.Bit(c.pos)
	}
	if c.err == nil {
		c.err = reply.Err
	}
	if others, err := wire.DecodeShadowed(reply.Body); err == nil && !r.Gone {
		r.shadowed = append(r.shadowed, others...)
	}
	if c.unanswered--; c.unanswered > 0 {
		r.Mu.Unlock()
		r.Release()
		return
	}
	now, err, late := time.Now(), c.err, r.Gone
	if isNotAdmitted(err) && r.mayOfferAgain(c, now) {
		r.Mu.Unlock()
		r.offerLater(c)
		return
	}
	group := &r.groups[c.group]
	admits := r.hold.isUsed() && !c.mayLack && !group.isAdmitted
	group.isAdmitted = group.isAdmitted || admits
	first, watched := len(r.calls), len(group.hedgeDelays) > 0 && !c.relayed
	group.calls[c.pos].open--
	switch {
	case err == nil || group.calls[c.pos].open == 0:
		r.recordAnswer(c.group, c.pos, err, now)
	case c.relayed && group.result == tally.Pending && r.q.router.Status(c.node).NeedsHint(): // the direct copy may still arrive
		group.replaceOwner(c.pos, now, r.q.router)
		r.makeCalls(c.group, now)
		r.decideGroup(c.group)
	}
	next := r.calls[first:]
	r.Mu.Unlock()
	if r.notify(); admits {
		r.noteAdmission(group)
	}
	if err == nil {
		r.q.router.WriteWindow(c.node).NoteProgress(now)
		r.claims.forNode(c.node).noteProgress(now)
	}
	if err == nil && c.node != r.q.router.Self() {
		r.q.leases.noteAcknowledgement(now)
	}
	r.claims.forNode(c.node).finishCall(now.Sub(c.sent) - wire.SyncTime(reply.Body))
	if (watched || err != nil && !c.relayed) && !isNotAdmitted(err) {
		r.q.router.Observe(r.q.router.PeerName(c.node), c.kind(), c.sent, err)
	}
	if err == nil && late {
		r.q.Counters.Stragglers.Add(1)
	}
	r.sendCalls(next)
	if err != nil {
		r.Wake() // the caller has to time the next fallback, or has nothing left to wait for
	}
	r.Release()
}

// durable takes the local replica's own acknowledgement, on a lane or its syncer. If the only sync has failed, that is
// reported late, so that hedgeSync can have another node sync instead.
func (r *replication) durable(err error) {
	if err != nil && r.q.replica.OnlyCoordinatorSyncs() && errors.Is(err, storage.ErrFailed) && r.hasRun() {
		time.AfterFunc(3*route.MaxHedgeDelay, func() { r.recordOwnAnswer(err) })
		return
	}
	r.recordOwnAnswer(err)
}

func (r *replication) hasRun() bool {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	return r.stage != queued
}

func (r *replication) recordOwnAnswer(err error) {
	defer r.Release()
	defer r.notify()
	r.Mu.Lock()
	if r.stage == queued { // the replica has refused the batch
		r.stage, r.refusal, r.open = refused, err, 0
		r.Wake()
		r.Mu.Unlock()
		r.claims.releaseAll()
		return
	}
	r.stage = durable
	now, first, watched := time.Now(), len(r.calls), false
	for g := range r.groups {
		if group := &r.groups[g]; len(group.frames) > 0 {
			watched = watched || len(group.hedgeDelays) > 0
			r.recordAnswer(g, 0, r.ownAnswer(group, err), now)
		}
	}
	next := r.calls[first:]
	r.Mu.Unlock()
	own := r.claims.forNode("")
	if err == nil {
		r.q.router.WriteWindow("").NoteProgress(now)
		own.noteProgress(now)
	}
	own.finishCall(r.appliedAt.Sub(r.began))
	r.sendCalls(next)
	if watched {
		r.q.router.Observe("", peer.KindApply, r.appliedAt, nil)
	}
}

// ownAnswer returns the writer's answer in a group, once its sync has ended with err. r.Mu is held.
func (r *replication) ownAnswer(g *writeGroup, err error) error {
	if err == nil && g.isStrict {
		return r.noOwnVote
	}
	return err
}

// recordAnswer counts a node's answer, and makes the calls for a retry or a hint if it has
// failed. r.Mu is held.
func (r *replication) recordAnswer(g, pos int, err error, now time.Time) {
	group := &r.groups[g]
	switch {
	case err == nil || group.tally.Succeeded&tally.Bit(pos) != 0:
		group.tally.RecordAnswer(pos, true)
	case group.retryLate(pos, err, now, r.q.router):
	default:
		if remote, ok := err.(*peer.RemoteError); ok && remote.Code == peer.CodeRefused {
			r.why = remote.Text
		}
		r.noteNoVote(group, err)
		if group.calls[pos].hint {
			r.q.Counters.HintsFailed.Add(1)
		}
		if !group.recordFailure(pos, err, now, r.q.router) && !isNoVote(err) {
			r.q.Counters.Missed.Add(1)
		}
	}
	r.makeCalls(g, now)
	r.decideGroup(g)
}

// decideGroup counts a group as done once it has its result, and wakes the caller after the
// last one. r.Mu is held.
func (r *replication) decideGroup(g int) {
	if !r.groups[g].decideResult() {
		return
	}
	if r.open--; r.open == 0 && r.stage != queued {
		r.Wake()
	}
}
