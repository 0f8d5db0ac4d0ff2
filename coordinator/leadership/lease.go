package leadership

import (
	"maps"
	"slices"
)

// This file is rules 10 to 12: the lease with which a slot's first owner reads no quorum. It has no length. It ends with
// a message, or with its holder's epoch.

// leases is the part of [Epochs] about the promises that this node has got, and has made.
type leases struct {
	revision uint64             // grows whenever the promises that it has got end
	held     []string           // the nodes that have made them
	former   []string           // may have owned some of its slots, and may not know yet that they no longer do
	promises map[string]promise // that it has made, by holder
}

// promise says that this node acknowledges no write to the holder's slots before it has told the holder.
type promise uint8

const (
	noPromise promise = iota
	made              // for the slots of which the holder is the first owner
	presumed          // it may have been made by an earlier process, or for another ring, and so for any slot
	revoked           // the holder's epoch is, but the holder may not know
)

// LeaseRevision changes whenever this node's lease ends. It is never 0.
func (t Epochs) LeaseRevision() uint64 { return t.leases.revision + 1 }

// MissingPromises returns the nodes whose promises this one lacks for a lease on a slot with some owners.
func (t Epochs) MissingPromises(owners []string) []string {
	needed := slices.Compact(slices.Sorted(slices.Values(slices.Concat(owners, t.leases.former))))
	return slices.DeleteFunc(needed, func(node string) bool {
		return node == t.self || slices.Contains(t.leases.held, node)
	})
}

// HasPromises reports whether none is missing.
func (t Epochs) HasPromises(owners []string) bool { return len(t.MissingPromises(owners)) == 0 }

// Obligation is what a node has to do before it acknowledges a write that a holder may lack.
type Obligation uint8

// The values of Obligation.
const (
	Free        Obligation = iota
	MustMark               // the slot as updated, for a [Confirm]
	MustRelease            // and wait for that: see [Release]
)

// ObligationTo returns what this node owes to an owner of a slot.
func (t Epochs) ObligationTo(owner string, isFirst bool) Obligation {
	switch p := t.leases.promises[owner]; {
	case p == presumed, p == made && isFirst:
		return MustRelease
	case p == revoked:
		return MustMark
	}
	return Free
}

// RequestLease asks a node for its promise. It leads to a [Finish].
type RequestLease struct {
	ID   ID
	Node string
}

func (e RequestLease) apply(m *Machine) {
	m.ask(m.newRound(e.ID, Message{Kind: KindLease, Ring: m.contenders.ring.ID()}), e.Node)
}

// servePromise refuses while a release is under way, whose end would take the new promise for the old one.
func (m *Machine) servePromise(r *request) {
	isReleasing := slices.ContainsFunc(m.rounds, func(own *round) bool { return own.holder == r.From })
	ring := m.contenders.ring
	ok := ring != nil && ring.ID() == r.Ring && !isReleasing && !m.epochs.IsAbsent(r.From) && !m.epochs.IsRevoked(r.From, r.Epoch)
	if ok {
		m.changePromises(func(all map[string]promise) { all[r.From] = made })
	}
	m.reply(r, Answer{OK: ok})
}

func (m *Machine) takePromise(r *round, from string) {
	if l := &m.epochs.leases; !r.void {
		l.held, l.former, m.epochsChanged = append(without(l.held, from), from), without(l.former, from), true
		slices.Sort(l.held)
	}
}

// endLeaseOn ends the lease if it may cover one of some slots.
func (m *Machine) endLeaseOn(slots Slots) {
	if slices.ContainsFunc(slots, func(slot uint16) bool { return slices.Index(m.contenders.owners(slot), m.self) == 0 }) {
		m.endLease()
	}
}

// endLease gives up all promises that this node has got, or is about to get.
func (m *Machine) endLease() {
	for _, r := range m.rounds {
		r.void = r.void || r.Kind == KindLease
	}
	if l := &m.epochs.leases; len(l.held) > 0 {
		l.revision, l.held, m.epochsChanged = l.revision+1, nil, true
	}
}

// release is the state of a round that ends a promise.
type release struct {
	holder   string
	revision uint64 // of the revocations that its barrier names
}

// Release tells a holder that this node's promise has ended. It leads to a [Finish].
type Release struct {
	ID     ID
	Holder string
}

func (e Release) apply(m *Machine) {
	r := m.newRound(e.ID, Message{Kind: KindRelease})
	r.holder = e.Holder
	m.ask(r, e.Holder)
}

// RevokeHolder ends a promise without the holder: all other members revoke its epochs. That needs no prober, because nobody
// leads in the holder's place for it. It leads to a [Finish].
type RevokeHolder Release

func (e RevokeHolder) apply(m *Machine) {
	m.revokeSilent(e.Holder)
	r := m.newRound(e.ID, Message{Kind: KindBarrier, Absent: []string{e.Holder}, Revocations: m.epochs.allRevoked()})
	r.release, r.asked = release{e.Holder, m.epochs.Revision}, []string{e.Holder}
	m.ask(r, append([]string{m.self}, m.contenders.members()...)...)
}

// endRelease fails a barrier if some member has known a later epoch. It also does if one was skipped, unless the holder
// is absent too, which makes two faults.
func (m *Machine) endRelease(r *round, result Result) {
	m.revokeEnded(r.heard)
	switch {
	case result != OK:
	case r.Kind == KindRelease && len(r.skipped) == 0:
		m.changePromises(func(all map[string]promise) { delete(all, r.holder) })
	case r.Kind == KindBarrier && r.revision == m.epochs.Revision && (len(r.skipped) == 0 || m.epochs.IsAbsent(r.holder)):
		m.changePromises(func(all map[string]promise) { all[r.holder] = revoked })
	default:
		result = Retry
	}
	m.emit(Finish{ID: r.caller, Result: result})
}

func (m *Machine) changePromises(change func(map[string]promise)) {
	all := map[string]promise{}
	maps.Copy(all, m.epochs.leases.promises)
	change(all)
	m.epochs.leases.promises, m.epochsChanged = all, true
}

// presumePromises follows each new ring, and the first of a process. A holder that has not heard of the ring has not
// asked the slot's new owners.
func (m *Machine) presumePromises(members []string) {
	m.changePromises(func(all map[string]promise) {
		maps.DeleteFunc(all, func(node string, _ promise) bool { return !slices.Contains(members, node) })
		for _, node := range without(members, m.self) {
			all[node] = max(all[node], presumed)
		}
	})
}

// addFormerOwners notes the nodes that a new ring has taken slots from, and forgets those that have left.
func (m *Machine) addFormerOwners(nodes []string) {
	former := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.epochs.leases.former, nodes))))
	m.epochs.leases.former, m.epochsChanged = slices.DeleteFunc(former, m.contenders.hasLeft), true
}
