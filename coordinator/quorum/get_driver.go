package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/get"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file drives package get: it gives each group of keys a get, and runs these until they are done.

// reader reads one batch of keys. Only the caller uses it, except for the Driver's inbox.
type reader struct {
	route.Driver
	q *Quorums
	readOptions

	window         *route.Window // that has admitted the batch, at cost
	cost           int
	view           route.View
	began          time.Time // no cell that it reads is older than this
	askedAt        time.Time // when it has last begun to ask other nodes
	items          []readItem
	groups         []*readGroup // those beyond the length are kept for reuse, and so are such calls
	calls          []*readCall
	own            []Read // of the items, if the caller has none
	loaded         int    // bytes read from the local replica, counted against ReadBudget
	fetched        int    // bytes of whole cells from peers; counted apart, so that a batch can always fetch one
	buf            []byte // a request; encoded says which one
	encoded        encoded
	queries        []wire.Query
	answers        []wire.Answer
	awaitedRepairs []repair // of other owners, for monotonic reads
}

// readOptions say on whose behalf a reader works.
type readOptions struct {
	origin      string           // of a forwarded read; "": none
	beforeWrite bool             // only heads are compared, and a fallback coordinator's own replica is brought up to date too
	onlyQuorum  bool             // no get seeks hints
	needsOwners bool             // fallbacks count only as in leader_fence.go
	epoch       leadership.Epoch // of the update that the read is for; 0: none
}

// readItem is one key. Once it has an Err, the later steps pass it by.
type readItem struct {
	*Read
	list    *ring.Preference
	isOwner bool // this node is

	// What the get has to hear.
	need        int        // R
	needsNoPeer bool       // the local replica is enough, if it can be read
	isStrict    bool       // only owners vote
	optimistic  bool       // see OptimisticRead
	asFallback  bool       // this node runs the command in place of owners that its origin cannot reach
	order       wire.Order // what [Read.Leader] is asked beyond the cell

	// The local replica's answer.
	local     *version.Cell
	hasLocal  bool
	localErr  error
	postponed bool // local is a head, whose fields are loaded once the quorum is met
	isLater   bool // the item has got a later state of the key than the nodes have compared

	// The other nodes' answers.
	group    *readGroup // nil: none is asked
	at       int        // the key's number there
	diverged bool       // this replica and another each lack many of the other's writes
	behind   bool       // the local replica lacks missing, which source has
	missing  version.Mergeable
	source   string

	aged  cellAge // of an ordered read
	state int     // of a read before a write: the key's place in the batch
}

// readGroup is those keys of a batch that share a get: they have the same owners and R, and
// the same fallbacks if these have to answer. Its request fits into one frame.
type readGroup struct {
	get.Get
	items    []*readItem
	size     int   // of its request, approximately
	localErr error // of all its items
	order    wire.Order
	isClosed bool // further answers are dropped
}

func (q *Quorums) newReader() any {
	d := &reader{q: q}
	d.Init(d, &q.readers)
	return d
}

// Reset drops all references to the batch, and keeps the reader's memory.
func (d *reader) Reset() {
	for _, g := range d.groups {
		g.items, g.order, g.isClosed = emptied(g.items), 0, false
	}
	for _, c := range d.calls {
		c.got, c.Body, c.Err = emptied(c.got), route.KeepSmall(c.Body), nil
	}
	d.items, d.own, d.queries, d.answers = emptied(d.items), emptied(d.own), emptied(d.queries), emptied(d.answers)
	d.groups, d.calls, d.buf, d.awaitedRepairs = d.groups[:0], d.calls[:0], route.KeepSmall(d.buf), nil
	d.readOptions, d.view, d.askedAt, d.loaded, d.fetched, d.encoded = readOptions{}, route.View{}, time.Time{}, 0, 0, encoded{}
}

func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// addItem adds a key to the batch. The result is valid until the next call.
func (d *reader) addItem(r *Read, p *ring.Preference) *readItem {
	d.items = route.Grow(d.items)
	it := &d.items[len(d.items)-1]
	it.Read, it.list, it.isOwner = r, p, slices.Contains(p.Owners, d.q.router.Self())
	it.asFallback = r.AsFallback && !it.isOwner
	return it
}

// askReplicas returns when each key has the answers that it needs or can get, or the time is over.
func (d *reader) askReplicas(ctx context.Context) {
	began := time.Now() // the wait for paused owners does not count
	rerouteBy := route.Earlier(began.Add(route.RingPatience), d.Last.Add(-d.q.router.Timeout()))
	for groups := d.groupItems(rerouteBy); len(groups) > 0; groups = d.groupItems(rerouteBy) {
		d.runGets(ctx, groups)
		again := d.closeGroups(groups)
		if len(again) == 0 {
			return
		}
		if !d.q.router.AwaitReroute(ctx, &route.NoQuorumError{NotOwner: true}, d.view.Ring, began) {
			rerouteBy = time.Time{} // only the last try is sloppy
		}
		d.reroute(again)
	}
}

// groupItems returns new groups with the items that have to be asked for.
func (d *reader) groupItems(rerouteBy time.Time) []*readGroup {
	from := len(d.groups)
	for n := range d.items {
		it := &d.items[n]
		if it.Err != nil || it.group != nil || it.needsNoPeer && it.hasLocal {
			continue
		}
		size, seeksHints := queryBytes+len(it.Key.Key), d.mayMissHints(it)
		at := slices.IndexFunc(d.groups[from:], func(g *readGroup) bool {
			return g.SeeksHints == seeksHints && g.size+size <= route.SoftFrameBytes && g.suits(it)
		})
		if at < 0 {
			at = len(d.groups) - from
			d.addGroup(it, seeksHints, rerouteBy)
		}
		g := d.groups[from+at]
		if it.Leader != "" && g.First == "" { // its keys so far may ask any owner
			g.First = it.Leader
			g.Init(g.Plan, d.q.router)
		}
		it.group, it.at = g, len(g.items)
		g.items, g.size, g.order = append(g.items, it), g.size+size, g.order|it.order
	}
	return d.groups[from:]
}

// queryBytes is the size of a wire.Query without its key.
const queryBytes = 20

// suits reports whether the group's get asks the nodes that an item has to hear.
func (g *readGroup) suits(it *readItem) bool {
	return g.List.Set == it.list.Set && g.R == it.need && (g.localErr == nil) == (it.localErr == nil) &&
		(it.Leader == "" || g.First == "" || g.First == it.Leader) && (!g.LacksOwners() || slices.Equal(g.Fallbacks, it.list.Fallbacks()))
}

// addGroup appends an empty group that suits an item.
func (d *reader) addGroup(it *readItem, seeksHints bool, rerouteBy time.Time) {
	d.q.router.AwaitOwners(it.list, it.need)
	if d.groups = route.Grow(d.groups); d.groups[len(d.groups)-1] == nil {
		d.groups[len(d.groups)-1] = new(readGroup)
	}
	g := d.groups[len(d.groups)-1]
	plan := d.q.planGet(&d.view, it.list, it.need, d.origin, g.Owners[:0])
	plan.First, plan.SeeksHints, plan.RerouteBy = it.Leader, seeksHints, rerouteBy
	g.Init(plan, d.q.router)
	g.size, g.localErr = 0, it.localErr
}

// planGet returns the plan of a get that asks the owners which can be reached, directly or through origin. It appends them to owners.
func (q *Quorums) planGet(v *route.View, p *ring.Preference, need int, origin string, owners []string) get.Plan {
	plan := get.Plan{R: need, List: p, Self: q.router.Self(), IsOwner: slices.Contains(p.Owners, q.router.Self()), Fallbacks: p.Fallbacks()}
	if plan.IsOwner { // a fallback coordinator's origin reaches no owner either
		plan.Origin = origin
	}
	others := q.router.RankedOwners(v.Ring, p)
	owners = q.router.AppendReachable(owners, v, others)
	plan.Direct, plan.Owners = len(owners), q.router.AppendRelayed(owners, plan.Origin, others)
	return plan
}

// runGets runs the gets of some groups until all are done, or the time is over.
func (d *reader) runGets(ctx context.Context, groups []*readGroup) {
	began := time.Now()
	if timeout := d.q.router.Timeout(); began.Sub(d.began) > timeout/4 { // this node is busy
		d.Deadline = d.AtLeast(timeout, began)
	}
	d.askedAt = began
	for _, g := range groups {
		d.requireLastOwners(g)
		own := &get.Answer{Err: g.localErr}
		if !g.IsOwner {
			own = d.readLocalHints(g)
		}
		d.sendRequests(g, g.Start(own, began), began)
	}
	isOpen := func(g *readGroup) bool { return !g.IsDone() }
	for {
		d.collectAnswers(ctx)
		now := time.Now()
		if !slices.ContainsFunc(groups, isOpen) || !now.Before(d.Last) || ctx.Err() != nil {
			d.q.Counters.ReadWaits.Add(now.Sub(began), 1)
			return
		}
		half, next := began.Add(d.Deadline.Sub(began)/2), d.Last // silent nodes are given up by then
		for _, g := range groups {
			var asks []get.Ask
			if asks, next = g.Tick(now, half, next); len(asks) > 0 && asks[0].IsOwner {
				d.q.Counters.Hedges.Add(1)
			}
			d.sendRequests(g, asks, now)
		}
		if slices.ContainsFunc(groups, isOpen) {
			d.Sleep(ctx, next)
		}
	}
}

// closeGroups returns the items that are to be read again: their gets have met a change of owners, or fallbacks must
// not count yet. By the next try, a prober may relay the requests.
func (d *reader) closeGroups(groups []*readGroup) (again []*readItem) {
	for _, g := range groups {
		g.isClosed = true
		isVoid := d.needsOwners && !d.q.mayReplace(g.ReplacedOwners())
		switch {
		case g.NeedsReroute(), isVoid && time.Now().Before(g.RerouteBy):
			again = append(again, g.items...)
			g.items = emptied(g.items)
		case isVoid:
			for _, it := range g.items {
				it.Err = route.ErrBusy
			}
		default:
			d.reportSloppyRead(g)
		}
	}
	return again
}

// reroute begins the reads of some items anew, under the current ring.
func (d *reader) reroute(items []*readItem) {
	d.view, d.Deadline = d.q.router.View(), d.AtLeast(d.q.router.Timeout(), time.Now())
	for _, it := range items {
		it.list = d.view.Ring.Lookup(it.Key.Slot)
		it.isOwner = slices.Contains(it.list.Owners, d.q.router.Self())
		it.group, it.Err, it.needsNoPeer, it.isLater = nil, nil, false, true
		it.local, it.hasLocal, it.localErr, it.postponed = nil, false, nil, false
		switch {
		case d.beforeWrite && !it.isOwner && !it.asFallback:
			it.Err = route.ErrNotOwner // the write has to run elsewhere
		case it.Leader != "":
			it.Err = d.q.redirectTo(it.Leader)
		}
	}
	d.readLocal()
}
