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
	"github.com/dynaring/dynaring/storage/version"
)

// Write carries the operations out on the local replica, in order, and sends the results to
// the other owners, present and coming. It fills in each outcome: stored on W nodes, which
// need not include this one, or why not. Fallbacks cover for owners that are down, late or
// fail. Each keeps a hint for one owner, and its copy counts like an owner's. Answers that
// come after Write has returned still count, and fallbacks still cover for owners that fail
// then.
//
// A node that is no present owner carries a write out only as a stand-in: where it can
// reach no owner, or where the node that passed the write on says that it can reach none.
//
// A write begins when all of these nodes have room for it (flow.go). From then on Write
// returns within the request's time limit, or ctx's if that is earlier, plus an allowance
// for large values. It waits longer, up to wire.MaxBusy, while the nodes that it needs
// are busy with other work. It also waits while the local replica has taken an operation
// but not decided it, because until then nobody can say what becomes of the operation.
func (q *Quorums) Write(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	d := q.writers.Get().(*writeDriver)
	d.sender, d.turn = req.Origin, req.Lock
	if d.turn == nil { // nobody waits for room while others wait for its turn
		d.enter(ctx, req.Limits, writes)
	}
	first := d.alone(writes)
	defer q.generations.begin().end()
	v, now := q.router.View(), time.Now()
	d.Limits = q.router.Bounds(ctx, req.Limits, now)
	refusal := route.ErrBusy
	if first && now.Before(d.Deadline) && !req.Limits.TooLate(now) {
		refusal = q.opts.Panics.Catch(func() { d.plan(ctx, &v, writes) })
	}
	if refusal != nil {
		d.refuseAll(writes, refusal)
		return
	}
	if d.fill(writes) {
		if !d.turn.IsScratch() {
			q.Counters.Writes.Add(uint64(len(d.batch.Ops)))
		}
		if d.turn != nil {
			d.try()
		} else {
			d.run(ctx)
		}
		for n := range d.batch.Ops {
			w, op := &writes[d.ops[n].write], &d.batch.Ops[n]
			u := &w.Update
			u.Next, u.Delta, u.Dot, u.Number, u.Err = op.Next, op.Delta, op.Dot, op.Number, op.Err
			w.Err = d.outcome(n)
		}
	} else {
		d.claims.end()
	}
	for i := range writes {
		if err := writes[i].Err; err != nil && route.RefusedLocally(err) {
			q.router.Degrade("", err)
		}
		if d.turn != nil {
			d.turn.Fail(writes[i].Err)
		}
	}
	d.awaitFollowers()
	outdone := d.outdone(writes)
	d.releaseLeadership()
	d.Leave()
	q.renew(ctx, &req, writes, outdone)
}

// plan sorts the writes into groups, and reads the keys that have to be read first. It stores
// nothing of the writes.
func (d *writeDriver) plan(ctx context.Context, v *route.View, writes []Write) {
	d.set.reset(len(writes))
	for i := range writes {
		w := &writes[i]
		w.Err = d.add(v, w, i)
	}
	d.readTogether(writes)
	d.check(ctx, v)
	d.agree(writes)
}

// refuseAll ends a batch of which nothing was begun.
func (d *writeDriver) refuseAll(writes []Write, err error) {
	for i := range writes {
		writes[i].Err = err
	}
	if d.turn != nil {
		d.turn.Fail(err)
	}
	d.claims.end()
	d.releaseLeadership()
	d.Leave()
}

// writeDriver carries out one batch. Between run and Applied it belongs to
// the replica's lanes.
type writeDriver struct {
	route.Driver
	q        *Quorums
	sender   string // the node that has passed the writes on; "": this node's clients sent them
	turn     *Lock  // of the transaction over several slots that the writes belong to; nil: they belong to none
	claims   claims
	led      []uint16 // slots that this node leads alone until the writes are over
	set      keyset
	places   []place // of the writes that are not refused yet
	ops      []place // of the batch's operations
	units    []unit  // by number in set
	groups   []writeGroup
	nodes    []string // of the group that is being made: the others that can be called, present owners first
	batch    replica.UpdateBatch
	cells    []wire.KeyedCell
	deltas   []delta
	together bool          // the writes are a transaction's
	look     time.Duration // no owner is late before; 0: there is no fallback to cover for one
	began    time.Time     // when the batch was given to the local replica
	born     time.Time     // when it was applied there
	// Guarded by mu, as limits are from run on.
	legs    []*writeLeg
	stage   stage
	refusal error           // of the whole batch
	full    string          // what a node said whose disk is full
	others  []wire.Shadowed // the writes that other nodes show instead of those of the batch
	open    int             // groups without an outcome
	overdue bool            // the caller's time is over: it only waits until stage is no longer queued
}

// stage is how far the local replica is with the batch.
type stage uint8

const (
	queued  stage = iota // nothing is known yet
	sent                 // applied here, and sent to the others
	settled              // durable here, or known not to be
	refused              // nothing was stored
)

// place is where one operation belongs.
type place struct {
	write int   // the caller's number
	unit  int32 // its key within its group
}

// unit is one key of one group: however many operations a batch has on it,
// one cell carries them to the other owners.
type unit struct {
	cell *version.Cell
	r    int // the R to read it at before the write; 0: it is not read
	// names are the fields that its operations need to know; nil: all.
	names [][]byte
	held  command.OriginState
	apart bool  // only these were compared
	err   error // why its checked operations cannot be carried out
}

// writeGroup is the operations of a batch that have the same owners and W, and,
// where some owner is missing, the same fallbacks.
type writeGroup struct {
	copies  // from run on writeDriver.mu guards them
	set     int
	owner   bool // this node is a present owner; else it stands in
	whole   bool // all owners can be called: no fallback is needed yet, and their order does not matter
	lost    int  // coming owners that cannot be called
	reached int  // nodes that can be, up to the W of them that are needed
	units   []int32

	// body is the frames to send, in the format of KindApply. Each ends at one of ends.
	body []byte
	ends []int
	owed []*unsure // what these take along, and, if owes is set, themselves
	owes bool
}

func (q *Quorums) newWriter() any {
	d := &writeDriver{q: q}
	d.Init(d, &q.writers)
	d.batch.Applied = d.applied
	d.batch.Durable = d.durable
	return d
}

// Reset lets go of everything that is not the driver's own.
func (d *writeDriver) Reset() {
	for i := range d.groups {
		g := &d.groups[i]
		clear(g.legs)
		g.units, g.body, g.ends = g.units[:0], route.KeepSmall(g.body), g.ends[:0]
		g.owed, g.owes = nil, false
		g.copies = copies{legs: g.legs[:0], waits: g.waits[:0]}
	}
	clear(d.units)
	clear(d.batch.Ops)
	clear(d.cells)
	clear(d.deltas)
	clear(d.nodes)
	d.set.reset(0)
	d.places, d.ops, d.units, d.groups = d.places[:0], d.ops[:0], d.units[:0], d.groups[:0]
	d.batch.Ops, d.cells, d.deltas, d.legs, d.claims = d.batch.Ops[:0], d.cells[:0], d.deltas[:0], d.legs[:0], d.claims[:0]
	d.others, d.turn, d.led = nil, nil, d.led[:0]
	d.together, d.look, d.stage, d.refusal, d.full, d.open, d.overdue = false, 0, queued, nil, "", 0, false
}

// add puts a write into the batch, unless it cannot be carried out here and
// now.
func (d *writeDriver) add(v *route.View, w *Write, i int) error {
	if v.Ring == nil {
		return route.ErrLoading
	}
	q, u := d.q, &w.Update
	if d.turn == nil {
		if err := q.locks.WriteRefusal(u.Key.Slot); err != nil {
			return err
		}
	}
	p := v.Ring.Lookup(u.Key.Slot)
	owner := slices.Contains(p.Owners, q.router.Self())
	if !owner && !q.router.MayStandIn(v, p, w.StandIn) {
		return route.ErrNotOwner
	}
	need := q.router.WriteQuorum(w.W, p.Width)
	n := d.group(v, p, need, owner)
	if g := &d.groups[n]; g.reached < need {
		q.Counters.NoQuorum.Add(1)
		if call, ok := u.Operation.(*command.Call); ok && call.Class == command.Reading { // in a transaction
			return &route.NoQuorumError{Op: "turn", Need: need, Got: g.reached}
		}
		return &route.NoQuorumError{Op: "write", Need: need, Got: g.reached}
	}
	if !owner {
		q.Counters.StandIns.Add(1)
	}
	at, isNew := d.set.add(int32(n), u.Key)
	names := u.Projection.Names
	if isNew {
		d.units = append(d.units, unit{names: slices.Clip(names), held: w.OriginState})
		d.groups[n].units = append(d.groups[n].units, at)
	} else if unit := &d.units[at]; unit.names != nil && names != nil {
		unit.names = append(unit.names, names...)
	} else {
		unit.names = nil
	}
	if !d.turn.IsScratch() && (w.ReadFirst || owner && q.looks(w)) {
		d.units[at].r = max(d.units[at].r, q.router.ReadQuorum(w.R, p.Width))
	}
	d.places = append(d.places, place{i, at})
	return nil
}

// group returns the number of the group for writes to p at W = need.
func (d *writeDriver) group(v *route.View, p *ring.Preference, need int, owner bool) int {
	q := d.q
	for i := range d.groups {
		g := &d.groups[i]
		if g.set == p.Set && g.tally.need == need && (g.whole || slices.Equal(g.fallbacks, q.standIns(p, need))) {
			return i
		}
	}
	d.groups = route.Grow(d.groups)
	g := &d.groups[len(d.groups)-1]
	g.set, g.lost, g.owner, g.fallbacks = p.Set, 0, owner, q.standIns(p, need)
	g.legs = append(g.legs, leg{node: q.router.Self()})
	if owner { // a stand-in's sender reaches no owner either
		g.legs[0].owner, g.sender = q.router.Self(), d.sender
	}
	others := q.router.RankedOwners(v.Ring, p)
	d.nodes = q.router.AppendReachable(d.nodes[:0], v, others)
	direct := len(d.nodes)
	d.nodes = q.router.AppendProxied(d.nodes, g.sender, others)
	present := len(d.nodes)
	for i, o := range d.nodes {
		g.legs = append(g.legs, leg{node: o, owner: o, through: i >= direct})
	}
	for _, o := range p.Coming {
		switch {
		case o == q.router.Self():
		case q.peers.Up(o) && len(d.nodes) < route.MaxOwners-1:
			d.nodes = append(d.nodes, o)
			g.legs = append(g.legs, leg{node: o})
		default:
			g.lost++
		}
	}
	for _, o := range others {
		if !slices.Contains(d.nodes[:present], o) {
			g.miss(o)
		}
	}
	// W may count an owner that lost its data and is coming again (ring.Preference.Width).
	// Where W needs more than the present owners, a fallback covers for it.
	for i := 0; i < need-len(p.Owners) && i < len(p.Coming); i++ {
		g.miss(p.Coming[i])
	}
	g.whole = owner && len(g.legs) == 1+len(d.nodes)
	d.count(g, p, need, present)
	return len(d.groups) - 1
}

// count makes a group's tally, in which this node and the first of the others vote, and
// counts the nodes that can be reached.
func (d *writeDriver) count(g *writeGroup, p *ring.Preference, need, present int) {
	q := d.q
	g.tally = newTally(need, bit(1+present)-1)
	g.tally.groups, g.tally.loose = q.joint(p, need, d.nodes[:present]), true
	if q.replica.OnlyCoordinatorSyncs() {
		g.tally.must = bit(0)
	}
	g.awaited = d.awaited(d.nodes[:present], need)
	if len(g.fallbacks) > 0 {
		g.waits = q.router.AppendHedgeDelays(g.waits, wire.KindApply, "")
		g.waits = q.router.AppendHedgeDelays(g.waits, wire.KindApply, d.nodes...)
		if late := slices.Min(g.waits); d.look == 0 || late < d.look {
			d.look = late
		}
	}
	if g.reached = 1 + present; g.reached < need {
		g.reached = q.router.CountReachable(need, p.Owners, g.fallbacks)
	}
}

// failed returns why a write is not carried out after its key was read, or could not be; nil: it is. If another
// node is to carry out some, it does so with all writes to the key, in their order.
func (d *writeDriver) failed(w *Write, pl place) error {
	if err := d.units[pl.unit].err; err != nil && (w.ReadFirst || route.NotStarted(err)) {
		return err
	}
	return nil
}

// fill makes the batch of those writes that have no error yet, and reports whether there
// are any.
func (d *writeDriver) fill(writes []Write) bool {
	for _, pl := range d.places {
		w := &writes[pl.write]
		if w.Err = d.failed(w, pl); w.Err != nil {
			continue
		}
		d.ops = append(d.ops, pl)
		d.batch.Ops = append(d.batch.Ops, w.Update)
		d.batch.Ops[len(d.batch.Ops)-1].Owner = d.groups[d.set.keys[pl.unit].group].owner
	}
	return len(d.ops) > 0
}

// run hands the batch to the local replica and waits until every group has its outcome or
// the time is over. Meanwhile it has fallbacks cover for owners that are late.
func (d *writeDriver) run(ctx context.Context) {
	d.began = time.Now()
	d.open = len(d.groups)
	d.Hold() // until Durable
	d.q.replica.Update(&d.batch)
	for heldUp := false; ; {
		d.Mu.Lock()
		now := time.Now()
		next := d.Deadline
		late := ctx.Err() != nil || !now.Before(d.Last)
		if !late && !now.Before(d.Deadline) {
			late, next = !heldUp && !d.promising(now), route.Earlier(d.Last, now.Add(route.FairWait))
		}
		next = d.awaitSender(now, next)
		decided := d.stage != queued
		done := decided && (d.open == 0 || late)
		d.overdue = late && !decided
		first := len(d.legs)
		switch {
		case late || d.look == 0:
		case decided:
			next = d.coverLate(now, next)
		default:
			next = route.Earlier(next, now.Add(d.look))
		}
		covers := d.legs[first:]
		d.Mu.Unlock()
		d.send(covers)
		switch {
		case done:
			if late {
				d.blame(now, sent, d.born, route.ErrSlowDisk)
			}
			return
		case len(covers) > 0: // look again at once: the new legs have times of their own
		case late:
			d.blame(now, queued, d.began, errOverdue)
			d.Sleep(ctx, time.Time{}) // the replica still uses the operations
		default:
			heldUp = d.Sleep(ctx, next)
		}
	}
}

// outcome returns what became of the batch's n-th operation.
func (d *writeDriver) outcome(n int) error {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	op := &d.batch.Ops[n]
	group := &d.groups[d.set.keys[d.ops[n].unit].group]
	switch {
	case d.stage == refused:
		return d.refusal
	case op.Err != nil:
		return op.Err
	case op.Delta == nil || group.result == enough:
		return nil
	}
	d.q.Counters.Uncertain.Add(1)
	return &route.UncertainError{K: group.tally.acks(), W: group.tally.need, Dot: op.Dot, Silent: group.unacknowledged(d.q.router.Self()), Why: d.full}
}

// promising reports whether the outcome may still come although the deadline is over. d.mu
// is held.
func (d *writeDriver) promising(now time.Time) bool {
	if d.stage == queued {
		return d.q.storesHere(now)
	}
	for i := range d.groups {
		if !d.groups[i].promising(now, d.q.router) {
			return false
		}
	}
	return true
}

// storesHere reports whether this node's replica is only busy, or lets work wait for a transaction's turn.
func (q *Quorums) storesHere(now time.Time) bool {
	return q.router.Progressing("", now) || q.locks.AnyLocked()
}

// blame makes this node pass itself over for a while if the caller has waited in vain for
// its own replica: the batch has been stuck at a stage for at least FairWait, and the
// replica is not busy with other work.
func (d *writeDriver) blame(now time.Time, at stage, since time.Time, why error) {
	d.Mu.Lock()
	own := d.stage == at && d.open > 0 && now.Sub(since) >= route.FairWait
	d.Mu.Unlock()
	if own && !d.q.storesHere(now) {
		d.q.router.Degrade("", why)
	}
}

// agree fails all writes of a transaction on a slot if one of them cannot be carried out
// because its key could not be read first.
func (d *writeDriver) agree(writes []Write) {
	if d.together = writes[0].InTxn; !d.together {
		return
	}
	failed := map[uint16]error{}
	for _, pl := range d.places {
		w := &writes[pl.write]
		if err := d.failed(w, pl); err != nil {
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
