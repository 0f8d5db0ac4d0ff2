package quorum

import (
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file has a leader's batch held until its copies are admitted, and gives it its outcomes if it is dropped instead.

// Outcomes of a [Write] with HasReceipt. Its origin goes on with it.
var (
	// ErrInDoubt says that the leader has dropped the write, and that a member may have admitted it. The origin settles it.
	ErrInDoubt = errors.New("the leader has dropped the write")
	// ErrNoReceipt says that the write has not run, because it could not have a receipt. The origin sends it again without one.
	ErrNoReceipt = errors.New("the write cannot have a receipt")
)

// Receipts gives the replies of a forwarded request to its copies (rule 10 of package commitpoint). The zero Receipts are
// those of a request that its origin never repeats.
type Receipts struct {
	Request       commitpoint.Request
	AppendOutcome AppendOutcome
}

// AppendOutcome appends the reply of an operation that has just run. One that would make dst longer than limit is only marked.
// It is called on the lane of the operation's slot.
type AppendOutcome func(dst []byte, limit int, op replica.Operation, err error) []byte

// MaxOutcomeBytes bounds the replies that one copy carries.
const MaxOutcomeBytes = 8 << 20

// ending is how the local replica has ended a batch that it has held.
type ending uint8

const (
	stillHeld ending = iota
	stored
	dropped
)

// isToBeHeld reports whether the batch has an epoch, and some write needs a second node.
func (b *batch) isToBeHeld() bool {
	needsPeer := func(op operation) bool { return b.groupOf(op.key).tally.Need > 1 }
	return b.epoch != 0 && slices.ContainsFunc(b.live, needsPeer)
}

// chooseHold has such a batch held, for its origin's request or for one of this node.
func (b *batch) chooseHold() {
	isHeld, request := b.isToBeHeld(), &b.req.Receipts.Request
	hasReceipts := !request.IsZero() && slices.ContainsFunc(b.live, func(op operation) bool { return op.HasReceipt && op.Mode != ReadOnly })
	switch {
	case hasReceipts && !(isHeld && b.mayBeAdmitted(request)):
		b.refuse(func(*operation) error { return ErrNoReceipt })
	case isHeld && b.q.spansLanes(b.writes): // the ring has changed since it was divided
		b.refuseAll(route.ErrBusy)
	case hasReceipts:
		b.holdFor(*request)
	case isHeld:
		b.holdForSelf(b.epoch, nil)
	}
}

// mayHold reports whether some of the writes may be held. Those of one batch then have to be on one lane.
func (q *Quorums) mayHold(writes []Write) bool {
	r := q.router.Ring()
	needsPeer := func(w Write) bool { return q.writeQuorum(q.quorumOf(&w), r.Lookup(w.Update.Key.Slot)) > 1 }
	return r != nil && slices.ContainsFunc(writes, needsPeer)
}

// checkHold is the part of [replica.UpdateBatch.Check] that belongs to this file.
func (b *batch) checkHold() error {
	switch {
	case !b.hold.isUsed() || b.beginHold():
		return nil
	case b.isOwnRequest():
		return route.ErrBusy
	}
	return replica.ErrFenced // the origin may have repeated it
}

// describeCopy is the batch's [hold.describe]. A copy has the outcomes of all operations in its slots, also of those that have
// written nothing, since they have their place among the others.
func (b *batch) describeCopy(cells []wire.KeyedCell, s *commitpoint.Stamp) {
	for i := 1; i < len(cells) && b.updates.Ops[0].InTxn; i++ {
		s.IsLinked = s.IsLinked || cells[i].Key.Slot == cells[i-1].Key.Slot
	}
	if b.isOwnRequest() {
		return
	}
	var slots, elsewhere rowkey.SlotSet
	for i := range cells {
		slots.Add(cells[i].Key.Slot)
	}
	b.addSlotsBeside(cells, &elsewhere)
	limit := min(MaxOutcomeBytes, peer.MaxFrame-frameMargin-wire.ApplySize(cells))
	b.outcomes = b.outcomes[:0]
	for i := range b.updates.Ops {
		switch u := &b.updates.Ops[i]; {
		case !slots.Has(u.Key.Slot), !b.live[i].HasReceipt:
		case elsewhere.Has(u.Key.Slot): // this copy alone does not prove the reply
			b.outcomes = b.req.Receipts.AppendOutcome(b.outcomes, limit, u.Operation, &route.UncertainError{W: int(s.W)})
		default:
			b.outcomes = b.req.Receipts.AppendOutcome(b.outcomes, limit, u.Operation, u.Err)
		}
	}
	s.Receipts = s.Receipts.With(b.hold.request.ID, b.outcomes)
	b.outcomes = route.KeepSmall(b.outcomes)
}

// addSlotsBeside adds the slots that the batch's other copies write to. A slot is in several copies only if its cells are too large
// for one, or have different quorums.
func (b *batch) addSlotsBeside(cells []wire.KeyedCell, slots *rowkey.SlotSet) {
	for i := range b.groups {
		for all, n := b.groups[i].cells, 0; n < len(all); n++ {
			if &all[n] == &cells[0] {
				n += len(cells) - 1
			} else {
				slots.Add(all[n].Key.Slot)
			}
		}
	}
}

// ended is the batch's [replica.Hold.Ended].
func (b *batch) ended(isStored bool) {
	how := stored
	if isStored {
		b.shipToOtherSites()
	} else {
		how = dropped
		b.q.Counters.Dropped.Add(1)
		b.drop()
	}
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.noOwnVote = b.held.NoVote
	if b.ending, b.hold.isDropped = how, !isStored; b.open == 0 || b.isAwaitingEnd || how == dropped {
		b.Wake()
	}
}

// awaitEnd follows the wait for the quorums. It waits until the local replica has stored the batch, or has dropped it.
func (b *batch) awaitEnd() {
	if b.hold.isUsed() {
		b.awaitHold(func() bool {
			b.isAwaitingEnd = true
			return b.stage == refused || b.ending != stillHeld
		})
	}
}

// finishHold ends a held batch, whose slots are released. If it was dropped, its operations get their outcomes only here. One
// that no member has admitted is handed back, as if it had not begun.
func (b *batch) finishHold() {
	if !b.hold.isUsed() {
		return
	}
	isUncertain := func(op operation) bool { _, ok := op.Err.(*route.UncertainError); return ok }
	b.endHold(b.ending == stored && !slices.ContainsFunc(b.live, isUncertain))
	if slices.ContainsFunc(b.live, func(op operation) bool { return op.Err == replica.ErrFenced }) {
		b.q.awaitAbandon()
	}
	if b.ending != dropped {
		return
	}
	var found admissions
	var written rowkey.SlotSet
	for _, d := range b.deltas {
		written.Add(b.keys.keys[d.key].key.Slot)
	}
	if b.isOwnRequest() && len(b.deltas) > 0 {
		found = b.settleOwn()
	}
	for _, op := range b.live {
		switch slot := op.Update.Key.Slot; {
		case op.Update.Err == ErrDeferred:
		case !written.Has(slot): // it may have seen another write that is dropped
			op.Err = route.ErrBusy
		case op.HasReceipt && !b.isOwnRequest():
			op.Err = ErrInDoubt
		default:
			op.Err = b.settledOutcome(op, found)
		}
	}
}

func (b *batch) settledOutcome(op operation, found admissions) error {
	sent, admitted := 0, 0
	for i := range b.groups {
		s, a := found.inSlot(&b.groups[i], op.Update.Key.Slot)
		sent, admitted = sent+s, admitted+a
	}
	switch {
	case admitted == sent && !op.TwoSites:
		return op.Update.Err
	case admitted == 0 && found.isComplete:
		return route.ErrBusy
	}
	b.q.Counters.Uncertain.Add(1)
	g := b.groupOf(op.key)
	b.Mu.Lock()
	defer b.Mu.Unlock()
	return &route.UncertainError{K: g.tally.Acks(), W: g.tally.Need, Dot: op.Update.Dot, Silent: g.unacknowledged(b.q.router.Self())}
}
