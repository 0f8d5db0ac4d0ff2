package leadership

import "slices"

// This file runs two-phase commits, by rules 6 to 8. No lease protects a lock: its leader may end it at any time.

// transaction is what an update in two phases has beyond one in one phase.
type transaction struct {
	start       uint64 // of the coordinator's process
	leaderEpoch Epoch
	locked      bool    // the leader holds its lock
	mustRenew   bool    // its coordinator has passed a barrier
	lacksLeader bool    // its coordinator has given up on the leader's copy
	unasked     nodeSet // the members that its record may yet reach
}

func (w *world) isLocked(p plan) bool {
	return w.slotsWhere(func(u *update, other plan) bool { return u.locked && other.leader == p.leader }).has(p.slot)
}

// committingSlots returns the slots for which a barrier waits at a node.
func (w *world) committingSlots(n nodeID) slotSet {
	return w.slotsWhere(func(u *update, p plan) bool {
		return p.hasTwoPhases() && p.coordinator == n && u.stage >= recording && u.stage != over
	})
}

// isExposed reports whether the fault can keep a transaction from renewing its lock.
func (w *world) isExposed(p plan) bool {
	return w.fault.hits(p.coordinator, p.leader) || w.fault.node.has(p.leader)
}

func (w *world) offerCommit(o *offers, id updateID) {
	u, p := w.update(id)
	offer := func(isFair bool, n nodeID, do func(*world, move)) { o.add(isFair, move{do: do, node: n, update: id}) }
	reachesLeader := w.connects(p.coordinator, p.leader)
	if u.stage == prepared && !w.isExposed(p) {
		offer(true, p.coordinator, (*world).checkLock)
	}
	for member := range u.unasked.all {
		isFair := u.stage == recording && w.connects(p.coordinator, member) // Else it may be late, or lost.
		o.add(isFair, move{do: (*world).storeRecord, node: p.coordinator, peer: member, update: id})
	}
	if u.stage == copying && !u.holders.has(p.leader) && !u.lacksLeader {
		if u.locked {
			offer(reachesLeader, p.coordinator, (*world).commitAtLeader)
		}
		if !u.locked || w.isExposed(p) {
			offer(!u.locked || !reachesLeader, p.coordinator, (*world).bypassLeader)
		}
	}
	if isOrphan := u.stage == over; u.locked && u.entered && (w.isExposed(p) || isOrphan) {
		offer(isOrphan || !reachesLeader, p.leader, (*world).loseLock)
	}
}

// offerExpiries ends the only deadlock that needs a timer: a request waits for an update, the update for a lock, and the
// lock's transaction for its claim. Otherwise all requests have to be granted without one.
func (w *world) offerExpiries(o *offers) {
	waitsForClaim := func(c call) bool {
		isClaiming := func(u *update, p plan) bool { return u.locked && u.stage == claiming && p.leader == c.to }
		return c.job == draining && w.slotsWhere(isClaiming)&setOf(c.Slots...) != 0
	}
	if !slices.ContainsFunc(w.calls, waitsForClaim) {
		return
	}
	for i, c := range w.calls {
		if c.waitsForGrant() {
			o.add(true, move{do: (*world).expire, node: c.to, call: i})
		}
	}
}

func (w *world) lock(id updateID) {
	u, p := w.update(id)
	u.locked, u.start = true, w.nodes[p.coordinator].start
	w.say("%v locks slot %d for update %d", p.leader, p.slot, id)
	w.hear(p.leader, p.coordinator, w.epochs(p.coordinator).StampFor(p.leader.String()))
}

// prepare is the leader's answer to a lock request.
func (w *world) prepare(id updateID) {
	u, p := w.update(id)
	u.leaderEpoch = w.epochs(p.leader).Own
	w.hear(p.coordinator, p.leader, w.epochs(p.leader).StampFor(p.coordinator.String()))
}

// passBarrier has a node's transactions renew their locks before they commit.
func (w *world) passBarrier(n nodeID) {
	for id := range w.updateIDs {
		if u, p := w.update(id); u.isUnderWay() && u.stage <= prepared && p.hasTwoPhases() && p.coordinator == n {
			u.mustRenew = true
		}
	}
}

// checkLock begins the commit, by rule 7.
func (w *world) checkLock(m move) {
	u, p := w.update(m.update)
	epochs := w.epochs(p.coordinator)
	isLost := (u.mustRenew || u.epoch != epochs.Own) && !u.locked
	if isLost || epochs.IsRevoked(p.coordinator.String(), u.epoch) || epochs.IsRevoked(p.leader.String(), u.leaderEpoch) {
		w.say("update %d runs again: %v cannot trust its lock", m.update, p.coordinator)
		w.retry(m.update)
		return
	}
	w.say("%v begins to commit update %d", p.coordinator, m.update)
	u.stage, u.mustRenew, u.leaderEpoch = copying, false, 0
	if p.protocol == withRecord {
		u.stage, u.unasked = recording, w.committers(p.coordinator)&^setOf(p.coordinator)
	}
}

// storeRecord is rule 6. One record decides the transaction, because its holder would recover it.
func (w *world) storeRecord(m move) {
	u, p := w.update(m.update)
	w.hear(m.peer, p.coordinator, Stamp{Start: u.start, Epoch: u.epoch})
	if w.epochs(m.peer).IsRevoked(p.coordinator.String(), u.epoch) {
		w.refuseRecord(m)
		return
	}
	w.say("%v stores the record of update %d", m.peer, m.update)
	w.nodes[m.peer].records |= setOf(m.update)
	u.decided, u.unasked = true, 0
	if u.stage == recording {
		w.nodes[p.coordinator].records |= setOf(m.update)
		u.stage = copying
	}
}

func (w *world) refuseRecord(m move) {
	u, p := w.update(m.update)
	w.count(refusedRecord)
	w.say("%v refuses the record of update %d", m.peer, m.update)
	u.unasked &^= setOf(m.peer)
	if u.stage != recording {
		return
	}
	w.hear(p.coordinator, m.peer, Stamp{Revoked: u.epoch})
	if u.unasked == 0 {
		w.say("update %d runs again: all have refused its record", m.update)
		w.retry(m.update)
	}
}

// commitAtLeader releases the lock, although the other owners may lack their copies.
func (w *world) commitAtLeader(m move) {
	u, p := w.update(m.update)
	w.say("%v stores update %d, and releases the lock", p.leader, m.update)
	w.store(p.leader, m.update)
	w.nodes[p.leader].committed |= setOf(p.slot)
	u.locked, u.entered = false, false
	u.holders |= setOf(p.leader)
	if w.epochs(p.leader).IsRevoked(p.coordinator.String(), u.epoch) {
		u.marked |= setOf(p.leader)
	}
	w.judgeQuorum(m.update)
}

// bypassLeader lets any owners form the quorum of a commit.
func (w *world) bypassLeader(m move) {
	u, p := w.update(m.update)
	w.say("update %d goes on without its lock at %v", m.update, p.leader)
	u.lacksLeader = true
	w.judgeQuorum(m.update)
}

// loseLock is rule 8. The leader finds no record, which is the worst case.
func (w *world) loseLock(m move) {
	u, p := w.update(m.update)
	w.count(lostLock)
	w.say("%v ends the lock of update %d in doubt", p.leader, m.update)
	w.step(p.leader, LockLost{})
	u.locked, u.entered = false, false
}

// nameCommits has a barrier give up on the commits under way.
func (w *world) nameCommits(m move) {
	w.served(m.call, Served{Slots: slices.Collect(w.committingSlots(m.node).all)})
}

// offerRecovery has a node store its first record at all owners but one, or give up.
func (w *world) offerRecovery(o *offers, i int) {
	n := w.calls[i].to
	id := slices.Collect(w.nodes[n].records.all)[0]
	_, p := w.update(id)
	owners := w.ringAt(n).ownersOf(p.slot)
	for spared := range owners.all {
		isFair := w.connectsAll(n, owners&^setOf(spared)) || w.fault.splits // Each side has fallbacks.
		o.add(isFair, move{do: (*world).recoverRecord, node: n, peer: spared, update: id})
	}
	o.add(w.isIsolated(n), move{do: (*world).nameRecords, node: n, call: i})
}

func (w *world) recoverRecord(m move) {
	_, p := w.update(m.update)
	w.count(recovered)
	w.say("%v recovers update %d from its record", m.node, m.update)
	for owner := range (w.ringAt(m.node).ownersOf(p.slot) &^ setOf(m.peer)).all {
		w.store(owner, m.update)
	}
	w.nodes[m.node].records &^= setOf(m.update)
}

func (w *world) nameRecords(m move) {
	var slots []uint16
	for id := range w.nodes[m.node].records.all {
		slots = append(slots, w.plans[id-1].slot)
	}
	w.served(m.call, Served{Slots: SlotsOf(slots)})
}
