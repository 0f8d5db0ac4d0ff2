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

// coversOrigin reports whether this node now has all that the owner that has passed the writes on held of a key.
// Then nobody else has to be asked: at most one owner lacks a write that was acknowledged before. So at
// least one of these two has it, and therefore this one does.
func (d *writeDriver) coversOrigin(p *ring.Preference, u int) bool {
	held := d.states[u].origin
	if !held.Known || !OriginCounts(p, d.origin) {
		return false
	}
	own, err := d.q.replica.Head(d.keys.keys[u].key)
	return err == nil && (own.Digest() == held.Digest || len(held.Seen) > 0 && len(held.Seen.Without(own.Settled())) == 0)
}

// originWait bounds that wait, and so does half of the request's time.
const originWait = 100 * time.Millisecond

// awaitedOrigin returns, as a set, the position of the owner that has passed the writes on. It is
// empty where that node is no present owner, or W needs no other node.
func (d *writeDriver) awaitedOrigin(owners []string, need int) uint64 {
	i := slices.Index(owners, d.origin)
	if i < 0 || need < 2 || d.q.router.IsDegraded(d.origin) {
		return 0
	}
	return bit(i + 1)
}

// awaitCounters has a group wait for all owners in the same way if one of its keys becomes a counter. The
// next SET of the key may run at any owner, and replaces the increments only if that owner knows that there
// are some.
func (d *writeDriver) awaitCounters(g *writeGroup, cells []wire.KeyedCell) {
	if g.tally.need < 2 || !slices.ContainsFunc(cells, func(kc wire.KeyedCell) bool { return kc.Cell.HasFirstIncrement() }) {
		return
	}
	for pos := range g.legs {
		if l := &g.legs[pos]; pos > 0 && l.owner != "" && !l.hint && !l.covered && d.q.router.Health(l.node) > route.Degraded {
			g.awaited |= bit(pos)
		}
	}
}

// limitExtraWait ends that wait once it has been long enough. It returns when to look again,
// at the latest at next. d.mu is held.
func (d *writeDriver) limitExtraWait(now, next time.Time) time.Time {
	if d.stage == queued {
		return route.Earlier(next, now.Add(originWait))
	}
	awaited := uint64(0)
	for g := range d.groups {
		awaited |= d.groups[g].awaited
	}
	if awaited == 0 {
		return next
	}
	end := d.appliedAt.Add(min(originWait, d.Deadline.Sub(d.appliedAt)/2))
	if now.Before(end) {
		return route.Earlier(next, end)
	}
	for g := range d.groups {
		d.groups[g].awaited = 0
		d.decideGroup(g)
	}
	return next
}
