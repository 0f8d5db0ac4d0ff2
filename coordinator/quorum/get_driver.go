package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file divides the keys of a read into groups, and polls the replicas of each group.

// readDriver reads one batch of keys. Only the caller uses it, except for the Driver's inbox.
type readDriver struct {
	route.Driver
	q           *Quorums
	leader      *Leader // of ordered reads
	ring        *ring.Ring
	origin      string           // of a forwarded read; "": none
	began       time.Time        // no cell that it reads is older than this
	readHereAt  time.Time        // when it has last read from the local replica
	rerouteBy   time.Time        // until when refused groups are read again (get_reroute.go)
	beforeWrite bool             // it reads for a write, so a fallback coordinator's own replica is brought up to date too
	epoch       leadership.Epoch // if it is not 0, the write is an update, so fallbacks count only as in leader_fence.go
	bypass      bool             // as in [Request]
	isLed       bool             // likewise; fallbacks then count only as for an update
	onlyQuorum  bool             // no group seeks hints
	items       []readItem
	groups      []readGroup
	first       int         // the groups before this one are resolved, or rerouted
	calls       []*readCall // the requests so far; those beyond its length are kept for reuse
	open        int         // groups without an outcome
	loaded      int         // bytes read from the local replica, counted against ReadBudget
	fetched     int         // bytes of whole cells from peers; counted apart, so that a batch can always fetch one
	buf         []byte      // a request; encoded says which one
	encoded     encoded
	asks        []wire.Query
	answers     []wire.Answer

	hasSnapshots, hasMonotonic bool // some item has inSnapshot, or monotonic

	awaitedRepairs []repair // of other owners, for monotonic reads
}

// readItem is one key.
type readItem struct {
	key        wire.Key
	projection version.Projection // the fields that are read
	tag        int                // the caller's index
	need       int                // R
	local      *version.Cell      // what this node's replica holds, if it votes
	withHints  *version.Cell      // local merged with this node's hints, if this node is not an owner
	cell       *version.Cell      // the answer
	behind     bool               // the local replica lacks a part of the answer, and has to be repaired
	missing    version.Mergeable  // what repairs it
	differsAt  string             // another owner that has sent a cell; "": none
	diverged   bool               // this replica and another each lack many of the other's writes
	postponed  bool               // local is a head, whose fields are loaded once the quorum is met
	mayDefer   bool
	monotonic  bool
	inSnapshot bool
	err        error

	ordered    bool
	leader     string        // as in [Read]
	leadersAge time.Duration // as that node has answered
	leadersNow int64         // likewise
	localAge   time.Duration // of aged, when the local replica was read; 0: it was not
	aged       *version.Cell // local, as it was then

	strict     bool // only owners vote
	optimistic bool // see OptimisticRead
	asFallback bool // this node runs the command in place of owners that its origin cannot reach
}

// readGroup is those keys of a batch that share a request: they have the same owners and R, and
// the same fallbacks if these have to answer. A group fits into one frame.
type readGroup struct {
	poll
	set          int
	size         int    // of its request, approximately
	tooFewOwners bool   // fewer owners than needed could be reached from the start
	notOwner     bool   // a node has answered that it does not own the slots
	asksAll      bool   // a node is far ahead, but cannot run a command instead: another owner may
	rerouted     bool   // so the items are read again, in other groups
	stamp        uint64 // from before the local replica was read: see rereadSnapshots
	items        []int32
	answers      []*readCall
}

func (q *Quorums) newReader() any {
	d := &readDriver{q: q}
	d.Init(d, &q.readers)
	d.Reset()
	return d
}

// Reset drops all references to the batch, and keeps the driver's memory.
func (d *readDriver) Reset() {
	for i := range d.groups {
		g := &d.groups[i]
		clear(g.answers)
		clear(g.targets)
		g.answers, g.items, g.poll = g.answers[:0], g.items[:0], poll{targets: g.targets[:0]}
		g.notOwner, g.rerouted, g.asksAll = false, false, false
	}
	for _, c := range d.calls {
		clear(c.got)
		c.got, c.Body, c.Err = c.got[:0], route.KeepSmall(c.Body), nil
	}
	d.hasSnapshots, d.hasMonotonic, d.onlyQuorum, d.isLed, d.epoch = false, false, false, false, 0
	clear(d.items)
	clear(d.asks)
	clear(d.answers)
	d.items, d.groups, d.calls = d.items[:0], d.groups[:0], d.calls[:0]
	d.asks, d.answers, d.buf = d.asks[:0], d.answers[:0], route.KeepSmall(d.buf)
	d.ring, d.origin, d.first, d.open, d.loaded, d.fetched, d.encoded, d.beforeWrite = nil, "", 0, 0, 0, 0, encoded{group: -1}, false
}

// addItem adds a key to the batch, before run.
func (d *readDriver) addItem(v *route.View, p *ring.Preference, it readItem) {
	d.ring, d.items = v.Ring, append(d.items, it)
	if d.beforeWrite { // only a fallback coordinator writes without being an owner
		d.items[len(d.items)-1].asFallback = !slices.Contains(p.Owners, d.q.router.Self())
	}
	d.addToGroup(v, p, int32(len(d.items)-1))
}

// addToGroup puts the n-th item into a group that has not been polled yet.
func (d *readDriver) addToGroup(v *route.View, p *ring.Preference, n int32) {
	need, size := d.items[n].need, askBytes+len(d.items[n].key.Key)
	seeksHints, leader := d.mayMissHints(v, p, &d.items[n]), d.items[n].leader
	for i := d.first; i < len(d.groups); i++ {
		g := &d.groups[i]
		if g.set == p.Set && g.tally.Need == need && g.seeksHints == seeksHints && g.size+size <= route.SoftFrameBytes &&
			(!g.tooFewOwners || slices.Equal(g.fallbacks, p.Fallbacks())) && (leader == "" || g.leader == "" || g.leader == leader) {
			if leader != "" && g.leader == "" { // its keys so far may ask any owner
				g.poll = d.q.newPoll(v, p, need, d.origin, leader, g.targets[:0])
				g.seeksHints = seeksHints
			}
			g.items = append(g.items, n)
			g.size += size
			return
		}
	}
	d.q.router.AwaitOwners(p, need)
	d.groups = route.Grow(d.groups)
	g := &d.groups[len(d.groups)-1]
	g.set, g.size, g.poll = p.Set, size, d.q.newPoll(v, p, need, d.origin, leader, g.targets)
	g.tooFewOwners, g.seeksHints = g.tally.Outcome() == tally.Missed, seeksHints
	g.items = append(g.items, n)
}

// newPoll returns a poll of the owners that can be reached, directly or through origin. It
// reuses the memory of targets.
func (q *Quorums) newPoll(v *route.View, p *ring.Preference, need int, origin, leader string, targets []string) poll {
	here, others := slices.Contains(p.Owners, q.router.Self()), q.router.RankedOwners(v.Ring, p)
	if !here {
		origin = "" // a fallback coordinator's origin reaches no owner either
	}
	targets = q.router.AppendReachable(targets, v, others)
	if leader != "" {
		targets = slices.Insert(slices.DeleteFunc(targets, func(node string) bool { return node == leader }), leaderPos-1, leader)
	}
	direct := (tally.Bit(len(targets)) - 1) << 1
	targets = q.router.AppendRelayed(targets, origin, others)
	owners := (tally.Bit(len(targets)) - 1) << 1
	relayed := owners &^ direct
	if here {
		owners |= tally.Bit(0)
	}
	t := tally.New(need, owners)
	t.Groups = tally.JointGroups(p, need, q.router.Self(), targets)
	if leader != "" {
		t.Required = tally.Bit(leaderPos)
	}
	return poll{self: q.router.Self(), leader: leader, origin: origin, tally: t, owners: owners, relayed: relayed, targets: targets, fallbacks: p.Fallbacks()}
}

// askBytes is the size of a wire.Query without its key.
const askBytes = 20

// run reads all items, and returns when each has its outcome or the time is over.
func (d *readDriver) run(ctx context.Context, within route.Limits) {
	now := time.Now()
	d.began, d.Limits = now, within
	d.rerouteBy = route.Earlier(now.Add(route.RingPatience), d.Last.Add(-d.q.router.Timeout()))
	if len(d.items) > 1 && !d.beforeWrite && d.q.replica.ReadsAreSlow() { // a write has prefetched its keys
		d.q.replica.Prefetch(d.localKeys)
	}
	d.readLarge()
	for d.pollGroups(ctx, now); d.reroute(ctx); {
		d.pollGroups(ctx, time.Now())
	}
}

// pollGroups asks the replicas of the groups from d.first on, and resolves these groups. The poll
// counts as begun at began.
func (d *readDriver) pollGroups(ctx context.Context, began time.Time) {
	now := began
	d.open = len(d.groups) - d.first
	for g := d.first; g < len(d.groups); g++ { // readLocal may append some
		if d.readLocal(g); len(d.groups[g].items) == 0 { // all are deferred
			d.groups[g].result = tally.Met
			d.open--
			continue
		}
		now = time.Now()
		if timeout := d.q.router.Timeout(); now.Sub(began) > timeout/4 { // this node is busy
			d.Deadline = d.AtLeast(timeout, now)
		}
		if group := &d.groups[g]; group.tooFewOwners {
			d.startSloppy(group)
		} else if group.seeksHints && !group.selfIsOwner() {
			d.readLocalHints(group)
		}
		d.advance(g, now)
	}
	for {
		d.collectAnswers(ctx)
		now = time.Now()
		if d.open == 0 || !now.Before(d.Last) || ctx.Err() != nil {
			break
		}
		next := d.Last // silent nodes are given up by then
		for g := d.first; g < len(d.groups); g++ {
			next = d.hedge(g, began, now, next)
		}
		if d.open > 0 {
			d.Sleep(ctx, next)
		}
	}
	d.q.Counters.ReadWaits.Add(now.Sub(began), 1)
	for g := d.first; g < len(d.groups); g++ {
		switch group := &d.groups[g]; {
		case len(group.items) == 0 || group.rerouted:
		case (d.epoch != 0 || d.isLed) && !d.q.mayReplace(d.replacedOwners(group)):
			d.retryWithOwners(group)
		default:
			d.resolveGroup(group)
		}
	}
}

// advance asks the nodes that a group is short of, and counts the group as done once it has its
// result.
func (d *readDriver) advance(g int, now time.Time) {
	group := &d.groups[g]
	if group.result != tally.Pending {
		return
	}
	if d.awaitsReroute(group, now) {
		group.result, group.rerouted = tally.Missed, true
	}
	group.advance(d.conclusive(group), now, d.q.router)
	d.sendRequests(g, now)
	if group.result != tally.Pending {
		d.open--
	}
}

// hedge asks further nodes if a group's answers are late. It returns when to call it again, at
// the latest at next.
func (d *readDriver) hedge(g int, began, now, next time.Time) time.Time {
	if d.awaitLeader(g, now) {
		return route.Earlier(next, now.Add(route.PollInterval))
	}
	group := &d.groups[g]
	wide := group.sloppy
	next = group.hedge(now, began.Add(d.Deadline.Sub(began)/2), next, d.q.router)
	if d.sendRequests(g, now) && group.sloppy == wide {
		d.q.Counters.Hedges.Add(1)
	}
	return next
}
