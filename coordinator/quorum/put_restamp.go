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

// restamps says how a batch's shadowed writes are stored again.
type restamps struct {
	write func(context.Context, Request, []Write)
	// wholeSlots: the writes of a slot are a transaction, so all are restamped if one is shadowed.
	wholeSlots bool
}

// blindWrite is a stored write that has not read its key first, and so may be shadowed.
type blindWrite struct {
	index int // the caller's
	key   wire.Key
}

// findShadowed returns the indexes of the writes that replicas have reported as shadowed. It
// also advances this node's clock past the shadowing writes, so that a restamp gets a later
// timestamp.
func (q *Quorums) findShadowed(writes []blindWrite, shadowed []wire.Shadowed, wholeSlots bool) (again []int) {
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
		if wholeSlots {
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
func (b *batch) blindWrites() (blind []blindWrite, shadowed []wire.Shadowed) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	if len(b.shadowed) == 0 {
		return nil, nil
	}
	for _, op := range b.live {
		read := &b.states[op.key].read
		wasRead := read.r > 0 && read.err == nil && (b.epoch != 0 || !read.leased) // then the write has seen all that was acknowledged
		if op.Mode == Overwrite && op.Err == nil && !wasRead {
			blind = append(blind, blindWrite{op.index, op.Update.Key})
		}
	}
	return blind, slices.Clone(b.shadowed)
}

// restampWrites stores those of the blind writes that are shadowed again, with the current timestamp. If a replica
// has increments that a write has missed, the keys are read first.
func (q *Quorums) restampWrites(ctx context.Context, req Request, writes []Write, blind []blindWrite, shadowed []wire.Shadowed, how restamps) {
	indexes, read := q.findShadowed(blind, shadowed, how.wholeSlots), NoRead
	if len(indexes) == 0 {
		return
	}
	if slices.ContainsFunc(shadowed, func(s wire.Shadowed) bool { return s.Time == wire.MissedIncrements }) {
		read = TryRead
	}
	again, times := make([]Write, len(indexes)), map[uint16]*hlc.Timestamp{}
	for i, at := range indexes {
		w, u := &writes[at], &writes[at].Update
		op := &restampOp{dot: u.Dot}
		if how.wholeSlots {
			if times[u.Key.Slot] == nil {
				times[u.Key.Slot] = new(hlc.Timestamp)
			}
			op.time = times[u.Key.Slot]
		}
		// Only this node is sure to have the write, so it is the fallback coordinator if it has just handed the slot over.
		again[i] = Write{Quorum: w.Quorum, Read: read, Ordered: w.Ordered, AsFallback: true, Bytes: w.Bytes, Update: replica.Update{
			Key: u.Key, Operation: op, Bytes: u.Bytes, Frees: true, Projection: version.Projection{Head: true}, By: u.By,
		}}
	}
	req.Shared = false // the writes are stored, so their clients cannot repeat them
	req.isRestamp = true
	how.write(ctx, req, again)
	isHandedBack := func(w Write) bool { return w.Err == route.ErrBusy }
	if slices.ContainsFunc(again, isHandedBack) { // the epoch has ended meanwhile
		how.write(ctx, req, again)
	}
	q.noteRewrites(writes, indexes, again)
}

// noteRewrites makes the stored writes with these indexes uncertain, unless the further write for each has succeeded.
func (q *Quorums) noteRewrites(writes []Write, indexes []int, again []Write) {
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
	for i, kc := range slices.Backward(cells) { // only the last write to a key is shown, and a renewal is none
		if id := KeyIDOf(kc.Key); !seen[id] && isBlind(kc.Key) && !kc.Cell.IsBlank() {
			seen[id], blind = true, append(blind, blindWrite{index: i, key: kc.Key})
		}
	}
	again := q.findShadowed(blind, shadowed, true)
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
