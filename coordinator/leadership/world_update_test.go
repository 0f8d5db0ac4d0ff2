package leadership

import "slices"

// This file runs updates. Each reads a quorum, stores itself with all that it has seen, and follows rule 5.

// updateID numbers the updates from 1. It is also the ID of their claims.
type updateID uint8

// plan says how an update runs.
type plan struct {
	protocol            protocol
	coordinator, leader nodeID
	slot                uint16
}

type protocol uint8

const (
	onePhase protocol = iota
	withoutRecord
	withRecord
	leaderless
)

func (p plan) hasTwoPhases() bool { return p.protocol == withoutRecord || p.protocol == withRecord }

// at plans an update in one phase.
func at(leader string) plan { return plan{onePhase, idOf(leader), idOf(leader), 0} }

// commit plans a transaction.
func commit(p protocol, coordinator, leader string) plan {
	return plan{p, idOf(coordinator), idOf(leader), 0}
}

func (p plan) inSlot(slot uint16) plan {
	p.slot = slot
	return p
}

// update is the progress of a plan.
type update struct {
	epoch     Epoch // the coordinator's
	ring      int
	stage     stage
	triesLeft uint8
	entered   bool // the leader's gate counts it
	seen      updateSet
	mustSee   updateSet // the puts that were acknowledged before it began
	holder    nodeID    // of the lease that a put has to end
	holders   nodeSet   // have stored a copy
	marked    nodeSet   // of those, the ones that had revoked the epoch
	decided   bool      // a client has its reply, or a node has its commit record
	transaction
}

type stage uint8

const (
	idle stage = iota
	claiming
	prepared // it has read the key
	recording
	copying
	confirming
	mustRelease
	releasing
	over
)

func (u update) isUnderWay() bool { return u.stage != idle && u.stage != over }

func (w *world) update(id updateID) (*update, plan) { return &w.updates[id-1], w.plans[id-1] }

func (w *world) isUpdate(id ID) bool { return id >= 1 && int(id) <= len(w.plans) }

func (w *world) updateIDs(yield func(updateID) bool) {
	for i := range w.plans {
		if !yield(updateID(i + 1)) {
			return
		}
	}
}

func (w *world) updatesOf(slot uint16) (some updateSet) {
	for id := range w.updateIDs {
		if _, p := w.update(id); p.slot == slot {
			some |= setOf(id)
		}
	}
	return some
}

// slotsWhere returns the slots of some updates.
func (w *world) slotsWhere(is func(*update, plan) bool) (slots slotSet) {
	for id := range w.updateIDs {
		if u, p := w.update(id); is(u, p) {
			slots |= setOf(p.slot)
		}
	}
	return slots
}

func (w *world) slotsInUse(n nodeID) slotSet {
	return w.slotsWhere(func(u *update, p plan) bool { return u.entered && p.leader == n })
}

func (w *world) offerStarts(o *offers) {
	for id := range w.updateIDs {
		u, p := w.update(id)
		if u.stage != idle || u.triesLeft == 0 || !w.isAmongMembers(p) || p.hasTwoPhases() && w.isLocked(p) {
			continue
		}
		isFair := w.connects(p.coordinator, p.leader) && !w.isIsolated(p.leader)
		o.add(isFair, move{do: (*world).start, node: p.coordinator, update: id})
	}
}

// isAmongMembers reports whether the nodes of a plan may run it. A node that takes itself for no member serves no client.
func (w *world) isAmongMembers(p plan) bool {
	if p.hasTwoPhases() && !w.committers(p.coordinator).has(p.coordinator) {
		return false
	}
	if p.protocol == leaderless {
		return w.ringAt(p.leader).ownersOf(p.slot).has(p.leader)
	}
	return w.ringAt(p.leader).members.has(p.leader)
}

func (w *world) offerUpdates(o *offers) {
	for id := range w.updateIDs {
		u, p := w.update(id)
		switch {
		case p.hasTwoPhases():
			w.offerCommit(o, id)
		case u.stage == mustRelease:
			w.offerRelease(o, id)
		case u.stage == prepared && !w.isLocked(p):
			o.add(true, move{do: (*world).storeAtLeader, node: p.leader, update: id})
		}
		if u.stage == copying {
			w.offerCopies(o, id)
		}
	}
}

func (w *world) offerCopies(o *offers, id updateID) {
	u, p := w.update(id)
	owners := w.rings[u.ring].ownersOf(p.slot) &^ u.holders
	if !u.lacksLeader {
		owners &^= setOf(p.leader)
	}
	for owner := range owners.all {
		isFair := w.connects(p.coordinator, owner) && !w.isIsolated(p.coordinator)
		o.add(isFair, move{do: (*world).storeCopy, node: p.coordinator, peer: owner, update: id})
	}
}

// offerLateSteps has the moves that a fault can hold up for a whole failover. An update gives up only if its coordinator
// fails, because all others have relays, or if a put has had the coordinator's epoch revoked beside a node that fails.
func (w *world) offerLateSteps(o *offers) {
	for id := range w.updateIDs {
		switch u, p := w.update(id); {
		case u.stage == prepared && p.hasTwoPhases() && w.isExposed(p):
			o.add(true, move{do: (*world).checkLock, node: p.coordinator, update: id})
		case (u.stage == recording || u.stage == copying) && w.fault.mayGiveUp.has(p.coordinator),
			u.stage == recording && u.unasked&w.fault.node != 0 && w.epochs(p.coordinator).IsRevoked(p.coordinator.String(), u.epoch):
			o.add(w.down, move{do: (*world).giveUp, node: p.coordinator, update: id})
		}
	}
}

// start begins an update, or its next try. The claims of earlier updates are older.
func (w *world) start(m move) {
	u, p := w.update(m.update)
	*u = update{stage: claiming, triesLeft: u.triesLeft - 1, epoch: w.epochs(p.coordinator).Own, ring: w.nodes[p.coordinator].ring}
	w.say("update %d begins at %v", m.update, p.coordinator)
	if u.mustSee = w.acknowledgedPuts(p.slot); p.protocol == leaderless {
		w.startPut(m.update)
		return
	}
	if p.hasTwoPhases() {
		w.lock(m.update)
	}
	if w.nodes[p.leader].open.has(p.slot) {
		w.opened(m.update)
		return
	}
	w.step(p.leader, Acquire{ID: ID(m.update), Slots: Slots{p.slot}, Since: int64(m.update)})
}

// opened lets an update through the gate. It reads at once, because a later read could only see more.
func (w *world) opened(id updateID) {
	u, p := w.update(id)
	if u.stage != claiming {
		return
	}
	epochs := w.epochs(p.leader)
	w.nodes[p.leader].updatedIn[p.slot] = epochs.Revision
	u.stage, u.entered = prepared, true
	how := "reads a quorum"
	if w.hasLease(p.leader, p.slot) {
		w.count(usedLease)
		how, u.seen = "uses the lease", w.nodes[p.leader].copies&w.updatesOf(p.slot)
	} else {
		u.seen = w.readQuorum(p)
	}
	if w.trace != nil {
		w.say("update %d %s, and sees %v", id, how, describeUpdates(u.seen))
	}
	if p.hasTwoPhases() {
		w.prepare(id)
		return
	}
	u.epoch, u.ring = epochs.Own, w.nodes[p.leader].ring
	if !w.isLocked(p) {
		w.storeAtLeader(move{update: id})
	}
}

// readQuorum returns the updates that a leader sees in the worst case. That may be a quorum with an absent node, which
// alone has not revoked its epoch. So the read names the revocation.
func (w *world) readQuorum(p plan) updateSet {
	absent := w.absentAt(p.leader)
	seen := w.seenByAnyQuorum(p, w.all)
	if seen == w.seenByAnyQuorum(p, w.all&^absent) || w.dropped.readsNameRevocations {
		return seen
	}
	for n := range absent.all {
		w.say("%v reads from %v", p.leader, n)
		w.hear(n, p.leader, Stamp{Revoked: w.epochs(p.leader).Revoked(n.String())})
	}
	return seen
}

// seenByAnyQuorum returns the updates that a leader sees whichever of some nodes answer its read.
func (w *world) seenByAnyQuorum(p plan, nodes nodeSet) (seen updateSet) {
	for id := range w.updatesOf(p.slot).all {
		holders := w.holdersOf(id)
		if holders.has(p.leader) || !w.ringAt(p.leader).isQuorum(p.slot, nodes&^holders, w.absentAt(p.leader)) {
			seen |= setOf(id)
		}
	}
	return seen
}

func (w *world) holdersOf(id updateID) (holders nodeSet) {
	for n := range w.all.all {
		if w.nodes[n].copies.has(id) {
			holders |= setOf(n)
		}
	}
	return holders
}

func (w *world) store(n nodeID, id updateID) { w.nodes[n].copies |= setOf(id) | w.updates[id-1].seen }

// storeAtLeader runs an update in one phase, unless its epoch has ended while it waited for a lock.
func (w *world) storeAtLeader(m move) {
	u, p := w.update(m.update)
	if u.epoch != w.epochs(p.leader).Own {
		w.say("update %d is handed back: its epoch has ended", m.update)
		w.retry(m.update)
		return
	}
	u.seen |= w.nodes[p.leader].copies & w.updatesOf(p.slot)
	u.stage, u.holders = copying, setOf(p.leader)
	w.store(p.leader, m.update)
	w.judgeQuorum(m.update)
}

func (w *world) retry(id updateID) { w.updates[id-1] = update{triesLeft: w.updates[id-1].triesLeft} }

// storeCopy has an owner store a copy, and answer with what it has revoked.
func (w *world) storeCopy(m move) {
	u, p := w.update(m.update)
	w.store(m.peer, m.update)
	u.holders |= setOf(m.peer)
	revoked := w.epochs(m.peer).Revoked(p.coordinator.String())
	if revoked >= u.epoch {
		u.marked |= setOf(m.peer)
		w.say("%v stores update %d, and answers that epoch %d is revoked", m.peer, m.update, revoked)
	} else {
		w.say("%v stores update %d", m.peer, m.update)
	}
	w.hear(p.coordinator, m.peer, Stamp{Revoked: revoked})
	w.judgeQuorum(m.update)
}

// hear gives a node the Stamp of a peer's message.
func (w *world) hear(n, from nodeID, s Stamp) {
	if n != from && w.epochs(n).IsNews(from.String(), s) {
		w.step(n, Heard{From: from.String(), Stamp: s})
	}
}

// judgeQuorum is rule 5.
func (w *world) judgeQuorum(id updateID) {
	u, p := w.update(id)
	r, absent := w.rings[u.ring], w.absentAt(p.coordinator)
	switch {
	case !r.isQuorum(p.slot, u.holders, absent), !u.holders.has(p.leader) && !u.lacksLeader:
	case p.protocol == leaderless:
		w.keepPromises(id)
	case p.protocol == withRecord, !u.lacksLeader && r.isQuorum(p.slot, u.holders&^u.marked, absent):
		w.acknowledge(id)
	default:
		question := Confirm{ID: ID(id), Slots: Slots{p.slot}, Epoch: u.epoch}
		if p.leader != p.coordinator && !u.lacksLeader {
			question.Leader = p.leader.String()
		}
		u.stage = confirming
		w.step(p.coordinator, question)
	}
}

// finished takes the outcome of a claim that has failed, or of a Confirm.
func (w *world) finished(id updateID, f Finish) {
	switch u, p := w.update(id); {
	case u.stage == claiming:
		w.say("update %d does not get its slot: %v", id, f.Result)
		w.retry(id)
	case u.stage == releasing:
		w.released(id, f)
	case u.stage == confirming && slices.Contains(f.Slots, p.slot):
		w.count(foundMissed)
		w.say("update %d is UNCERTAIN", id)
		w.end(id)
	case u.stage == confirming:
		w.count(confirmed)
		w.acknowledge(id)
	}
}

func (w *world) acknowledge(id updateID) {
	w.say("update %d is acknowledged", id)
	w.updates[id-1].decided = true
	for n := range w.all.all {
		w.nodes[n].records &^= setOf(id)
	}
	w.end(id)
}

// giveUp ends an update that has waited too long for its quorum.
func (w *world) giveUp(m move) {
	u, p := w.update(m.update)
	w.say("update %d is UNCERTAIN: it has no quorum", m.update)
	if p.hasTwoPhases() {
		w.step(p.coordinator, Abandon{u.epoch})
	}
	w.end(m.update)
}

// end keeps only what can still matter, so that more states are equal. A lock stays until its leader releases it.
func (w *world) end(id updateID) {
	u := &w.updates[id-1]
	ended := update{stage: over, seen: u.seen, mustSee: u.mustSee, decided: u.decided}
	ended.locked, ended.entered = u.locked, u.locked
	if u.stage == recording {
		ended.epoch, ended.start, ended.unasked = u.epoch, u.start, u.unasked
	}
	*u = ended
}
