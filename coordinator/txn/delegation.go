package txn

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/storage"
)

// This file decides when the scripts of a slot run at its leader, and commits them there. The nodes would otherwise take
// turns at a hot slot's lock, and each would hold it for several round trips. resp/delegate carries the requests.

const (
	// maxHeat is after how many delegated scripts without company a slot is no longer hot.
	maxHeat = 8
	// A script with one key has no commit record as a rule, and would need one for its receipt. So it gains only beside so
	// many other scripts: at its client's node, and at the leader, which has those of all nodes.
	crowdAtOrigin, crowdAtLeader = 2, 6
	// sharedFor is how long a slot counts as shared by several nodes, after its scripts have come from one and then another.
	sharedFor = time.Second
)

// errNoHolders says that too few holders can store the receipts of a commit, or that one has refused them.
var errNoHolders = errors.New("too few holders store the receipts")

// Delegated is a request that another node has delegated to this one.
type Delegated struct {
	receipt.Request
	Slot       uint16 // the hot one
	Outcome    []byte // the body sets it in each run
	HadCompany bool   // set by Run: the slot is still hot
}

// heat says how contended each slot has lately been among scripts; 0: it is not hot.
type heat [storage.Slots]atomic.Int32

// add changes the heat of slots. A race loses a step, which does no harm.
func (h *heat) add(step int32, slots ...uint16) {
	for _, slot := range slots {
		h[slot].Store(min(max(h[slot].Load()+step, 0), maxHeat))
	}
}

func (h *heat) hottest(slots []uint16) (slot uint16, most int32) {
	for _, s := range slots {
		if n := h[s].Load(); n > most {
			slot, most = s, n
		}
	}
	return slot, most
}

// scriptOrigins has, for each slot that this node leads, a hash of the last node whose scripts have used it, and below that
// the Unix ms at which that node has followed another. The times wrap around.
type scriptOrigins [storage.Slots]atomic.Uint64

func (o *scriptOrigins) note(node string, slots ...uint16) {
	hash := uint64(uint32(xxhash.Sum64String(node)))
	for _, slot := range slots {
		if o[slot].Load()>>32 != hash {
			o[slot].Store(hash<<32 | uint64(uint32(time.Now().UnixMilli())))
		}
	}
}

func (o *scriptOrigins) isShared(slot uint16) bool {
	return uint32(time.Now().UnixMilli())-uint32(o[slot].Load()) < uint32(sharedFor.Milliseconds())
}

// AcceptsDelegated reports whether a request for scripts with so many keys gains by running here. One with a single key does
// not if its origin has the slot to itself: it takes no turns, and needs no commit record there.
//
// The client's quorum q must also mean here what it does at the origin.
func (m *Manager) AcceptsDelegated(d *Delegated, q route.Quorum, keys int) bool {
	if r, w := m.resolveQuorum(q); r != d.R || w != d.W {
		return false
	}
	m.origins.note(d.Origin, d.Slot)
	return keys > 1 || m.origins.isShared(d.Slot)
}

// noteContention is called when scripts queue for one of their slots, behind some others at this node.
func (m *member) noteContention(others int32, wasLocked bool) {
	severalKeys := m.keys > 1
	if d := m.t.opts.Delegated; d != nil {
		d.HadCompany = others >= crowdAtLeader || severalKeys && others > 0
	} else if others >= crowdAtOrigin || severalKeys && (others > 0 || wasLocked) {
		m.t.cluster.Merger().heat.add(1, m.slots...)
	}
}

// noteSharedSlots is noteContention for scripts that have met in a queue for all slots. If only this node has clients of
// a hot slot, they never find it locked.
func noteSharedSlots(members []*member) {
	scripts := make(map[uint16]int32, len(members))
	for _, m := range members {
		m.noteContention(scripts[m.slots[0]], false)
		scripts[m.slots[0]]++
	}
}

// NewDelegated returns a request to the leader of the hottest of slots, for scripts with some quorums. It returns nil
// if they should run here. They do for a client that reads only this node's replica, or has a W that a holder's recovery
// would not keep. They also do if the request would have no spare holder, although a commit here could use one.
func (m *Manager) NewDelegated(slots []uint16, q route.Quorum) *Delegated {
	slot, heat := m.merger.heat.hottest(slots)
	if heat == 0 {
		return nil
	}
	leader, err := m.router.Route(slot, command.RMW)
	if err == nil && leader == "" {
		m.origins.note(m.router.Self(), slot)
	}
	if err != nil || leader == "" || !m.canHelp(leader) || m.replica.Knobs.NoDelegatedScripts {
		return nil
	}
	r, w := m.resolveQuorum(q)
	if _, usualW := m.resolveQuorum(route.Quorum{}); r < 2 || w < 2 || w != usualW {
		return nil
	}
	holders := m.chooseHolders(slot, leader, int(w)) // one of them is a spare
	if len(holders) < int(w) && (1+len(holders) < int(w) || 1+len(holders) < m.countReachable()) {
		return nil
	}
	id := receipt.ID{Origin: m.router.Self(), Time: uint64(m.replica.Timestamp()), Nonce: rand.Uint64()}
	d := &Delegated{Request: receipt.Request{ID: id, Delegate: leader, Holders: holders, R: r, W: w}, Slot: slot}
	if m.forwarder.GivesReceipts(q) {
		d.Epoch = uint64(m.Leadership.Epochs().Revoked(leader) + 1)
	}
	return d
}

// resolveQuorum applies this node's defaults.
func (p *Participant) resolveQuorum(q route.Quorum) (r, w uint8) {
	members := len(p.router.Ring().Members())
	return uint8(p.router.ReadQuorum(q.R, members)), uint8(p.router.WriteQuorum(q.W, members))
}

func (p *Participant) countReachable() int {
	names := p.router.Ring().Names()
	return p.router.CountReachable(len(names), names)
}

// canHelp reports whether a member can be a delegate or a holder.
func (m *Manager) canHelp(name string) bool {
	return m.router.Status(m.router.PeerName(name)).Health().IsWell()
}

// chooseHolders returns up to n holders. All origins choose alike, so that their requests can share a commit record.
func (m *Manager) chooseHolders(slot uint16, leader string, n int) []receipt.Holder {
	r, holders := m.router.Ring(), make([]receipt.Holder, 0, n)
	p := r.Lookup(slot)
	for _, names := range [...][]string{p.Owners, p.Fallbacks()} {
		for _, name := range names {
			if len(holders) == n {
				return holders
			}
			member, isMember := r.Member(name)
			h := m.receipts.holderAt(name)
			if name != leader && isMember && !member.Leaving && h.Start != 0 && m.canHelp(name) && !slices.Contains(holders, h) {
				holders = append(holders, h)
			}
		}
	}
	return holders
}

// NoteOutcome adjusts the heat of the slots of a request that has run at its delegate.
func (m *Manager) NoteOutcome(d *Delegated, slots []uint16) {
	m.merger.Counters.Delegated.Add(1)
	if d.HadCompany {
		m.merger.heat.add(1, d.Slot)
	} else {
		m.merger.heat.add(-1, slots...)
	}
}

// runDelegated runs another node's scripts in the group commit of their slot. If they fail there, their origin runs them.
func (t *Txn) runDelegated(body func(*Txn) error) error {
	d := t.opts.Delegated
	return t.mergeBody(func(run *Txn) error {
		before := run.effects.writes
		if err := body(run); err != nil {
			return err
		}
		if run.effects.writes > before { // else they may as well run twice
			run.effects.receipts.Add(&d.Request, d.Outcome)
		}
		return nil
	})
}
