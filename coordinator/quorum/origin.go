package quorum

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file is about writes that an owner has passed on to this node, as owners do with
// read-modify-writes. The client's next commands go to that owner again, which runs them on
// the copy that it holds: a SET after an INCR replaces the INCR only if that owner has
// received it. So the write also waits for that owner's copy, beyond the quorum, but not
// for long: W copies without it are still enough.
//
// In a cluster with no more nodes than a key has owners, the owner that passes a command on also
// says what it holds of the key (tell): a digest, and of a collection which writes. If this node has all of
// that, the two are a quorum of two, and nobody has to be asked before the write.

// OriginCounts reports whether two owners, of whom the node is one, have everything that was
// acknowledged. They may lack some of it while a slot changes hands, and where another node can
// have kept a copy for an owner.
func OriginCounts(p *ring.Preference, node string) bool {
	return len(p.Groups) == 0 && len(p.StandIns()) == 0 && slices.Contains(p.Owners, node)
}

// agrees reports whether this node now has all that the owner that has passed the writes on held of a key.
// Then nobody else has to be asked: at most one owner lacks a write that was acknowledged before. So at
// least one of these two has it, and therefore this one does.
func (d *writeDriver) agrees(p *ring.Preference, u int) bool {
	held := d.units[u].held
	if !held.Known || !OriginCounts(p, d.sender) {
		return false
	}
	own, err := d.q.replica.Head(d.set.keys[u].key)
	return err == nil && (own.Digest() == held.Digest || len(held.Seen) > 0 && len(held.Seen.Without(own.Settled())) == 0)
}

// senderWait bounds that wait, and so does half of the request's time.
const senderWait = 100 * time.Millisecond

// awaited returns, as a set, the position of the owner that has passed the writes on. It is
// empty where that node is no present owner, or W needs no other node.
func (d *writeDriver) awaited(owners []string, need int) uint64 {
	i := slices.Index(owners, d.sender)
	if i < 0 || need < 2 || d.q.router.IsDegraded(d.sender) {
		return 0
	}
	return bit(i + 1)
}

// awaitCounters has a group wait for all owners in the same way if one of its keys becomes a counter. The
// next SET of the key may run at any owner, and replaces the increments only if that owner knows that there
// are some.
func (d *writeDriver) awaitCounters(g *writeGroup) {
	if g.tally.need < 2 || !slices.ContainsFunc(d.cells, func(kc wire.KeyedCell) bool { return kc.Cell.BeginsToCount() }) {
		return
	}
	for pos := range g.legs {
		if l := &g.legs[pos]; pos > 0 && l.owner != "" && !l.hint && !l.covered && d.q.router.Health(l.node) > route.Degraded {
			g.awaited |= bit(pos)
		}
	}
}

// awaitSender ends that wait once it has been long enough. It returns when to look again,
// at the latest at next. d.mu is held.
func (d *writeDriver) awaitSender(now, next time.Time) time.Time {
	if d.stage == queued {
		return route.Earlier(next, now.Add(senderWait))
	}
	awaited := uint64(0)
	for g := range d.groups {
		awaited |= d.groups[g].awaited
	}
	if awaited == 0 {
		return next
	}
	end := d.born.Add(min(senderWait, d.Deadline.Sub(d.born)/2))
	if now.Before(end) {
		return route.Earlier(next, end)
	}
	for g := range d.groups {
		d.groups[g].awaited = 0
		d.decide(g)
	}
	return next
}
