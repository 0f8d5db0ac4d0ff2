package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// Write applies the operations to the local replica, in order, and replicates the results to
// the other owners, current and pending. It fills in each outcome: stored on W nodes, which
// need not include this one, or why not. For an owner that is silent or fails, a fallback
// stores a hint, which counts if too few owners are left. That goes on in the background after
// Write has returned.
//
// A node that is not a current owner runs a write only as a stand-in: if it can reach no owner, or
// the write's origin can reach none.
//
// A write first waits for admission at all of its owners (admission.go). From then on Write
// returns within the request's time limit, or ctx's if that is earlier, plus the transfer time
// of large values. It waits longer, up to wire.MaxBusy, for nodes that are busy but making
// progress. It also waits for as long as an operation is queued at the local replica, because
// until then the operation's outcome is open.
//
// Under req.Lock the operations are only prepared, and nothing is replicated.
func (q *Quorums) Write(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	if req.Lock == nil && q.spansLanes(writes) {
		q.writeByLane(ctx, req, writes)
		return
	}
	d := q.writers.Get().(*writeDriver)
	d.origin, d.lock, d.batch.Shared = req.Origin, req.Lock, req.Shared
	if d.lock == nil { // a lock holder skips admission control: other requests are waiting for its lock
		d.admit(ctx, req.Limits, writes)
	}
	first := d.acquireLeadership(writes)
	defer q.writesInFlight.Begin().End()
	v, now := q.router.View(), time.Now()
	d.Limits, d.ships = q.router.Bounds(ctx, req.Limits, now), q.link != nil && v.Ring.HasOtherSites()
	refusal := route.ErrBusy
	if first && now.Before(d.Deadline) && !req.Limits.TooLate(now) {
		refusal = q.opts.Panics.Catch(func() { d.plan(ctx, &v, writes) })
	}
	if refusal != nil {
		d.refuseAll(writes, refusal)
		return
	}
	if d.fillBatch(writes) {
		if d.lock != nil {
			d.prepareLocked()
		} else {
			d.run(ctx)
		}
		var ran uint64
		for n := range d.batch.Ops {
			w, op := &writes[d.ops[n].write], &d.batch.Ops[n]
			u := &w.Update
			u.Next, u.Delta, u.Dot, u.Number, u.Err = op.Next, op.Delta, op.Dot, op.Number, op.Err
			if w.Err = d.outcome(n); w.Err != ErrDeferred {
				ran++
			}
		}
		q.Counters.Writes.Add(ran)
	} else {
		d.claims.releaseAll()
	}
	for i := range writes {
		if err := writes[i].Err; err != nil && route.RefusedLocally(err) {
			q.router.Degrade("", err)
		}
		if d.lock != nil {
			d.lock.Fail(writes[i].Err)
		}
	}
	d.awaitFollowers()
	blind, shadowed := d.blindWrites(writes)
	otherSite := d.otherSite
	d.releaseLeadership()
	d.Leave()
	if otherSite != nil {
		q.awaitOtherSite(ctx, &req, writes, otherSite, now)
	}
	if again := q.findShadowed(blind, shadowed); len(again) > 0 {
		q.restampWrites(ctx, &req, writes, again, shadowed)
	}
	if len(shadowed) > 0 {
		q.resendValues(ctx, req, writes, shadowed)
	}
}

// plan sorts the writes into groups, and reads the keys that have to be read first. It stores
// nothing of the writes.
func (d *writeDriver) plan(ctx context.Context, v *route.View, writes []Write) {
	d.keys.reset(len(writes))
	if len(writes) > 1 && d.q.replica.ReadsAreSlow() {
		d.q.replica.Prefetch(WrittenKeys(writes))
	}
	for i := range writes {
		w := &writes[i]
		w.Err = d.addWrite(v, w, i)
	}
	d.readSlotsTogether(writes)
	d.readFirst(ctx, v)
	d.failSlotsTogether(writes)
	d.confirmExpiries(ctx, v, writes)
}

// refuseAll ends a batch of which nothing was begun.
func (d *writeDriver) refuseAll(writes []Write, err error) {
	for i := range writes {
		writes[i].Err = err
	}
	if d.lock != nil {
		d.lock.Fail(err)
	}
	d.claims.releaseAll()
	d.releaseLeadership()
	d.Leave()
}

// writeDriver runs one batch of writes, or replicates one commit. Between run and applied it
// belongs to the replica's lanes.
type writeDriver struct {
	route.Driver
	q          *Quorums
	origin     string // of forwarded writes; "": none
	lock       *Lock  // of the cross-slot transaction that the writes belong to; nil: none
	claims     claims
	led        []uint16 // slots whose leadership is held until the writes are over
	term       uint64   // in which it was acquired
	keys       keyset
	places     []place    // of the writes that are not refused yet
	ops        []place    // of the batch's operations
	states     []keyState // by index in keys
	groups     []writeGroup
	nodes      []string // scratch for groupFor: the other reachable nodes, current owners first
	batch      replica.UpdateBatch
	cells      []wire.KeyedCell
	deltas     []delta
	inTxn      bool          // the writes are a transaction's
	firstHedge time.Duration // the shortest hedge delay of any leg; 0: there are no fallbacks
	began      time.Time     // when the batch was given to the local replica
	appliedAt  time.Time     // when it was applied there
	ships      bool          // the writes are new, and there are other sites
	otherSite  *siteWait     // nil: no write waits for another site
	idle       chan struct{} // of a commit: closed once no message is under way any more
	// Guarded by Mu, as Limits are from run on.
	legs     []*writeLeg
	stage    stage
	refusal  error           // of the whole batch
	drains   bool            // see [route.Quorum.Drains]
	diskFull string          // the error text of a node whose disk is full
	shadowed []wire.Shadowed // as the acknowledgements have reported them
	open     int             // groups without an outcome
	overdue  bool            // the time is over, and the caller only waits for stage to leave queued
}

// stage is how far the local replica has got with the batch.
type stage uint8

const (
	queued  stage = iota // nothing is known yet
	applied              // applied here, and sent to the other nodes
	durable              // synced here, or known to have failed
	refused              // nothing was stored
)

// place links an operation to the caller's Write and to its key.
type place struct {
	write int   // the caller's index
	key   int32 // index in writeDriver.keys and states
}

// keyState is one key of one group. However many operations a batch has on the key, one cell
// carries them to the other owners.
type keyState struct {
	cell   *version.Cell
	base   *wire.Base // of the first of the deltas in cell; nil: not known
	r      int        // the R to read it at before the write; 0: it is not read
	strict bool       // as in Write
	// fields are the fields that its operations need to know; nil: all.
	fields   [][]byte
	origin   command.OriginState
	diverged bool  // the replicas have diverged, and only fields were compared
	err      error // why the key could not be read first

	expiryIsFinal bool // see confirmExpiries
	twoSites      bool // an operation on it waits for a second site
}

// writeGroup is those operations of a batch that are replicated together: they have the same
// owners and W, and the same fallbacks if some owner is unreachable.
type writeGroup struct {
	copies      // guarded by writeDriver.Mu from run on
	set         int
	owner       bool // the writer is a current owner; else it is a stand-in
	allOwnersUp bool // no fallback is needed yet, so keys with other fallbacks may join
	lostPending int  // pending owners that cannot be reached
	reached     int  // nodes that can be reached, counted at least up to W
	keys        []int32

	cells []wire.KeyedCell // of a commit; those of a Write are in its keys' states

	// body is the frames to send, each a peer.KindApply request. A large one is never reused, because
	// the connections may share it ([peer.Peers.Call]).
	body   []byte
	frames []frame

	lostCopy bool // some node has not stored what it was sent; guarded by writeDriver.Mu
}

func (q *Quorums) newWriter() any {
	d := &writeDriver{q: q}
	d.Init(d, &q.writers)
	d.batch.Applied = d.applied
	d.batch.Durable = d.durable
	return d
}

// Reset drops all references to the batch, and keeps the driver's memory.
func (d *writeDriver) Reset() {
	if d.idle != nil {
		close(d.idle)
		d.idle = nil
	}
	for i := range d.groups {
		g := &d.groups[i]
		clear(g.legs)
		clear(g.cells)
		g.cells = g.cells[:0]
		g.keys, g.body, g.frames = g.keys[:0], route.KeepSmall(g.body), g.frames[:0]
		g.lostCopy = false
		g.copies = copies{legs: g.legs[:0], hedgeDelays: g.hedgeDelays[:0]}
	}
	clear(d.states)
	clear(d.batch.Ops)
	clear(d.cells)
	clear(d.deltas)
	clear(d.nodes)
	d.keys.reset(0)
	d.places, d.ops, d.states, d.groups = d.places[:0], d.ops[:0], d.states[:0], d.groups[:0]
	d.batch.Ops, d.cells, d.deltas, d.legs, d.claims = d.batch.Ops[:0], d.cells[:0], d.deltas[:0], d.legs[:0], d.claims[:0]
	d.ships, d.otherSite, d.drains = false, nil, false
	d.shadowed, d.lock, d.led, d.batch.Unconfirmed = nil, nil, d.led[:0], nil
	d.inTxn, d.firstHedge, d.stage, d.refusal, d.diskFull, d.open, d.overdue = false, 0, queued, nil, "", 0, false
}

// addWrite adds the i-th write to the batch, or returns why it cannot run here and now.
func (d *writeDriver) addWrite(v *route.View, w *Write, i int) error {
	if v.Ring == nil {
		return ring.ErrLoading
	}
	if err := v.Ring.CheckServes(); err != nil && w.Mode != Committed {
		return err
	}
	q, u := d.q, &w.Update
	if d.lock == nil {
		if err := q.locks.WriteRefusal(u.Key.Slot); err != nil && !w.FillsCopy {
			return err
		}
		if err := v.Ring.CheckWrite(u.Key.DB); err != nil && w.Mode.stores() && w.Mode != Committed { // under a lock, the commit checks
			return err
		}
		if w.TwoSites && w.Mode.stores() && d.otherSite == nil {
			d.otherSite = newSiteWait(nil)
		}
	}
	p := v.Ring.Lookup(u.Key.Slot)
	owner := slices.Contains(p.Owners, q.router.Self())
	if !owner && !q.router.MayStandIn(v, p, w.StandIn) {
		return route.ErrNotOwner
	}
	need := q.router.WriteQuorum(w.W, p.Width)
	n := d.groupFor(v, p, need, q.router.Self(), owner)
	if g := &d.groups[n]; g.reached < need {
		q.Counters.NoQuorum.Add(1)
		if w.Mode.isRead() {
			return &route.NoQuorumError{Op: "transaction", Need: need, Got: g.reached}
		}
		return &route.NoQuorumError{Op: "write", Need: need, Got: g.reached}
	}
	if err := d.awaitStalled(u.Key.Slot, need); err != nil {
		return err
	}
	if !owner {
		q.Counters.StandIns.Add(1)
	}
	at, isNew := d.keys.add(int32(n), u.Key)
	names := u.Projection.Names
	if isNew {
		d.states = append(d.states, keyState{fields: slices.Clip(names), origin: w.OriginState})
		d.groups[n].keys = append(d.groups[n].keys, at)
	} else if state := &d.states[at]; state.fields != nil && names != nil {
		state.fields = append(state.fields, names...)
	} else {
		state.fields = nil
	}
	if w.Mode.ReadsFirst() || owner && q.mustReadFirst(w) {
		d.states[at].r = max(d.states[at].r, q.router.ReadQuorum(w.R, p.Width))
	}
	if w.Mode == Strict {
		d.states[at].r, d.states[at].strict = max(d.states[at].r, q.strictQuorum(v, p)), true
	}
	d.places = append(d.places, place{i, at})
	return nil
}

// groupFor returns the index of the group for cells of p's slots at W = need. writer is the node that
// has made the cells: this node, except in a commit. owner says whether the writer is a current owner.
func (d *writeDriver) groupFor(v *route.View, p *ring.Preference, need int, writer string, owner bool) int {
	q, self := d.q, d.q.router.Self()
	for i := range d.groups {
		g := &d.groups[i]
		if g.set == p.Set && g.tally.need == need && g.legs[0].node == writer && (g.allOwnersUp || slices.Equal(g.fallbacks, q.writeFallbacks(p, need))) {
			return i
		}
	}
	d.groups = route.Grow(d.groups)
	g := &d.groups[len(d.groups)-1]
	g.set, g.lostPending, g.owner, g.fallbacks = p.Set, 0, owner, q.writeFallbacks(p, need)
	g.legs = append(g.legs, leg{node: writer})
	if owner { // a stand-in's origin reaches no owner either, so it is of no use as a proxy
		g.legs[0].owner, g.origin = writer, d.origin
	}
	others := q.router.RankedOwners(v.Ring, p)
	d.nodes = d.nodes[:0]
	if writer != self {
		others = slices.DeleteFunc(slices.Clone(others), func(o string) bool { return o == writer })
		if slices.Contains(p.Owners, self) {
			d.nodes = append(d.nodes, self)
		}
	}
	d.nodes = q.router.AppendReachable(d.nodes, v, others)
	direct := len(d.nodes)
	d.nodes = q.router.AppendProxied(d.nodes, g.origin, others)
	current := len(d.nodes)
	for i, o := range d.nodes {
		g.legs = append(g.legs, leg{node: o, owner: o, proxied: i >= direct})
	}
	for _, o := range p.Pending {
		switch {
		case o == writer:
		case (o == self || q.peers.Up(o)) && len(d.nodes) < route.MaxNodesPerRequest-1:
			d.nodes = append(d.nodes, o)
			g.legs = append(g.legs, leg{node: o})
		default:
			g.lostPending++
		}
	}
	for _, o := range others {
		if !slices.Contains(d.nodes[:current], o) {
			g.addMissingOwner(o)
		}
	}
	// W may count an owner that has lost its data and is pending again (ring.Preference.Width).
	// If W exceeds the current owners, a fallback covers for such an owner.
	for i := 0; i < need-len(p.Owners) && i < len(p.Pending); i++ {
		g.addMissingOwner(p.Pending[i])
	}
	g.allOwnersUp = owner && len(g.legs) == 1+len(d.nodes)
	d.initTally(g, p, need, current)
	return len(d.groups) - 1
}

// initTally makes a group's tally, and counts the reachable nodes. The voters are the writer
// and the current owners, d.nodes[:current].
func (d *writeDriver) initTally(g *writeGroup, p *ring.Preference, need, current int) {
	q, writer := d.q, g.legs[0].node
	g.tally = newTally(need, bit(1+current)-1)
	g.tally.groups, g.tally.loose = jointGroups(p, need, writer, d.nodes[:current]), true
	if q.replica.OnlyCoordinatorSyncs() {
		g.tally.required = bit(0)
	}
	g.awaited = d.awaitedOrigin(d.nodes[:current], need)
	if len(g.fallbacks) > 0 {
		g.hedgeDelays = q.router.AppendHedgeDelays(g.hedgeDelays, peer.KindApply, q.router.PeerName(writer))
		g.hedgeDelays = q.router.AppendHedgeDelays(g.hedgeDelays, peer.KindApply, d.nodes...)
		if late := slices.Min(g.hedgeDelays); d.firstHedge == 0 || late < d.firstHedge {
			d.firstHedge = late
		}
	}
	if g.reached = 1 + current; g.reached < need {
		g.reached = q.router.CountReachable(need, p.Owners, g.fallbacks)
	}
}

// readFirstError returns the error of the quorum read before a write, if that error keeps the
// write from running. An error that reroutes one write to another node applies to all writes of
// the key, so that they keep their order.
func (d *writeDriver) readFirstError(w *Write, pl place) error {
	if err := d.states[pl.key].err; err != nil && (w.Mode.ReadsFirst() || route.NotStarted(err)) {
		return err
	}
	return nil
}

// fillBatch puts the writes that have no error into the replica's batch, and reports whether
// there are any.
func (d *writeDriver) fillBatch(writes []Write) bool {
	for _, pl := range d.places {
		w := &writes[pl.write]
		if w.Err = d.readFirstError(w, pl); w.Err != nil {
			continue
		}
		d.ops = append(d.ops, pl)
		d.batch.Ops = append(d.batch.Ops, w.Update)
		op := &d.batch.Ops[len(d.batch.Ops)-1]
		op.Owner, op.ExpiryIsFinal = d.groups[d.keys.keys[pl.key].group].owner, d.states[pl.key].expiryIsFinal
		op.Drains, d.drains = w.Drains, d.drains || w.Drains
		if !w.TwoSites {
			continue
		}
		if d.states[pl.key].twoSites = true; w.Mode.stores() { // the other site must be able to read the key by itself
			op.WithValue, op.Projection.Bytes = true, nil
		}
	}
	return len(d.ops) > 0
}

// run hands the batch to the local replica, which begins its replication, and waits for the outcome.
func (d *writeDriver) run(ctx context.Context) {
	d.began = time.Now()
	d.open = len(d.groups)
	d.trackConfirmation()
	d.Hold() // released by durable
	d.q.replica.Update(&d.batch)
	d.awaitQuorums(ctx, d.began)
}

// awaitQuorums waits until every group has its outcome or the time is over. Meanwhile it hedges:
// fallbacks get the copies of owners that have fallen silent.
func (d *writeDriver) awaitQuorums(ctx context.Context, began time.Time) {
	for paused := false; ; {
		d.Mu.Lock()
		now := time.Now()
		next := d.Deadline
		late := ctx.Err() != nil || !now.Before(d.Last)
		if !late && !now.Before(d.Deadline) {
			late, next = !paused && !d.mayStillSucceed(now), route.Earlier(d.Last, now.Add(route.FairWait))
		}
		next = d.limitExtraWait(now, next)
		decided := d.stage != queued
		done := decided && (d.open == 0 || late)
		d.overdue = late && !decided
		first := len(d.legs)
		switch {
		case late || d.firstHedge == 0:
		case decided:
			next = d.hedge(now, next)
		default:
			next = route.Earlier(next, now.Add(d.firstHedge))
		}
		hedges := d.legs[first:]
		d.Mu.Unlock()
		d.sendLegs(hedges)
		switch {
		case done:
			d.q.Counters.WriteWaits.Add(now.Sub(began), 1)
			if d.ships {
				d.q.waited.Add(int64(now.Sub(began)))
				d.q.waits.Add(1)
			}
			if late {
				d.degradeIfStuck(now, applied, d.appliedAt, route.ErrSlowDisk)
			}
			return
		case len(hedges) > 0: // go round again: the new legs have hedge times of their own
		case late:
			d.degradeIfStuck(now, queued, d.began, errOverdue)
			d.Sleep(ctx, time.Time{}) // the replica still uses the operations
		default:
			paused = d.Sleep(ctx, next)
		}
	}
}

// outcome returns what became of the batch's n-th operation.
func (d *writeDriver) outcome(n int) error {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	op := &d.batch.Ops[n]
	group := &d.groups[d.keys.keys[d.ops[n].key].group]
	switch {
	case d.stage == refused:
		return d.refusal
	case op.Err != nil:
		return op.Err
	case len(d.led) > 0 && d.term != d.q.leadership.Term(): // the next leader may have given out the same number or job
		return &route.UncertainError{W: group.tally.need}
	case op.Delta == nil || group.result == quorumMet:
		return nil
	}
	d.q.Counters.Uncertain.Add(1)
	return &route.UncertainError{K: group.tally.acks(), W: group.tally.need, Dot: op.Dot, Silent: group.unacknowledged(d.q.router.Self()), Why: d.diskFull}
}

// mayStillSucceed reports whether all quorums may still be met although the deadline has
// passed. d.Mu is held.
func (d *writeDriver) mayStillSucceed(now time.Time) bool {
	if d.stage == queued {
		return d.q.replicaProgressing(now)
	}
	for i := range d.groups {
		if !d.groups[i].mayStillSucceed(now, d.q.router) {
			return false
		}
	}
	return true
}

// replicaProgressing reports whether the local replica is merely busy, or holds writes back for
// a slot lock.
func (q *Quorums) replicaProgressing(now time.Time) bool {
	return q.router.Progressing("", now) || q.locks.AnyLocked()
}

// degradeIfStuck degrades this node if the caller has waited in vain for the local replica: the
// batch has been at a stage for at least route.FairWait, and the replica is making no progress.
func (d *writeDriver) degradeIfStuck(now time.Time, at stage, since time.Time, why error) {
	d.Mu.Lock()
	own := d.stage == at && d.open > 0 && now.Sub(since) >= route.FairWait
	d.Mu.Unlock()
	if own && !d.q.replicaProgressing(now) {
		d.q.router.Degrade("", why)
	}
}

// failSlotsTogether fails all writes of a transaction on a slot if one of them was refused, or
// its key could not be read first.
func (d *writeDriver) failSlotsTogether(writes []Write) {
	if d.inTxn = writes[0].InTxn; !d.inTxn {
		return
	}
	failed := map[uint16]error{}
	for i := range writes {
		if w := &writes[i]; w.Err != nil {
			failed[w.Update.Key.Slot] = w.Err
		}
	}
	for _, pl := range d.places {
		w := &writes[pl.write]
		if err := d.readFirstError(w, pl); err != nil {
			failed[w.Update.Key.Slot] = err
		}
	}
	d.places = slices.DeleteFunc(d.places, func(pl place) bool {
		w := &writes[pl.write]
		w.Err = failed[w.Update.Key.Slot]
		return w.Err != nil
	})
}

var errOverdue = errors.New("the local replica has not begun the write in time")
