package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Txn is a running transaction. Only the goroutine of [Run] uses it, and only until body returns.
type Txn struct {
	ctx      context.Context
	cluster  Cluster
	opts     Options
	twoPhase TwoPhase // of this attempt; nil: none was begun
	split    bool     // this attempt is the fallback
	refusals refusals
	wanted   []uint16 // the slots that the Merger counts for it; nil: it has not tried to merge
	runState
}

// runState is what one run of the body has done so far.
type runState struct {
	begun       bool // it has executed calls, and with them the check of the watched keys
	oneSlot     bool // its only calls are those of Finish, and they are on one slot
	independent bool // see DeclareWritesIndependent
	isWrite     bool // see DeclareWrite
	popped      bool // its replies have a job, so they are delivered even if no second site confirms it
	drain       drainState
	aborted     *AbortError // nil: it may still commit
}

// AbortError says that the transaction cannot commit any more. The body should return as soon as it
// can. Whatever the body returns, [Run] retries, or fails with the cause.
type AbortError struct{ Cause error }

func (e *AbortError) Error() string { return "transaction aborted: " + e.Cause.Error() }
func (e *AbortError) Unwrap() error { return e.Cause }

// IsAbort reports whether err is an *AbortError.
func IsAbort(err error) bool {
	_, ok := errors.AsType[*AbortError](err)
	return ok
}

// Exec executes calls, which see the transaction's earlier writes, and fills in each Reply or Err.
// An error of a call, such as WRONGTYPE, is its reply and aborts nothing. If Exec itself fails, the
// error is an *AbortError, and the replies are void.
func (t *Txn) Exec(calls []command.Call) error {
	all, err := t.withWatches(calls)
	if err != nil {
		return err
	}
	return t.exec(all)
}

// Finish is Exec for the transaction's last calls. Knowing that saves the locks and a round trip, if
// they are also its first calls and are on one slot.
func (t *Txn) Finish(calls []command.Call) error {
	first := !t.begun
	all, err := t.withWatches(calls)
	if err != nil {
		return err
	}
	t.oneSlot = first && !slices.ContainsFunc(all, func(c *command.Call) bool { return c.Key.Slot != all[0].Key.Slot })
	switch fits := len(all) <= maxSlotCalls; {
	case !t.oneSlot:
	case len(all) == 1 && all[0].Class == command.Blind:
		// One SET is atomic by itself. Any owner may run it, so it does not fail with the slot's leader.
		t.opts.Executor.RunSingle(t.ctx, calls)
		return nil
	case !slices.ContainsFunc(all, func(c *command.Call) bool { return !c.Local }): // reads of this node's replica
		t.opts.Executor.RunSingle(t.ctx, calls)
		return nil
	case fits && !t.split && isUnit(all) && !writesMuch(calls):
		t.commitUnits(all)
		return nil
	case fits && (t.split || t.suitsOnePhase(all, calls)):
		t.commitSlots(all)
		return t.checkWatches(all)
	case t.split:
		return t.Abort(errTooManyCalls)
	}
	if first && t.twoPhase == nil {
		return t.execAll(all)
	}
	return t.exec(all)
}

// execAll executes a transaction's only calls. They may share a commit with other transactions (merge.go).
func (t *Txn) execAll(calls []*command.Call) error {
	switch err := t.commitMerged(calls); err {
	case nil:
		return nil
	case errRunAlone:
		return t.exec(calls)
	default:
		return t.Abort(err)
	}
}

// suitsOnePhase reports whether a transaction on one slot can do without locks and a commit record. all
// are its calls behind the checks of the watched keys.
func (t *Txn) suitsOnePhase(all []*command.Call, calls []command.Call) bool {
	return !t.copiesBulk(all) && !writesMuch(calls) && (len(t.opts.Watch) == 0 || writesOneValue(calls))
}

// writesMuch reports whether several calls together write more than a short message holds. They take
// so long to reach a second node that repair in their slot could not wait for that (package unconfirmed).
func writesMuch(calls []command.Call) bool {
	const overhead = 64 // about what a write takes in a message besides its arguments
	size, writes := 0, 0
	for i := range calls {
		if c := &calls[i]; c.Class != command.Reading {
			size, writes = size+overhead+c.Size(), writes+1
		}
	}
	return writes > 1 && size > route.SoftFrameBytes
}

// writesOneValue reports whether calls write at most one string, or one element of a collection.
//
// Only then may a transaction with WATCH commit in one phase. If its leader crashes before it has
// replicated the writes, they surface after the restart, and each value loses to any newer write. One
// value is then visible or not. Of two values, such as the halves of a transfer, one might be.
func writesOneValue(calls []command.Call) bool {
	var first *command.Call
	for i := range calls {
		switch c := &calls[i]; {
		case c.Class == command.Reading:
		case !c.WritesOneValue(c.Args):
			return false
		case first == nil:
			first = c
		case first.Kind != version.String || c.Kind != version.String || quorum.KeyIDOf(c.Key) != quorum.KeyIDOf(first.Key):
			return false
		}
	}
	return true
}

func (t *Txn) exec(calls []*command.Call) error {
	if t.split {
		return t.execSplit(calls)
	}
	if err := t.prepareCalls(t.ctx, calls); err != nil {
		return err
	}
	return t.checkWatches(calls)
}

// prepareCalls makes calls a part of the two-phase commit, which it begins if need be.
func (t *Txn) prepareCalls(ctx context.Context, calls []*command.Call) error {
	if t.twoPhase == nil {
		t.twoPhase = t.cluster.Begin(t.opts)
	}
	if len(calls) == 0 {
		return nil
	}
	batch := t.batchOf(calls)
	if err := t.twoPhase.Prepare(ctx, batch); err != nil {
		return t.Abort(err)
	}
	setReplies(calls, batch.Commands)
	t.popped = t.popped || t.opts.TwoSites && slices.ContainsFunc(calls, (*command.Call).HasPopped)
	return nil
}

// Abort aborts the transaction, and returns the *AbortError. The first cause counts.
func (t *Txn) Abort(cause error) error {
	if t.aborted == nil {
		t.aborted = &AbortError{cause}
	}
	return t.aborted
}

// IsAtomic reports whether the calls take effect together. In the fallback they do not: there the
// calls of each Exec have taken effect when it returns.
func (t *Txn) IsAtomic() bool { return !t.split }

// DeclareWritesIndependent says that each write may take effect by itself, as those of merged scripts
// that write one key each. The commit then needs no commit record.
func (t *Txn) DeclareWritesIndependent() { t.independent = true }

// StopSpeculating has to succeed before the body acts outside of the cluster on what it has read.
func (t *Txn) StopSpeculating() error {
	if t.opts.exact = true; t.twoPhase == nil {
		return nil
	}
	if err := t.twoPhase.StopSpeculating(); err != nil {
		return t.Abort(err)
	}
	return nil
}

// Written returns the keys of some databases in the slots from first to last that the transaction
// has written and not yet committed, sorted. It stops speculation.
func (t *Txn) Written(dbs wire.DBs, first, last uint16) (keys []wire.Key, err error) {
	if err := t.StopSpeculating(); err != nil || t.twoPhase == nil {
		return nil, err
	}
	for slot := first; slot <= last; slot++ {
		keys = append(keys, t.twoPhase.Written(slot)...)
	}
	keys = slices.DeleteFunc(keys, func(k wire.Key) bool { return !dbs.Has(k.DB) })
	slices.SortFunc(keys, wire.CompareKeys)
	return slices.CompactFunc(keys, func(k, l wire.Key) bool { return wire.CompareKeys(k, l) == 0 }), nil
}

// withWatches returns the calls to execute. A run's first calls follow a check of each watched key:
// under the same lock, or in the same step of the lane, so that no write comes between.
func (t *Txn) withWatches(calls []command.Call) ([]*command.Call, error) {
	if t.aborted != nil {
		return nil, t.aborted
	}
	var checks []command.Call
	if !t.begun && len(t.opts.Watch) > 0 {
		env, name := t.opts.Env, []byte(command.Unchanged)
		unchanged, now := env.Commands.Named(command.Unchanged), env.Now().UnixMilli()
		for _, w := range t.opts.Watch {
			var err error
			if checks, err = env.Calls(checks, unchanged, command.Request{DB: w.DB, Args: [][]byte{name, w.Key, w.State}}, now); err != nil {
				return nil, t.Abort(err)
			}
		}
	}
	t.begun = true
	all := appendPointers(appendPointers(make([]*command.Call, 0, len(checks)+len(calls)), checks), calls)
	t.noteCalls(all)
	if t.popsInTwoSites(all) && !t.cluster.ReachesOtherSite() {
		return nil, t.Abort(route.ErrNoOtherSite)
	}
	return all, nil
}

func appendPointers(dst []*command.Call, calls []command.Call) []*command.Call {
	for i := range calls {
		dst = append(dst, &calls[i])
	}
	return dst
}

// checkWatches aborts the transaction if a watched key has changed, or could not be checked.
func (t *Txn) checkWatches(calls []*command.Call) error {
	for _, c := range calls {
		if c.ChecksWatch && c.Failed() != nil {
			return t.Abort(c.Failed())
		}
	}
	return nil
}

// execOf returns calls in the form in which they travel to a slot leader. A multi-key command has a
// call for each key, and its last call stands for all of them.
func (t *Txn) execOf(calls []*command.Call) forward.Exec {
	x := t.opts.Executor.NewExec()
	x.Drains, x.Commands = t.Drains(), make([]forward.Command, 0, len(calls))
	for _, c := range calls {
		if c.More == 0 {
			x.Commands = append(x.Commands, forward.Command{Slot: c.Key.Slot, DB: c.DB, Class: command.RMW, Args: c.Args, InTxn: true, Key: c.Key})
		}
	}
	return x
}

// batchOf returns calls in the form in which two-phase commit prepares them.
func (t *Txn) batchOf(calls []*command.Call) *Batch {
	b := &Batch{Exec: t.execOf(calls), uses: make([]keyUse, len(calls)), isWrite: t.isWrite, pops: t.popsInTwoSites(calls)}
	for i, c := range calls {
		b.grows = b.grows || c.Grows()
		b.isWrite = b.isWrite || c.Class != command.Reading && !c.ChecksWatch && !c.Blocks()
		b.uses[i] = keyUse{key: c.Key, blind: c.Class == command.Blind && c.Seen() == nil, copies: copiesKey(c)}
	}
	return b
}

// setReplies gives calls the outcomes of the commands that execOf has made of them.
func setReplies(calls []*command.Call, commands []forward.Command) {
	for _, c := range calls {
		if c.More == 0 {
			commands[0].Answer(c)
			commands = commands[1:]
		}
	}
}
