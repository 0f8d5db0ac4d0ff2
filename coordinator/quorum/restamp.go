package quorum

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// One restamp is enough: a write that shadows the restamped write is concurrent with it, and
// either may win.

// readSlotsTogether applies a rule for transactions: if one key of a slot needs a quorum read,
// all keys of that slot are read. Otherwise only some keys would be restamped, and reads could
// show a mix of this transaction and another one.
func (d *writeDriver) readSlotsTogether(writes []Write) {
	if !writes[0].InTxn {
		return
	}
	most := map[uint16]int{}
	for u := range d.states {
		slot := d.keys.keys[u].key.Slot
		most[slot] = max(most[slot], d.states[u].r)
	}
	for u := range d.states {
		d.states[u].r = most[d.keys.keys[u].key.Slot]
	}
}

// blindWrite is a stored write that has not read its key first, and so may be shadowed.
type blindWrite struct {
	index int // the caller's
	key   wire.Key
	// withSlot: the write is restamped if any key of its slot is shadowed. That holds for the
	// writes of a transaction.
	withSlot bool
}

// findShadowed returns the indexes of the writes that replicas have reported as shadowed. It
// also advances this node's clock past the shadowing writes, so that a restamp gets a later
// timestamp.
func (q *Quorums) findShadowed(writes []blindWrite, shadowed []wire.Shadowed) (again []int) {
	if len(writes) == 0 {
		return nil
	}
	byKey, bySlot := map[KeyID]hlc.Timestamp{}, map[uint16]hlc.Timestamp{}
	for _, s := range shadowed {
		if s.Time == wire.MissingValue {
			continue
		}
		id := KeyIDOf(s.Key)
		byKey[id], bySlot[s.Key.Slot] = max(byKey[id], s.Time), max(bySlot[s.Key.Slot], s.Time)
	}
	for _, w := range writes {
		latest := byKey[KeyIDOf(w.key)]
		if w.withSlot {
			latest = bySlot[w.key.Slot]
		}
		if latest > 0 {
			q.replica.ObserveTimestamp(latest)
			again = append(again, w.index)
		}
	}
	return again
}

// blindWrites returns the arguments of findShadowed for a batch; nothing if no write is
// shadowed.
func (d *writeDriver) blindWrites(writes []Write) (blind []blindWrite, shadowed []wire.Shadowed) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if len(d.shadowed) == 0 {
		return nil, nil
	}
	for _, pl := range d.ops {
		w, state := &writes[pl.write], &d.states[pl.key]
		wasRead := state.r > 0 && state.err == nil // then the write has seen all that was acknowledged
		if w.Mode == Overwrite && w.Err == nil && !wasRead {
			blind = append(blind, blindWrite{pl.write, w.Update.Key, w.InTxn})
		}
	}
	return blind, slices.Clone(d.shadowed)
}

// restampWrites stores the writes with these indexes again, with the current timestamp. If a replica
// has increments that a write has missed, the keys are read first.
func (q *Quorums) restampWrites(ctx context.Context, req *Request, writes []Write, indexes []int, shadowed []wire.Shadowed) {
	readFirst := slices.ContainsFunc(shadowed, func(s wire.Shadowed) bool { return s.Time == wire.MissedIncrements })
	again, times := make([]Write, len(indexes)), map[uint16]*hlc.Timestamp{}
	for i, at := range indexes {
		w, u := &writes[at], &writes[at].Update
		op := &restampOp{dot: u.Dot}
		if w.InTxn {
			if times[u.Key.Slot] == nil {
				times[u.Key.Slot] = new(hlc.Timestamp)
			}
			op.time = times[u.Key.Slot]
		}
		// Only this node is sure to have the write, so it stands in if it has just handed the slot over.
		again[i] = Write{Quorum: w.Quorum, SetsNumber: readFirst, StandIn: true, InTxn: w.InTxn, Bytes: w.Bytes, Update: replica.Update{
			Key: u.Key, Operation: op, Bytes: u.Bytes, Frees: true, Projection: version.Projection{Head: true}, By: u.By,
		}}
	}
	q.writeAgain(ctx, *req, writes, indexes, again)
}

// writeAgain runs a further write for each of the stored writes with these indexes, which is uncertain
// unless that succeeds.
func (q *Quorums) writeAgain(ctx context.Context, req Request, writes []Write, indexes []int, again []Write) {
	req.Shared = false // the writes are stored, so their clients cannot repeat them
	q.Write(ctx, req, again)
	for i, at := range indexes {
		w, err := &writes[at], again[i].Err
		if uncertain := (*route.UncertainError)(nil); err != nil && !errors.As(err, &uncertain) {
			err = &route.UncertainError{W: q.router.WriteQuorum(w.W, math.MaxInt), Dot: w.Update.Dot}
		}
		w.Err = cmp.Or(err, w.Err) // a second site may have missed the first attempt
	}
}

// RestampRequests returns the commands that restamp a committed transaction's shadowed writes, and send
// the values that its renewals have not found. The caller has the slot leaders run the commands. cells are the transaction's writes, in
// order. isBlind reports whether the transaction wrote a key without reading it first. If it
// did read the key, the shadowing write was concurrent, and may win.
func (q *Quorums) RestampRequests(cells []wire.KeyedCell, isBlind func(wire.Key) bool, shadowed []wire.Shadowed) (requests []command.Request) {
	if len(shadowed) == 0 {
		return nil
	}
	var blind []blindWrite
	seen := map[KeyID]bool{}
	for i, kc := range slices.Backward(cells) { // only the last write to a key is shown
		if id := KeyIDOf(kc.Key); !seen[id] && isBlind(kc.Key) {
			seen[id], blind = true, append(blind, blindWrite{index: i, key: kc.Key, withSlot: true})
		}
	}
	again := q.findShadowed(blind, shadowed)
	again = append(again, renewalsWithoutValue(shadowed, len(cells), func(i int) wire.KeyedCell { return cells[i] })...)
	slices.SortFunc(again, func(i, j int) int { return cmp.Compare(cells[i].Key.Slot, cells[j].Key.Slot) }) // a slot's share a frame
	now := q.replica.Timestamp()
	for _, i := range again {
		requests = append(requests, command.RestampRequest(&cells[i], now))
	}
	return requests
}

// restampOp replaces a value by itself, with a later timestamp.
type restampOp struct {
	dot  vclock.Dot
	time *hlc.Timestamp // shared by a transaction's writes to the slot; nil: there is no transaction
}

// Run does nothing if the value was replaced meanwhile.
func (r *restampOp) Run(tx *replica.CellTx) error {
	change, ok := command.Restamped(tx.Cell(), r.dot)
	if !ok {
		return nil
	}
	if r.time != nil {
		change.Time = *r.time
	}
	if err := tx.Change(change); err != nil {
		return err
	}
	if r.time != nil {
		*r.time = tx.Written().Time
	}
	return nil
}

// noteShadowed records the shadowed keys that an acknowledgement reports. d.Mu is held.
func (d *writeDriver) noteShadowed(answer []byte) {
	if others, err := wire.DecodeShadowed(answer); err == nil && !d.Gone {
		d.shadowed = append(d.shadowed, others...)
	}
}
