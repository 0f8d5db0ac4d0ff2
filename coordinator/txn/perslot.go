package txn

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/budget"
)

// This file is the per-slot commit of a transaction that is too large for two-phase commit: a one-phase
// commit for each slot. Other clients may see a part of such a transaction, and if nodes fail, a part
// may be missing.

// errTooManyCalls refuses a transaction on one slot that is too large for both kinds of commit. To
// divide it would break the promise that one slot's transaction is atomic, whatever its size.
var errTooManyCalls = command.Fault(fmt.Sprintf("ERR the transaction has more than %d commands on keys of one hash slot: nothing was done to them", maxSlotCalls))

const errEarlierPiece = command.Fault("ERR earlier commands of the transaction on this hash slot failed: this command was not run")

// execPerSlot commits calls slot by slot.
//
// Without locks, WATCH cannot be exact. All watched keys are checked first, and each is checked again
// in its slot's commit. The first watched key's slot commits before the others, so that a transaction
// that watches one slot is aborted as a whole or not at all.
func (t *Txn) execPerSlot(calls []*command.Call) error {
	n := 0
	for n < len(calls) && calls[n].ChecksWatch {
		n++
	}
	if n > 0 {
		checks, slot := slices.Clone(calls[:n]), calls[0].Key.Slot
		t.commitInPieces(checks)
		if err := t.checkWatches(checks); err != nil {
			return err
		}
		first := slices.DeleteFunc(slices.Clone(calls), func(c *command.Call) bool { return c.Key.Slot != slot })
		calls = slices.DeleteFunc(calls, func(c *command.Call) bool { return c.Key.Slot == slot })
		t.commitInPieces(first)
		if err := t.checkWatches(first); err != nil {
			return err
		}
	}
	t.commitInPieces(calls)
	return nil
}

// commitInPieces is commitSlots for any number of calls on a slot. Beyond maxSlotCalls, a slot has
// several commits, one after the other, until one fails.
func (t *Txn) commitInPieces(calls []*command.Call) {
	for len(calls) > 0 {
		var now, later []*command.Call
		for some := range slotsOfCalls(calls) {
			n := min(len(some), maxSlotCalls)
			for some[n-1].More > 0 { // a multi-key command is never divided
				n++
			}
			now, later = append(now, some[:n]...), append(later, some[n:]...)
		}
		t.commitSlots(now)
		refused := map[uint16]error{}
		for _, c := range now {
			if err := c.Failed(); err != nil && (c.ChecksWatch || route.IsUnavailable(err) || budget.IsRefusal(err)) {
				refused[c.Key.Slot] = errEarlierPiece
			}
		}
		calls = slices.DeleteFunc(later, func(c *command.Call) bool {
			c.Err = refused[c.Key.Slot]
			return c.Err != nil
		})
	}
}
