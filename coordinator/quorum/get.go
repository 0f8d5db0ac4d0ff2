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
)

// Read is Dynamo's get (section 4.5): it reads the cells at R, and fills in each outcome. If this node is a current
// owner, its replica answers first, and R-1 other owners are sent digests to compare. If the replicas differ, the answer
// is their merge, and stale owners get a read repair in the background. Package get decides which nodes are asked.
//
// Read returns within the request's time limit, or ctx's if that is earlier. It waits longer,
// up to wire.MaxBusy, for nodes that are busy but making progress.
func (q *Quorums) Read(ctx context.Context, req Request, reads []Read) {
	clearOutcomes(reads)
	d := q.admitReads(ctx, &req, reads)
	defer d.complete()
	d.readLocal()
	d.askReplicas(ctx)
	d.mergeAnswers()
	d.repairReplicas(ctx)
	d.finishReads()
}

func clearOutcomes(reads []Read) {
	for i := range reads {
		r := &reads[i]
		r.Cell, r.Err, r.Age, r.Leader, r.Now = nil, nil, 0, "", 0
	}
}

// admitReads waits for room in this node's window, and returns a reader for the reads that have not failed.
func (q *Quorums) admitReads(ctx context.Context, req *Request, reads []Read) *reader {
	d := q.readers.Get().(*reader)
	d.window, d.cost = q.router.Window("", peer.KindRead, req.Limits.Forwarded()), len(reads)
	if !d.window.TryAdmit(d.cost) {
		d.window.Admit(ctx, &d.Driver, d.cost, req.Limits)
	}
	d.origin, d.began = req.Origin, time.Now()
	d.Limits = q.router.Bounds(ctx, req.Limits, d.began)
	q.Counters.Reads.Add(uint64(len(reads)))
	d.lookUpReads(ctx, reads)
	return d
}

// complete undoes admitReads.
func (d *reader) complete() {
	d.window.Complete(d.cost, d.began)
	d.Leave()
}

// lookUpReads takes each key's preference list.
func (d *reader) lookUpReads(ctx context.Context, reads []Read) {
	q, notServing := d.q, error(ring.ErrLoading)
	if r := q.router.Ring(); r != nil && len(reads) > 0 {
		p := r.Lookup(reads[0].Key.Slot)
		need := q.router.ReadQuorum(reads[0].R, p.Width)
		q.router.AwaitReachable(ctx, p, func(p *ring.Preference) []string { return q.readFallbacks(p, need) }, need)
	}
	if d.view = q.router.View(); d.view.Ring != nil {
		notServing = d.view.Ring.CheckServes()
	}
	for i := range reads {
		r := &reads[i]
		if r.Err == nil {
			r.Err = notServing
		}
		if r.Err != nil {
			continue
		}
		p := d.view.Ring.Lookup(r.Key.Slot)
		it := d.addItem(r, p)
		it.need, it.isStrict = q.readQuorum(r, p)
		it.needsNoPeer = it.need == 1 && it.isOwner && r.Leader == "" && q.selfIsQuorum(p)
		q.reportWeakRead(r.Key.Slot, it.need, p)
	}
}

// finishReads completes the outcomes.
func (d *reader) finishReads() {
	d.failIfLoading()
	var now int64
	for n := range d.items {
		it := &d.items[n]
		if it.Now == 0 && now == 0 {
			now = d.q.replica.Now()
		}
		it.Now = cmp.Or(it.Now, now)
		d.q.Counters.countSiblings(it.Cell)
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
