package coordinator

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
)

// This file is transactions. A replica carries out all operations that a batch has on one
// slot in one turn, and stores them at once. So the calls of a transaction on a slot only have
// to stay together on their way there: one node runs them, they reach it in one frame, and
// they are in one call of Write, next to each other. Calls on other slots have turns of their
// own.

// turns are what the calls of a transaction have in common, slot by slot. It is empty for a
// pipeline that is no transaction.
type turns struct {
	of    map[uint16]*turn
	order []int32 // of the calls, by slot
	room  [2]byte
	watchWave
	grows bool // one of the calls does, so a full disk refuses all of them
}

// maxTogether bounds a transaction's calls on one slot: with less than MaxCalls of other slots
// before them they fit into one frame.
const maxTogether = forward.MaxCommands - MaxCalls

var errTooLong = command.Fault(fmt.Sprintf("ERR the transaction has more than %d commands on keys of one hash slot: nothing was done to them", maxTogether))

// turn is what the calls on one slot have in common.
type turn struct {
	command.SlotTxn
	slot   uint16
	calls  int
	routed bool
	group  int32
	err    error
}

func (t *turns) reset() { t.of, t.order, t.extra, t.grows = nil, t.order[:0], 0, false }

// gather finds the calls that share a turn.
func (t *turns) gather(calls []command.Call, passedOn bool) {
	t.of = make(map[uint16]*turn)
	t.watchWave = watchWaveOf(&calls[0], passedOn)
	for i := range calls {
		t.order = append(t.order, int32(i))
		c := &calls[i]
		if c.Err != nil {
			continue
		}
		one := t.of[c.Key.Slot]
		if one == nil {
			one = &turn{slot: c.Key.Slot}
			t.of[c.Key.Slot] = one
		}
		one.calls++
		t.grows = t.grows || c.Grows()
		c.SlotTxn = &one.SlotTxn
	}
	slices.SortStableFunc(t.order, func(a, b int32) int { return cmp.Compare(calls[a].Key.Slot, calls[b].Key.Slot) })
}

// inOrder returns the call that is the i-th to be carried out.
func (t *turns) inOrder(i int) int {
	if t.of == nil {
		return i
	}
	return int(t.order[i])
}

// key returns what the order of calls is kept by: a call's key, or, in a transaction, its
// slot.
func (t *turns) key(c *command.Call) []byte {
	if t.of == nil {
		return c.Key.Key
	}
	return binary.BigEndian.AppendUint16(t.room[:0], c.Key.Slot)
}

// reroute makes all slots choose their node anew.
func (t *turns) reroute() {
	for _, one := range t.of {
		one.routed = false
	}
}

// route returns the group of a slot's calls.
func (t *turn) route(p *Pipeline) (group int32, err error) {
	if t.calls > maxTogether {
		return 0, errTooLong
	}
	if !t.routed {
		t.routed = true
		t.group, t.err = p.place(t.slot, command.RMW)
	}
	return t.group, t.err
}

// follows reports whether a write has to be in one call with the one before it.
func follows(w, before *quorum.Write) bool {
	return w.InTxn && w.Update.Key.Slot == before.Update.Key.Slot
}
