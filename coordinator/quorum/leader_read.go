package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/index/keyage"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file orders reads (invariant: linearizability). Every write is visible, held or prepared at its slot's leader
// before any other replica has it. So a read needs no write-back if the leader is in its quorum, and answers
// only after the commit that it has prepared for the key, and after the held writes that another owner has shown.
//
// Another owner asks the leader as it would ask any peer. The leader never waits with that answer. If it cannot
// vouch for a key at once, the command is redirected to it (route.RedirectError), and waits there.

// Read is [Quorums.Read] for a batch with Ordered reads.
func (l *Leader) Read(ctx context.Context, req Request, reads []Read) {
	req.leader = l
	l.q.Read(ctx, req, reads)
}

// IsCurrent implements [serve.Leader].
func (l *Leader) IsCurrent(key wire.Key) bool {
	return !l.isLockedForLong(key.Slot) && l.isCurrent(key)
}

// isCurrent reports whether this node may answer a read of a key at once, as the leader of its slot.
func (l *Leader) isCurrent(key wire.Key) bool {
	return l.q.leadership.Leads(key.Slot) && !l.participant.IsPrepared(key) && !l.mustAwaitHeld(key.Slot)
}

// mustAwaitHeld reports whether a read waits for a slot's held writes, although no other owner has shown them. Another owner may
// have invalidated a client's cache for them already.
func (l *Leader) mustAwaitHeld(slot uint16) bool {
	return l.q.replica.Held(slot) != nil && (l.q.replica.MayShowHeld(slot) || l.q.mayBeCached())
}

// findLeaders fills in the Leader of each Ordered read, and waits until this node is current on the keys that it leads
// itself. A read that cannot go on gets its Err, and one whose owners all fail is no longer Ordered.
func (l *Leader) findLeaders(req *Request, reads []Read) {
	rt, v := l.q.router, l.q.router.View()
	var waiting []wire.Key
	for i := range reads {
		r := &reads[i]
		if !r.Ordered {
			continue
		}
		req.isLed = true
		p := v.Ring.Lookup(r.Key.Slot)
		here := slices.Contains(p.Owners, rt.Self())
		if !here || !req.Limits.Forwarded() && !r.InSnapshot { // else the origin has chosen this node
			leader, ok := route.Leader(p, func(node string) route.Health { return rt.StatusIn(&v, node).Health() })
			r.Ordered = ok && slices.Contains(p.Owners, leader) && !rt.Status(leader).IsFailing() && !r.AsFallback && !req.Bypass
			if !r.Ordered {
				l.q.Counters.Unordered.Add(1)
				r.Age = keyage.Least // no leader says that the value is older than the reads beside it
				continue
			}
			r.Leader = rt.PeerName(leader)
		}
		if !here {
			r.Err = &route.RedirectError{Node: r.Leader}
		} else if r.Leader == "" && !l.isCurrent(r.Key) {
			waiting = append(waiting, r.Key)
		}
	}
	if len(waiting) == 0 {
		return
	}
	err := replica.ErrNotShared
	if !req.Shared {
		err = l.awaitCurrent(waiting, req.Bypass)
	}
	var slots rowkey.SlotSet
	for _, key := range waiting {
		slots.Add(key.Slot)
	}
	for i := range reads {
		if err != nil && slots.Has(reads[i].Key.Slot) { // all, so that they keep their order
			reads[i].Err = err
		}
	}
}

// awaitCurrent acquires the leadership of some keys' slots, and waits for the commits that are prepared for the keys.
func (l *Leader) awaitCurrent(keys []wire.Key, bypass bool) error {
	until, slots := time.Now().Add(wire.MaxBusy), make([]uint16, len(keys))
	for i := range keys {
		slots[i] = keys[i].Slot
	}
	for time.Now().Before(until) {
		tenure, err := l.q.leadership.EnterOrder(slots, bypass)
		if err != nil {
			return err
		}
		l.q.leadership.Release(slots)
		if tenure.Epoch == 0 {
			l.q.Counters.Unordered.Add(uint64(len(keys)))
		}
		l.q.replica.AwaitHeld(slots...)
		err = l.participant.AwaitPrepared(keys, until)
		if err != nil || tenure.Epoch == 0 || l.q.leadership.Epoch() == tenure.Epoch { // else a failover decides those writes
			return err
		}
	}
	return route.ErrBusy
}

// awaitHeld comes before the leader reads an item again, of which a peer has shown more: rule 8 of package commitpoint. It fails if
// this node no longer leads the slot, as after a drop.
func (d *readDriver) awaitHeld(it *readItem) error {
	if !it.ordered {
		return nil
	}
	if d.q.replica.AwaitHeld(it.key.Slot); !d.bypass && !d.q.leadership.Leads(it.key.Slot) {
		return &route.RedirectError{}
	}
	return nil
}

// awaitLeader reports whether a group waits for its leader's answer, which no hedge can replace. It gives up on a leader that fails.
func (d *readDriver) awaitLeader(at int, now time.Time) bool {
	g := &d.groups[at]
	if g.result != tally.Pending || !g.lacksLeader() {
		return false
	}
	if d.q.router.Status(g.leader).IsFailing() {
		g.tally.RecordAnswer(leaderPos, false)
		d.advance(at, now)
	}
	return true
}

// redirectTo returns the error that has a leader run a read itself, or has another leader chosen if that one fails.
func (d *readDriver) redirectTo(leader string) error {
	if d.q.router.Status(leader).IsFailing() {
		leader = ""
	}
	return &route.RedirectError{Node: leader}
}

// keepLeadersOrder makes sure that the merge of a group's answers is a state that the leader has had. Any other replica
// may have answered with a later write, but lack one in between. The leader then reads its own cell again, and also those
// that follow in the same slot, which must not be older.
func (d *readDriver) keepLeadersOrder(g *readGroup) {
	var reread rowkey.SlotSet
	for at, n := range g.items {
		switch it := &d.items[n]; {
		case !it.ordered || it.inSnapshot || it.err != nil:
		case !reread.Has(it.key.Slot) && !slices.ContainsFunc(g.answers, func(c *readCall) bool {
			return !c.same && c.Node != it.leader && !it.local.Includes(c.got[at].Cell)
		}):
		case it.leader != "":
			it.err = d.redirectTo(it.leader)
		case g.tally.Succeeded&tally.Bit(0) != 0:
			reread.Add(it.key.Slot)
			it.err = cmp.Or(d.leader.participant.AwaitPrepared([]wire.Key{it.key}, d.Last), d.awaitHeld(it))
			d.rereadItem(g, at)
		}
	}
}

// deferBehindLaterStates looks for cells that are newer than the leader's read of their slot: a large collection has been read again,
// or a peer has answered with writes of the next leader. The reads of the slot from there on are deferred, except for its first.
func (d *readDriver) deferBehindLaterStates() {
	if len(d.items) < 2 {
		return
	}
	var begun, newer rowkey.SlotSet
	for n := range d.items {
		it := &d.items[n]
		if !it.ordered || it.leader != "" || it.err != nil {
			continue
		}
		slot := it.key.Slot
		if it.cell != it.local && it.cell.Digest() != it.local.Digest() && (d.hasChanged(int32(n)) || !d.q.leadership.Leads(slot)) {
			newer.Add(slot)
		}
		if begun.Has(slot) && newer.Has(slot) && it.mayDefer {
			it.err = ErrDeferred
		}
		begun.Add(slot)
	}
}

// maxSkew is how far the clocks of two nodes can be apart, in ms.
const maxSkew = int64(2 * clustertime.Slack / time.Millisecond)

// orderOf returns what a call asks of its group's leader. The leader's clock matters only for a string that expires about now.
func (d *readDriver) orderOf(c *readCall) wire.Order {
	g := &d.groups[c.group]
	if c.Node != g.leader {
		return 0
	}
	now := d.q.replica.Now()
	expiresSoon := func(n int32) bool {
		it := &d.items[n]
		return it.local != nil && !it.local.IsCollection() && d.q.replica.MayExpireIn(it.key, it.local, now-maxSkew, now+maxSkew)
	}
	if !c.relayed && slices.ContainsFunc(g.items, expiresSoon) {
		return wire.WithClock
	}
	return wire.WithAge
}

// redirectExpiring has the leader run the reads of keys that expire about now, or whose fields may, so that one clock decides when.
// A command goes by the later of this node's time and the leader's. So if the leader has sent its time, it only has to run
// those whose strings have expired here, and not there.
func (d *readDriver) redirectExpiring(now int64) {
	for n := range d.items {
		it := &d.items[n]
		if it.leader == "" || it.err != nil || it.cell == nil {
			continue
		}
		from, to := now-maxSkew, now+maxSkew
		if it.leadersNow != 0 && expiresAsAWhole(it.cell) {
			from, to = it.leadersNow, now+1
		}
		if d.q.replica.MayExpireIn(it.key, it.cell, from, to) {
			it.err = d.redirectTo(it.leader)
		}
	}
}

// expiresAsAWhole reports whether a cell is a string of which no sibling or increment expires before the key does.
func expiresAsAWhole(c *version.Cell) bool {
	isEarly := func(expiry int64) bool { return expiry != 0 && expiry < c.KeyEnd() }
	return !c.IsCollection() &&
		!slices.ContainsFunc(c.Versions, func(v version.Version) bool { return isEarly(v.Expiry) }) &&
		!slices.ContainsFunc(c.Contributions, func(t version.Contribution) bool { return isEarly(t.Expiry) })
}

// ageOf returns the [Read.Age] of an item that has its cell.
func (d *readDriver) ageOf(it *readItem) time.Duration {
	switch {
	case !it.ordered:
		return 0
	case it.leader != "":
		return min(it.leadersAge, d.ageHere(it)) // a new leader may lack what this node has
	case it.behind:
		return keyage.Least
	}
	return d.ageHere(it)
}

// ageHere returns how long ago the local replica has got an item's cell, at least. A write that has come since the cell was
// read does not count, or a read of many keys would have to be repeated for all that happens while it waits for its peers.
func (d *readDriver) ageHere(it *readItem) time.Duration {
	if it.localAge == 0 || it.cell != it.aged {
		return d.q.replica.KeyAge(it.key)
	}
	return it.localAge + time.Since(d.readHereAt)
}
