package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/index/keyage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file orders reads (invariant: linearizability). Every write is visible, held or prepared at its slot's leader
// before any other replica has it. So a read needs no write-back if its answer is a state that the leader has had.
//
//   - The leader's read is a barrier (leader_barrier.go) and a snapshot of its replica (leader_snapshot.go). Unless it has a
//     lease, a get then compares that snapshot with the other owners. If one is slow, the get asks the next. If one has more,
//     the leader waits for those writes, and takes the snapshot again.
//   - Another owner runs a get that includes the leader (leader_follower.go). If the leader is slow, that get waits. If the
//     leader fails, or cannot vouch for a key at once, the command is redirected.

// orderedRead is the steps that [Leader.Read] adds to those of [Quorums.Read].
type orderedRead struct {
	*reader
	leader *Leader
	bypass bool   // as in [Request]
	stamp  uint64 // from before the snapshots were last taken: see [replica.Replica.MayBeTorn]
}

// Read is [Quorums.Read] for a batch with reads that are Ordered, or InSnapshot.
func (l *Leader) Read(ctx context.Context, req Request, reads []Read) {
	clearOutcomes(reads)
	isOrdered := l.findLeaders(&req, reads)
	l.awaitBarrier(&req, reads) // before the admission, so that no read holds up others while it waits
	o := orderedRead{reader: l.q.admitReads(ctx, &req, reads), leader: l, bypass: req.Bypass}
	defer o.complete()
	o.needsOwners = isOrdered
	now := l.q.replica.Now()
	l.awaitRenewals(&req, reads, now)
	o.useLeases(&req)

	o.takeSnapshots()
	o.noteLocalStates(now)
	o.askReplicas(ctx)
	o.retakeOvertaken()
	o.redirectUnvouched()

	o.mergeAnswers()
	o.redirectUnsure()
	o.repairReplicas(ctx)
	o.withholdLaterStates()
	o.redirectSlots()
	o.fillAges()
	o.finishReads()
}

// isLedHere reports whether a read has yet to run, with this node as its leader.
func (r *Read) isLedHere() bool { return r.Ordered && r.Leader == "" && r.Err == nil }

// findLeaders fills in the Leader of each Ordered read, and reports whether there are any. A read whose owners all fail is
// no longer Ordered.
func (l *Leader) findLeaders(req *Request, reads []Read) (isOrdered bool) {
	rt, v := l.q.router, l.q.router.View()
	statuses := rt.StatusesIn(v)
	for i := range reads {
		r := &reads[i]
		if !r.Ordered {
			continue
		}
		isOrdered = true
		p := v.Ring.Lookup(r.Key.Slot)
		here := slices.Contains(p.Owners, rt.Self())
		if here && (req.Limits.Forwarded() || r.InSnapshot) { // the origin has chosen this node
			continue
		}
		leader, ok := route.Leader(p, func(node string) route.Health { return statuses.Of(node).Health() })
		r.Ordered = ok && slices.Contains(p.Owners, leader) && !statuses.Of(leader).IsFailing() && !r.AsFallback && !req.Bypass
		if !r.Ordered {
			l.q.Counters.Unordered.Add(1)
			r.Age = keyage.Least // no leader says that the value is older than the reads beside it
		} else if r.Leader = rt.PeerName(leader); !here {
			r.Err = &route.RedirectError{Node: r.Leader}
		}
	}
	return isOrdered
}

// useLeases spares the get of each slot whose reads can all use a lease.
func (o *orderedRead) useLeases(req *Request) {
	if !req.Verified && !o.q.opts.LeaseReads {
		return
	}
	var unleased rowkey.SlotSet
	for n := range o.items {
		if it := &o.items[n]; it.Err == nil && !unleased.Has(it.Key.Slot) && !o.mayUseLease(req, it) {
			unleased.Add(it.Key.Slot)
		}
	}
	for n := range o.items {
		if it := &o.items[n]; it.Err == nil && !unleased.Has(it.Key.Slot) {
			it.needsNoPeer = true
			o.q.Counters.LeasedReads.Add(1)
		}
	}
}

// mayUseLease reports whether this node, as the slot's leader, can answer a read by itself. The other owners may have acknowledged a
// commit that is only prepared here. If its lock ends without that commit, the lease has ended before. Any member can verify a
// lease, so the read of a strict key takes none.
func (o *orderedRead) mayUseLease(req *Request, it *readItem) bool {
	if !it.isLedHere() || it.need != 2 || it.isStrict || it.Monotonic || o.q.mayBeCached() {
		return false
	}
	return o.q.isVerified(req, it.list) && !o.leader.participant.IsPrepared(it.Key) && o.q.hasLease(o.view.Ring, it.Key)
}

// cellAge is how long the local replica had had a cell, at least, before the other nodes were asked.
type cellAge struct {
	cell *version.Cell
	age  time.Duration // 0: not known
}

// noteLocalStates follows the read of the local replica. now is the time up to which the leader has awaited renewals.
func (o *orderedRead) noteLocalStates(now int64) {
	for n := range o.items {
		it := &o.items[n]
		if !it.Ordered {
			continue
		}
		if it.hasLocal {
			it.aged = cellAge{it.local, o.q.replica.KeyAge(it.Key)}
		}
		if it.Leader == "" {
			it.Now = now
		} else {
			it.order = o.orderFor(it, now)
		}
	}
}

// isOvertaken reports whether a node other than the leader has answered with writes that the local cell lacks.
func (it *readItem) isOvertaken() bool {
	if it.group == nil {
		return false
	}
	for node, cell := range it.group.Cells(it.at) {
		if node != it.Leader && !it.local.Includes(cell) {
			return true
		}
	}
	return false
}

// withholdLaterStates looks for cells that are newer than the snapshot of their slot: a large collection has been read again,
// or a peer has answered with writes of the next leader. A follower redirects such a read. The leader defers the reads of the
// slot from there on, except for its first.
func (o *orderedRead) withholdLaterStates() {
	if !anyItem(o.items, func(it *readItem) bool { return it.Cell != it.local }) {
		return
	}
	var begun, newer rowkey.SlotSet
	for n := range o.items {
		it := &o.items[n]
		if !it.Ordered || it.Err != nil {
			continue
		}
		slot, differs := it.Key.Slot, it.Cell.Digest() != it.local.Digest()
		if it.Leader != "" {
			if differs && it.local.IsHead() {
				it.Err = o.q.redirectTo(it.Leader)
			}
			continue
		}
		if differs && (o.hasChanged(it) || !o.q.leadership.Leads(slot)) {
			newer.Add(slot)
		}
		if begun.Has(slot) && newer.Has(slot) && it.MayDefer {
			it.Err = ErrDeferred
		}
		begun.Add(slot)
	}
}

// redirectSlots redirects all reads of a slot if one of them is. So they keep their order, and a snapshot stays whole.
func (o *orderedRead) redirectSlots() {
	var redirects map[uint16]error
	for n := range o.items {
		it := &o.items[n]
		if _, ok := it.Err.(*route.RedirectError); ok && (it.InSnapshot || it.Ordered) {
			if redirects == nil {
				redirects = map[uint16]error{}
			}
			redirects[it.Key.Slot] = it.Err
		}
	}
	for n := 0; redirects != nil && n < len(o.items); n++ {
		if it := &o.items[n]; (it.InSnapshot || it.Ordered) && it.Err != ErrDeferred && redirects[it.Key.Slot] != nil {
			it.Err = redirects[it.Key.Slot]
		}
	}
}

// fillAges gives each ordered read its [Read.Age]. A write that has come since the local cell was read does not count, or a
// read of many keys would have to be repeated for all that happens while it waits for its peers.
func (o *orderedRead) fillAges() {
	var waited time.Duration
	if len(o.groups) > 0 {
		waited = time.Since(o.askedAt)
	}
	for n := range o.items {
		it := &o.items[n]
		if !it.Ordered || it.Err != nil {
			continue
		}
		here := it.aged.age + waited
		if it.aged.age == 0 || it.Cell != it.aged.cell {
			here = o.q.replica.KeyAge(it.Key)
		}
		switch {
		case it.Leader != "":
			it.Age = min(it.Age, here) // a new leader may lack what this node has
		case it.behind:
			it.Age = keyage.Least
		default:
			it.Age = here
		}
	}
}
