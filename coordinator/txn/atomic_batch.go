package txn

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/panics"
)

// This file commits atomic batches: the calls of an MSET or DEL on one slot.
//
// Without receipts, a one-phase commit is uncertain if its leader dies, and cannot be sent again: the first attempt may
// surface after a later write. So a batch whose leader is another node then takes two-phase commit. This node
// then has the writes before any disk does, and can store them at the other owners. At W = 1 every batch takes it, for its commit record.

// CommitBatches commits atomic batches that have nothing to do with each other, and fills in each Reply or Err.
//
// A full disk judges a commit as a whole. So while there is one, deletes and MSETs take turns, in their order on each slot.
func CommitBatches(ctx context.Context, cluster Cluster, s Session, calls []*command.Call) {
	t := Txn{ctx: ctx, cluster: cluster, opts: Options{Session: s}}
	if !cluster.MayHaveFullDisk() {
		t.commitBatches(calls)
		return
	}
	for grows := false; len(calls) > 0; grows = !grows {
		var now, later []*command.Call
		for some := range slotsOfCalls(calls) {
			n := 0
			for n < len(some) && some[n].Grows() == grows {
				n++
			}
			now, later = append(now, some[:n]...), append(later, some[n:]...)
		}
		t.commitBatches(now)
		calls = later
	}
}

// commitBatches gives the batches of each leader one two-phase commit. If that commit is refused, as
// for one busy slot or a full disk, its batches commit in one phase, where each has its own outcome.
func (t *Txn) commitBatches(calls []*command.Call) {
	var onePhase []*command.Call
	type share struct {
		leader   string
		isStrict bool // ordinary batches must not depend on its votes
	}
	byLeader := map[share][][]*command.Call{}
	for batch := range slotsOfCalls(calls) {
		slot := batch[0].Key.Slot
		leader, _ := t.cluster.Route(slot, command.RMW)
		if chooseProtocol(shape{oneSlot: true, isNotHeld: t.cluster.StoresFirst(t.opts.Quorum, slot), hidesFailover: t.mayHideFailover(slot)}) == inOnePhase {
			onePhase = append(onePhase, batch...)
		} else {
			s := share{leader, slices.ContainsFunc(batch, func(c *command.Call) bool { return t.opts.Env.Strict.Has(c.Key.Key) })}
			byLeader[s] = append(byLeader[s], batch)
		}
	}
	refused := make(chan []*command.Call, len(byLeader))
	var leaders panics.Group
	defer leaders.Wait() // also if this goroutine panics
	for _, batches := range byLeader {
		leaders.Go(func() { refused <- t.commitInTwoPhases(batches) })
	}
	t.commitSlots(onePhase)
	leaders.Wait()
	for range byLeader {
		t.commitSlots(<-refused) // on this goroutine, as the Executor is not safe for concurrent use
	}
}

// commitInTwoPhases runs batches, each on another slot, as one transaction. It returns the calls that
// have certainly not committed.
//
// Only a single batch waits for its lock. A request for several locks queues for all of them, so one
// locked slot would hold up other clients of the others. Several batches therefore try-lock, and are halved on a conflict.
func (t *Txn) commitInTwoPhases(batches [][]*command.Call) (refused []*command.Call) {
	calls, several := slices.Concat(batches...), len(batches) > 1
	o := Options{Session: t.opts.Session}
	if several {
		o.Wait = TryLock
	}
	err := Run(t.ctx, t.cluster, o, func(own *Txn) error {
		own.begun = true
		if own.noteCalls(calls); several {
			return own.exec(calls)
		}
		return own.execAll(calls)
	})
	if err == errLocked {
		return t.commitHalves(batches)
	}
	if err != nil {
		setError(calls, err)
	}
	if MayHaveCommitted(err) {
		return nil
	}
	return calls
}

// commitHalves is commitInTwoPhases for each half of batches, concurrently.
func (t *Txn) commitHalves(batches [][]*command.Call) (refused []*command.Call) {
	var first, second []*command.Call
	var halves panics.Group
	halves.Go(func() { first = t.commitInTwoPhases(batches[:len(batches)/2]) })
	halves.Go(func() { second = t.commitInTwoPhases(batches[len(batches)/2:]) })
	halves.Wait()
	return append(first, second...)
}
