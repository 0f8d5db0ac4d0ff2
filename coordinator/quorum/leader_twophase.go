package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
)

// Prepared is what a two-phase commit has written at one slot leader.
type Prepared struct {
	Leader      string           // "": this node
	Cells       []wire.KeyedCell // in the order in which they were written; not changed
	Purpose     fulldisk.Purpose // of the whole transaction
	Epoch       leadership.Epoch // of this node; likewise
	NeedsOwners bool             // fallbacks count only as in leader_fence.go; likewise
	// Commit has the leader store its own copy, and calls done once that is durable or has failed. It
	// does not wait for the leader. done never blocks.
	Commit func(done func(error))
	// OnSent is called once all copies of the whole transaction are on their way. It may be nil.
	OnSent func()
	// OnCopied, if the first Prepared has it, is called before any leader commits: see leader_announce.go. isComplete says that all other
	// owners have stored their copies.
	OnCopied func(isComplete bool)
	// Admission, if the first Prepared has it, is the commit point: see hold_commit.go.
	Admission *Admission

	optional bool // the quorum need not include the leader, which holds no locks: see Relay
}

// Replicated is the outcome of Replicate.
type Replicated struct {
	// OK: the cells of each slot are stored at its leader, and at W nodes in all, and strict writes have their votes. If not,
	// any of the cells may be stored. The caller has to write all of them again, and then call [Quorums.CollectVotes].
	OK bool
	// Dropped says why an Admission has not come, or not in time. The other fields are then zero.
	Dropped Dropped
	// Revoked: some quorum rests on nodes that had revoked the epoch.
	Revoked bool
	// Shadowed are the keys in which an older write hides the new one: see RestampRequests.
	Shadowed []wire.Shadowed
	// Idle is closed once every owner has stored its copy or failed to, and so has every fallback that
	// was asked in an owner's place.
	Idle <-chan struct{}

	ringsDiffer bool      // strict writes lack votes, because the nodes know different owners
	otherSite   *siteWait // see AwaitOtherSite
	until       time.Time
}

// Replicate stores the cells of a committed transaction at the quorum that is asked for. It is the
// second half of Write, with the slot leaders in the place of the local replica: the same nodes get
// copies, fallbacks keep hints for the same owners, and it waits for as long. Like any lock holder it
// skips admission control. Each other node gets its cells in one message, unless they are large.
// dependencies are those of a transaction that waits for a second site.
func (q *Quorums) Replicate(ctx context.Context, asked route.Quorum, prepared []Prepared, dependencies ...Dependency) Replicated {
	return q.replicate(ctx, asked, prepared, dependencies, time.Now(), true)
}

// commit is the replication of a two-phase commit.
type commit struct {
	replication
	sorted []wire.KeyedCell // scratch for addPrepared
	idle   chan struct{}    // closed once no message is under way any more
}

func (q *Quorums) makeCommit() any {
	c := &commit{replication: replication{q: q}}
	c.Init(c, &q.commits)
	return c
}

// Reset drops all references to the cells, and keeps the commit's memory.
func (c *commit) Reset() {
	close(c.idle)
	c.reset()
}

// replicate is Replicate for cells that were fresh at the time began. With ship, they go to the other sites too.
func (q *Quorums) replicate(ctx context.Context, asked route.Quorum, prepared []Prepared, dependencies []Dependency, began time.Time, ship bool) Replicated {
	c := q.commits.Get().(*commit)
	defer c.Leave()
	defer q.writesInFlight.Begin().End()
	idle := make(chan struct{})
	c.idle, c.stage, c.began, c.appliedAt = idle, durable, began, began
	c.Limits = q.router.Bounds(ctx, route.Limits{}, c.appliedAt)

	v, staged, extra := q.router.View(), false, time.Duration(0)
	for i := range prepared {
		c.addPrepared(&v, asked.W, &prepared[i])
		staged = staged || q.replica.AnyStaged(prepared[i].Cells)
		extra += wire.StoreTime(prepared[i].Cells)
	}
	var first Prepared
	if len(prepared) > 0 {
		first = prepared[0]
	}
	if first.Admission != nil && !c.beginAdmission(first.Admission) {
		return Replicated{Dropped: NotSent}
	}
	calls := c.startCommit(extra)
	if first.Admission == nil {
		defer c.commitAtOnce(ctx, &first, prepared, calls, staged)()
	} else if !c.commitOnAdmission(ctx, prepared, calls) {
		return Replicated{Dropped: c.dropCommit(first.Admission)}
	}
	var otherSite *siteWait
	if asked.TwoSites {
		otherSite = newSiteWait(dependencies)
	}
	if ship && q.ships(v.Ring) {
		var cells []wire.KeyedCell
		for i := range prepared {
			cells = append(cells, prepared[i].Cells...)
		}
		q.ship(Shipment{Cells: cells, Made: began, Together: true}, otherSite)
	}
	if waited := c.awaitQuorums(ctx); ship {
		q.noteWait(v.Ring, waited)
	}
	ok, ringsDiffer := c.judgeQuorums()
	if c.hold.isUsed() {
		c.endHold(ok)
	}
	if !ok { // a lost leader decides that at once, but the other owners have yet to report their shadowed keys
		c.awaitCalls(ctx, calls, func(s route.Status) bool { return s.IsReachable() && !s.IsDegraded() })
	}
	revoked := false
	for g := 0; ok && g < len(c.groups) && first.NeedsOwners; g++ {
		replaced, late := c.judgeQuorum(&c.groups[g])
		ok, revoked = q.mayReplace(replaced), revoked || late
	}

	c.Mu.Lock()
	defer c.Mu.Unlock()
	return Replicated{
		OK: ok, Revoked: revoked, Shadowed: slices.Clone(c.shadowed), Idle: idle,
		ringsDiffer: ringsDiffer, otherSite: otherSite, until: began.Add(q.router.Timeout() + extra),
	}
}

// commitAtOnce has the leaders and the other owners store cells that are committed already. end must be called once they have.
func (c *commit) commitAtOnce(ctx context.Context, first *Prepared, prepared []Prepared, calls []*writeCall, staged bool) (end func()) {
	announces := first.OnCopied != nil
	if end = func() {}; announces {
		c.onProgress = c.Wake
	}
	if staged {
		// A leader unlocks its slots once it has stored its copy. Writes that have waited for
		// these locks must not reach the other owners while they are still staging the rows of
		// the same collection.
		for _, call := range calls {
			call.deadline = c.Last
		}
		c.sendCoalesced(calls)
		c.awaitCalls(ctx, calls, route.Status.IsReachable)
	} else if announces {
		c.sendCoalesced(calls)
		c.awaitCalls(ctx, calls, isWell)
	}
	if announces {
		end = c.announce(calls, first.OnCopied)
	}
	if c.commitAtLeaders(prepared); !staged && !announces {
		c.sendCoalesced(calls)
	}
	first.reportSent()
	return end
}

func (p *Prepared) reportSent() {
	if p.OnSent != nil {
		p.OnSent()
	}
}

// judgeQuorums reports whether all groups have their quorums, and whether a change of owners has cost some group votes.
func (c *commit) judgeQuorums() (areMet, ringsDiffer bool) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	areMet = true
	for i := range c.groups {
		g := &c.groups[i]
		hasOtherBallots := c.hasOtherBallots(g)
		areMet = areMet && g.tally.Outcome() == tally.Met && !hasOtherBallots
		ringsDiffer = ringsDiffer || g.ringsDiffer || hasOtherBallots
	}
	return areMet, ringsDiffer
}

// addPrepared sorts one leader's cells into groups, those of a slot next to each other.
func (c *commit) addPrepared(v *route.View, w int, p *Prepared) {
	leader := cmp.Or(p.Leader, c.q.router.Self())
	c.epoch, c.purpose, c.sorted = p.Epoch, p.Purpose, append(c.sorted[:0], p.Cells...)
	slices.SortStableFunc(c.sorted, func(a, b wire.KeyedCell) int { return cmp.Compare(a.Key.Slot, b.Key.Slot) })
	for from, to := 0, 0; from < len(c.sorted); from = to {
		slot := c.sorted[from].Key.Slot
		for to < len(c.sorted) && c.sorted[to].Key.Slot == slot {
			to++
		}
		cells, pref := c.sorted[from:to], v.Ring.Lookup(slot)
		g := c.groupFor(v, pref, route.Quorum{W: w, Strict: wire.HasBallots(cells)}, leader, slices.Contains(pref.Owners, leader))
		if !p.optional { // the next lock holder reads the leader's replica
			c.groups[g].tally.Required = tally.Bit(0)
		}
		c.groups[g].cells = append(c.groups[g].cells, cells...)
	}
	clear(c.sorted)
}

// startCommit encodes all groups, and returns their first calls. The nodes may take extra time to store
// the cells.
func (c *commit) startCommit(extra time.Duration) []*writeCall {
	size := 0
	for g := range c.groups {
		group := &c.groups[g]
		c.encode(group)
		size += len(group.body)
		group.calls[0].covered = true   // a hint cannot replace the leader's copy
		if group.calls[0].owner == "" { // the ring has changed: the leader is not an owner, and covers for none
			group.tally.Voters &^= tally.Bit(0)
		}
	}
	extra += 2 * route.TransferTime(size)
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.open, c.Last = len(c.groups), c.Last.Add(extra)
	c.Extend(extra)
	for g := range c.groups {
		c.startCopies(g, extra)
	}
	return slices.Clone(c.calls)
}

// commitAtLeaders has each leader store its copy, and counts its answer in all of its groups.
func (c *commit) commitAtLeaders(prepared []Prepared) {
	for _, p := range prepared {
		leader := cmp.Or(p.Leader, c.q.router.Self())
		c.Hold()
		p.Commit(func(err error) {
			defer c.Release()
			if err == nil {
				c.q.router.WriteWindow(leader).NoteProgress(time.Now())
			}
			for g := range c.groups {
				c.countLeader(g, leader, err)
			}
		})
	}
}

// countLeader counts a leader's answer in a group, if that is one of its own. Another node that has stored the cells under its locks
// has admitted them.
func (c *commit) countLeader(g int, leader string, err error) {
	group := &c.groups[g]
	c.Mu.Lock()
	isOwn := group.calls[0].node == leader
	admits := isOwn && (err == nil || isNoVote(err)) && c.hold.isUsed() && !group.isAdmitted
	if group.isAdmitted = group.isAdmitted || admits; isOwn {
		if group.tally.RecordAnswer(0, err == nil); err != nil && !route.MayBeOverload(err) {
			group.tally.Expected &^= tally.Bit(0)
		}
		c.noteNoVote(group, err)
		c.decideGroup(g)
	}
	c.Mu.Unlock()
	if admits {
		c.noteAdmission(group)
	} else if isOwn && err != nil && c.hold.isUsed() {
		c.Wake() // it may be hopeless now
	}
}

// sendCoalesced is sendCalls, but calls to one node share a message as far as their size allows. It
// reorders calls.
func (c *commit) sendCoalesced(calls []*writeCall) {
	router := c.q.router
	slices.SortStableFunc(calls, func(a, b *writeCall) int {
		// This node, "", comes last, as its replica may block. Hints are kept apart from other copies.
		return cmp.Or(cmp.Compare(router.PeerName(b.node), router.PeerName(a.node)), cmp.Compare(a.kind(), b.kind()))
	})
	for len(calls) > 0 {
		some := calls[:c.callsInMessage(calls)]
		calls = calls[len(some):]
		switch {
		case some[0].node == router.Self():
			c.holdFor(some)
			c.applyLocally(some)
		case len(some) == 1:
			c.sendCalls(some)
		default:
			c.holdFor(some)
			body := appendCopy(nil, c.cellsOf(some), c.purpose)
			c.q.peers.Call(some[0].node, peer.Foreground, peer.KindApply, body, some[0].deadline, func(r peer.Reply) { answerAll(some, r) })
		}
	}
}

// maxSharingBytes is the size beyond which a group's cells get a message of their own.
const maxSharingBytes = 64 << 20

// callsInMessage returns how many calls, from the first on, share a message. A hint never does: it is for
// one owner. Nor do strict and ordinary writes, because a refused vote fails the whole message.
func (c *commit) callsInMessage(calls []*writeCall) (n int) {
	for size := 0; n < len(calls) && size < route.SoftFrameBytes; n++ {
		call, group := calls[n], &c.groups[calls[n].group]
		isAlike := call.node == calls[0].node && group.isStrict == c.groups[calls[0].group].isStrict
		if !isAlike || call.kind() == peer.KindHint || len(group.frames) > 1 || len(group.body) > maxSharingBytes {
			break
		}
		size += len(group.body)
	}
	return max(n, 1)
}

func (c *commit) holdFor(calls []*writeCall) {
	for range calls {
		c.Hold()
	}
}

// awaitCalls waits until the nodes of calls have answered or are no longer awaited, or the time is over. The
// time limits of the request then begin anew.
func (c *commit) awaitCalls(ctx context.Context, calls []*writeCall, isAwaited func(route.Status) bool) {
	isOpen := func(call *writeCall) bool {
		c.Mu.Lock()
		open := call.unanswered > 0
		c.Mu.Unlock()
		return open && isAwaited(c.q.router.Status(call.node)) && !c.q.router.IsCutSince(call.node, call.sent)
	}
	for slices.ContainsFunc(calls, isOpen) && time.Now().Before(c.Last) && ctx.Err() == nil {
		c.Sleep(ctx, time.Now().Add(route.PollInterval))
	}
	c.Mu.Lock()
	defer c.Mu.Unlock()
	waited := time.Since(c.appliedAt)
	c.Deadline, c.Last = c.Deadline.Add(waited), c.Last.Add(waited)
}

func (r *replication) cellsOf(calls []*writeCall) (cells []wire.KeyedCell) {
	for _, c := range calls {
		cells = append(cells, r.groups[c.group].cells...)
	}
	return cells
}

// answerAll gives calls the answer to the message that they have shared.
func answerAll(calls []*writeCall, reply peer.Reply) {
	revoked, _ := wire.CutRevoked(reply.Body)
	for _, c := range calls {
		c.answered(reply)
		reply.Body = wire.WithRevoked(revoked, nil) // its shadowed keys are noted once
	}
}

// applyLocally stores this node's own copy of cells that another leader has made. calls are one hint, or
// any number of other copies, and the driver is held for each.
func (r *replication) applyLocally(calls []*writeCall) {
	b := &replica.ApplyBatch{Cells: r.cellsOf(calls), Purpose: r.purpose}
	if c := calls[0]; c.kind() == peer.KindHint {
		b.For, b.IgnoreHintLimit = c.owner, c.force
	}
	b.Done = func(err error) {
		revoked := r.q.leadership.Epochs().Revoked(r.q.router.Self())
		answerAll(calls, peer.Reply{Body: wire.WithRevoked(uint64(revoked), wire.AppendApplied(nil, 0, b.Shadowed)), Err: err})
	}
	r.q.replica.Apply(b)
}
