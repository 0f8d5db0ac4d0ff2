package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// Read reads the cells at R and fills in each outcome. If this node is a current owner, its
// replica answers first, and R-1 other owners are sent digests to compare. If the replicas
// differ, the answer is their merge, and stale owners get a read repair in the background. If
// fewer than R owners can be reached or answer, fallbacks are asked for their hints.
//
// Read returns within the request's time limit, or ctx's if that is earlier. It waits longer,
// up to wire.MaxBusy, for nodes that are busy but making progress.
func (q *Quorums) Read(ctx context.Context, req Request, reads []Read) {
	for i := range reads {
		r := &reads[i]
		r.Cell, r.Err, r.Age, r.Leader = nil, nil, 0, ""
	}
	if req.leader != nil { // before the admission, so that no read holds up others while it waits
		req.leader.findLeaders(&req, reads)
		if q.opts.Locks.AnyLocked() {
			req.leader.awaitRenewals(&req, reads, q.replica.Now())
		}
	}
	f, began := q.router.Window("", peer.KindRead, req.Limits.Forwarded()), time.Now()
	if !f.TryAdmit(len(reads)) {
		d := q.readers.Get().(*readDriver)
		f.Admit(ctx, &d.Driver, len(reads), req.Limits)
		d.Leave()
		began = time.Now()
	}
	defer f.Complete(len(reads), began)
	q.read(ctx, &req, reads, began)
}

// read is Dynamo's get (section 4.5).
func (q *Quorums) read(ctx context.Context, req *Request, reads []Read, now time.Time) {
	d := q.lookUpReads(ctx, req, reads) // take each key's preference list, and answer what needs no other node
	if d == nil {
		return
	}
	d.bypass, d.isLed = req.Bypass, req.isLed
	d.widenSnapshots()
	d.run(ctx, q.router.Bounds(ctx, req.Limits, now)) // ask R replicas, and merge their answers (get_resolve.go)
	d.awaitRepairs(ctx)                               // finish the read repair that an answer depends on
	clock := q.replica.Now()
	d.keepOrder(clock) // withhold the answers that the slot's leader may not have given
	d.failIfLoading()
	d.fillOutcomes(reads, clock)
	d.Leave()
}

// lookUpReads gives some reads their outcomes at once, and returns a driver with the others; nil: there are none.
func (q *Quorums) lookUpReads(ctx context.Context, req *Request, reads []Read) (d *readDriver) {
	if r := q.router.Ring(); r != nil && len(reads) > 0 {
		p := r.Lookup(reads[0].Key.Slot)
		need := q.router.ReadQuorum(reads[0].R, p.Width)
		q.router.AwaitReachable(ctx, p, func(p *ring.Preference) []string { return q.readFallbacks(p, need) }, need)
	}
	v := q.router.View()
	q.Counters.Reads.Add(uint64(len(reads)))
	loaded, clock := 0, q.replica.Now()
	if req.leader != nil {
		req.leader.awaitRenewals(req, reads, clock)
	}
	// The reads of a slot must keep their order, and a snapshot must stay whole. So all of them use the lease or none does,
	// and none is answered here after one that has been left to the driver.
	var unleased, driven rowkey.SlotSet
	q.findUnleased(req, v.Ring, reads, &unleased)
	for i := range reads {
		r := &reads[i]
		if r.Now = clock; r.Err != nil {
			continue
		}
		if v.Ring == nil {
			r.Err = ring.ErrLoading
			continue
		}
		if r.Err = v.Ring.CheckServes(); r.Err != nil {
			continue
		}
		p := v.Ring.Lookup(r.Key.Slot)
		need := q.router.ReadQuorum(r.R, p.Width)
		here := slices.Contains(p.Owners, q.router.Self())
		q.reportWeakRead(r.Key.Slot, need, p)
		quorum := need
		if need == 2 && !unleased.Has(r.Key.Slot) {
			q.Counters.LeasedReads.Add(1)
			need = 1
		}
		isLight := !r.InSnapshot && (len(reads) == 1 || !r.Projection.IsWhole() || r.Projection.Limit > 0) // else readLarge may help
		if need == 1 && here && r.Leader == "" && isLight && !driven.Has(r.Key.Slot) && q.selfIsQuorum(p) {
			if r.MayDefer && loaded > q.replica.Knobs.ReadBudget {
				r.Err = ErrDeferred
				continue
			}
			if r.Cell, r.Err = q.replica.GetLimited(r.Key, r.Projection); r.Err == nil {
				if loaded += footprint(r.Cell); r.Ordered {
					r.Age = q.replica.KeyAge(r.Key)
				}
				q.Counters.countSiblings(r.Cell)
				continue
			}
			need = quorum
			unleased.Add(r.Key.Slot)
		}
		driven.Add(r.Key.Slot)
		if d == nil {
			d = q.readers.Get().(*readDriver)
			d.origin, d.leader = req.Origin, req.leader
		}
		d.addItem(&v, p, readItem{
			key: r.Key, projection: r.Projection, tag: i, need: need, ordered: r.Ordered, leader: r.Leader,
			mayDefer: r.MayDefer, monotonic: r.Monotonic, inSnapshot: r.InSnapshot, asFallback: r.AsFallback && !here,
		})
		d.hasSnapshots, d.hasMonotonic = d.hasSnapshots || r.InSnapshot, d.hasMonotonic || r.Monotonic
	}
	return d
}

// findUnleased adds the slots in which some read cannot use a lease.
func (q *Quorums) findUnleased(req *Request, r *ring.Ring, reads []Read, unleased *rowkey.SlotSet) {
	for i := range reads {
		if read := &reads[i]; r != nil && read.Err == nil && !unleased.Has(read.Key.Slot) && !q.mayUseLease(req, r, read) {
			unleased.Add(read.Key.Slot)
		}
	}
}

// mayUseLease reports whether this node, as the slot's leader, can answer a read by itself. The other owners may have acknowledged a
// commit that is only prepared here. If its lock ends without that commit, the lease has ended before.
func (q *Quorums) mayUseLease(req *Request, r *ring.Ring, read *Read) bool {
	if !read.Ordered || req.leader == nil || read.Leader != "" || read.Monotonic || q.mayBeCached() {
		return false
	}
	p := r.Lookup(read.Key.Slot)
	return q.router.ReadQuorum(read.R, p.Width) == 2 && q.isVerified(req, p) &&
		!req.leader.participant.IsPrepared(read.Key) && q.hasLease(r, read.Key)
}

func (d *readDriver) awaitRepairs(ctx context.Context) {
	d.repairLocal(ctx)
	for g := 0; d.hasMonotonic && d.origin != "" && g < len(d.groups); g++ {
		d.repairHeads(ctx, &d.groups[g])
	}
	if len(d.awaitedRepairs) > 0 {
		d.q.sendRepairs(d.awaitedRepairs, time.Now().Add(d.q.router.Timeout()/2))
		d.awaitedRepairs = nil
	}
}

// keepOrder redirects or defers the items whose cells may differ from the leader's, and then the later items of their slots.
func (d *readDriver) keepOrder(now int64) {
	d.redirectExpiring(now)
	d.loadPostponed() // only now, so that no item that is redirected anyway is loaded
	d.deferBehindLaterStates()
	d.redirectSlots()
}

func (d *readDriver) fillOutcomes(reads []Read, now int64) {
	for n := range d.items {
		it := &d.items[n]
		reads[it.tag].Cell, reads[it.tag].Err, reads[it.tag].Age = it.cell, it.err, cmp.Or(d.ageOf(it), reads[it.tag].Age)
		if !it.ordered || it.leader != "" { // the leader keeps the time up to which it has awaited renewals
			reads[it.tag].Now = max(now, it.leadersNow)
		}
		d.q.Counters.countSiblings(it.cell)
	}
}

// selfIsQuorum reports whether the local replica alone is a quorum of one, also in each group
// of a joint quorum.
func (q *Quorums) selfIsQuorum(p *ring.Preference) bool {
	return !slices.ContainsFunc(p.Groups, func(g ring.Group) bool { return !slices.Contains(g.Owners, q.router.Self()) })
}

// reportWeakRead tells the change feed of a read at R = need that may miss a majority. It is
// called before the local replica is read.
func (q *Quorums) reportWeakRead(slot uint16, need int, p *ring.Preference) {
	if changefeed.IsWeak(need, p.Width) && q.opts.Feed != nil {
		q.opts.Feed.WeakRead(slot)
	}
}

// Snapshot returns a key as the local replica holds it now.
func (q *Quorums) Snapshot(key wire.Key) (*collection.Snapshot, error) {
	return q.replica.Snapshot(key)
}
