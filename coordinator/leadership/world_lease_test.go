package leadership

// This file is leases, and the writes that go around them, as in package quorum. A leader takes a lease for valid until it
// hears otherwise, however long it has been away.

// leaseID is the ID of all requests for promises.
const leaseID = introductionID + 1

// put plans a write that needs no leader, and reads nothing.
func put(coordinator string) plan { return plan{leaderless, idOf(coordinator), idOf(coordinator), 0} }

// mayLease reports whether a node leads a slot as its first owner, and lacks a lease.
func (w *world) mayLease(n nodeID, slot uint16) bool {
	r := w.ringAt(n)
	isStable := r.groups[slot][0] == r.groups[slot][1]
	return isStable && r.Owners(slot)[0] == n.String() && w.nodes[n].open.has(slot) && !w.hasLease(n, slot)
}

func (w *world) hasLease(n nodeID, slot uint16) bool {
	return w.nodes[n].leasedIn[slot] == w.epochs(n).LeaseRevision()
}

func (w *world) missingPromises(n nodeID) []string {
	return w.epochs(n).MissingPromises(w.ringAt(n).Owners(0))
}

// offerLeases has leases only for the first slot.
func (w *world) offerLeases(o *offers) {
	for n := range w.all.all {
		switch {
		case w.left.leases > 0 && !w.nodes[n].open.has(0) && w.ringAt(n).Owners(0)[0] == n.String():
			o.add(false, move{do: (*world).claimUsualSlot, node: n})
		case !w.mayLease(n, 0):
		case len(w.missingPromises(n)) == 0:
			o.add(false, move{do: (*world).compareLeaves, node: n})
		case w.left.leases > 0:
			o.add(false, move{do: (*world).requestLease, node: n})
		}
	}
}

// claimUsualSlot has the first owner lead the slot without any update, as a read does.
func (w *world) claimUsualSlot(m move) {
	w.left.leases--
	w.say("%v claims its usual slot", m.node)
	w.step(m.node, Acquire{ID: leaseID, Slots: Slots{0}, Since: leaseID})
}

func (w *world) requestLease(m move) {
	w.left.leases = max(w.left.leases, 1) - 1
	w.say("%v asks for the promises of %v", m.node, w.missingPromises(m.node))
	for _, node := range w.missingPromises(m.node) {
		w.step(m.node, RequestLease{ID: leaseID, Node: node})
	}
}

// compareLeaves is the comparison of the Merkle leaves. In the worst case the other owners answer at once, and the leader
// has no more than they.
func (w *world) compareLeaves(m move) {
	w.say("%v has a lease on slot 0", m.node)
	n := &w.nodes[m.node]
	for owner := range w.ringAt(m.node).ownersOf(0).all {
		n.copies |= w.nodes[owner].copies & w.updatesOf(0)
	}
	n.leasedIn[0] = w.epochs(m.node).LeaseRevision()
}

// takeLease gives a node a lease before anything fails. The others have released what they have only presumed.
func (w *world) takeLease(n nodeID) {
	for other := range w.rings[0].members.all {
		for holder := range (w.rings[0].members &^ setOf(other)).all {
			w.step(other, Release{ID: leaseID, Holder: holder.String()})
			w.finishCalls()
		}
	}
	w.requestLease(move{node: n})
	w.finishCalls()
	w.compareLeaves(move{node: n})
}

// acknowledgedPuts returns those that an update which begins now has to see.
func (w *world) acknowledgedPuts(slot uint16) (puts updateSet) {
	for id := range w.updatesOf(slot).all {
		if u, p := w.update(id); p.protocol == leaderless && u.decided {
			puts |= setOf(id)
		}
	}
	return puts
}

func (w *world) startPut(id updateID) {
	u, p := w.update(id)
	u.stage, u.holders, u.mustSee = copying, setOf(p.coordinator), 0
	w.store(p.coordinator, id)
}

// keepPromises is rule 11. It follows the quorum of a put, and each release.
func (w *world) keepPromises(id updateID) {
	u, p := w.update(id)
	epochs := w.epochs(p.coordinator)
	for i, owner := range w.ringAt(p.coordinator).Owners(p.slot) {
		switch obligation := epochs.ObligationTo(owner, i == 0); {
		case w.dropped.putsEndLeases:
		case obligation == MustRelease:
			u.stage, u.holder = mustRelease, idOf(owner)
			return
		case obligation == MustMark && !w.dropped.putsMarkSlots:
			w.nodes[p.coordinator].updatedIn[p.slot] = epochs.Revision
		}
	}
	w.acknowledge(id)
}

// released takes the outcome of a release. A put that is cut off, or has no try left, ends without an acknowledgement.
func (w *world) released(id updateID, f Finish) {
	switch u, _ := w.update(id); {
	case f.Result == OK:
		w.count(releasedHolder)
		w.keepPromises(id)
	case f.Result == Retry && u.triesLeft > 0:
		u.triesLeft--
		w.keepPromises(id)
	default:
		w.say("update %d gives up its release", id)
		w.end(id)
	}
}

// offerRelease lets a put give up on the holder's answer at any time. On a sound link that is an alarm.
func (w *world) offerRelease(o *offers, id updateID) {
	u, p := w.update(id)
	answers := w.connects(p.coordinator, u.holder) && !w.absentAt(p.coordinator).has(u.holder)
	o.add(answers, move{do: (*world).release, node: p.coordinator, peer: u.holder, update: id})
	revoke := move{do: (*world).revokeHolder, node: p.coordinator, peer: u.holder, update: id}
	if !answers || w.fault.hits(p.coordinator, u.holder) {
		o.add(!answers, revoke)
	} else if w.left.alarms > 0 {
		revoke.do = alarm(revoke.do)
		o.add(false, revoke)
	}
}

func (w *world) release(m move) {
	w.updates[m.update-1].stage = releasing
	w.step(m.node, Release{ID: ID(m.update), Holder: m.peer.String()})
}

func (w *world) revokeHolder(m move) {
	w.updates[m.update-1].stage = releasing
	w.count(revokedHolder)
	w.say("%v waits no longer for %v", m.node, m.peer)
	w.step(m.node, RevokeHolder{ID: ID(m.update), Holder: m.peer.String()})
}
