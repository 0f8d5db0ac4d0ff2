package tombstone

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file finds the keys that escape: in a message, or because their owners change. The replica adds
// those of transactions.

// roster is the members of all sites in one view.
type roster struct {
	view         *gossip.View
	ring         *ring.Ring // nil while a member cannot be audited
	members      map[string]*contact
	hasOutsiders bool // some member does not own all slots
}

// contact says when cells may last have passed between this node and a member.
type contact struct {
	actor   uint64
	site    *ring.Ring
	ownsAll bool
	used    atomic.Bool   // since last was set
	last    time.Duration // in the store's uptime
}

// Observe takes a request to or from a peer, before it is sent or served.
func (a *Auditor) Observe(name string, kind uint8, body []byte) {
	r := a.currentRoster() // for all kinds, so that a confirmation follows the ring that its barrier has seen
	if r.ring == nil || !mayCarryCells(kind) {
		return
	}
	m := r.members[name]
	if m != nil && !m.used.Load() {
		m.used.Store(true)
	}
	if m != nil && m.ownsAll {
		return
	}
	isOutsider := func(slot uint16) bool {
		return m == nil || !slices.Contains(m.site.Lookup(slot).Owners, name) && !slices.Contains(m.site.Lookup(slot).Pending, name)
	}
	for k := range wire.KeysOf(kind, body) {
		if isOutsider(k.Slot) {
			a.store.Escapes.Add(nil, pin.KeyOf(k.DB, k.Key))
		}
	}
	if kind == peer.KindRows {
		for slot, last, _, err := wire.DecodeRowsRequest(body); err == nil && slot <= last; slot++ {
			if isOutsider(slot) {
				a.store.Escapes.Add([]uint16{slot})
			}
		}
	}
}

// mayCarryCells reports whether a kind of request, or its answer, can leave a copy of a key at a node.
func mayCarryCells(kind uint8) bool {
	switch kind {
	case peer.KindApply, peer.KindHint, peer.KindCommitRecord, peer.KindRecordInEpoch, peer.KindShip, peer.KindShipChecked,
		peer.KindRead, peer.KindFields, peer.KindRows, peer.KindRelay, peer.KindRelayed, peer.KindExec, peer.KindTxn:
		return true
	}
	return false
}

// View implements [Views] for the Collector, which must not act on a ring that the tracker does not know.
func (a *Auditor) View() *gossip.View { return a.currentRoster().view }

// currentRoster returns the roster of the current view, once the tracker knows its ring.
func (a *Auditor) currentRoster() *roster {
	if r := a.roster.Load(); r.view == a.views.View() {
		return r
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	r := new(*a.roster.Load())
	switch v := a.views.View(); {
	case v.Ring == nil:
		*r = roster{view: v}
		a.store.Escapes.SetMembers(nil, nil)
	case v.Ring != r.ring:
		r = a.newRoster(v, r.ring)
	default:
		r.view = v
	}
	a.saved = nil
	a.roster.Store(r)
	return r
}

// newRoster tells the tracker what has changed since an earlier ring, which may be nil.
func (a *Auditor) newRoster(v *gossip.View, earlier *ring.Ring) *roster {
	r := &roster{view: v, ring: v.Ring, members: map[string]*contact{}}
	var actors []uint64
	for _, site := range v.Ring.Sites() {
		ranges := site.Ranges()
		for _, m := range site.Members() {
			ownsAll := !slices.ContainsFunc(ranges, func(s ring.Segment) bool { return !slices.Contains(s.Preference.Owners, m.Name) })
			r.members[m.Name] = &contact{actor: m.Actor, site: site, ownsAll: ownsAll, last: a.store.Uptime()}
			actors, r.hasOutsiders = append(actors, m.Actor), r.hasOutsiders || !ownsAll
		}
	}
	if a.store.Escapes.Restore(a.saved, v.History.Digest()) {
		return r
	}
	// A slot that is empty here counts too: a crash may have taken its cells, or they may have yet to arrive.
	var unknown []uint16
	for slot := range uint16(ring.Slots) {
		if !hasSameOwners(earlier, v.Ring, slot) {
			unknown = append(unknown, slot)
		}
	}
	a.store.Escapes.SetMembers(actors, unknown)
	return r
}

// hasSameOwners reports whether a slot has the same owners in all sites of two rings, and no pending ones.
func hasSameOwners(a, b *ring.Ring, slot uint16) bool {
	return slices.EqualFunc(a.Sites(), b.Sites(), func(a, b *ring.Ring) bool {
		p, q := a.Lookup(slot), b.Lookup(slot)
		return !p.Changing() && !q.Changing() && a.State() == b.State() && len(p.Owners) == len(q.Owners) &&
			!slices.ContainsFunc(p.Owners, func(owner string) bool { return !slices.Contains(q.Owners, owner) })
	})
}
