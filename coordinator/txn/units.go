package txn

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
)

// This file commits units: the calls of an MSET or DEL on one slot.
//
// A one-phase commit is uncertain if its leader dies, and cannot be sent again: the first attempt may
// surface after a later write. So a unit whose leader is another node takes two-phase commit. This node
// then has the writes before any disk does, and can store them at the other owners.

// CommitUnits commits units that have nothing to do with each other, and fills in each Reply or Err.
func CommitUnits(ctx context.Context, cluster Cluster, s Session, calls []*command.Call) {
	t := Txn{ctx: ctx, cluster: cluster, opts: Options{Session: s}}
	t.commitUnits(calls)
}

// isUnit reports whether calls are those of one command that writes several keys, each by itself.
func isUnit(calls []*command.Call) bool {
	return len(calls) > 1 && calls[0].Class != command.Reading && !slices.ContainsFunc(calls[1:], func(c *command.Call) bool { return !c.Continues })
}

// commitUnits gives the units of each other leader one two-phase commit. If that commit is refused, as
// for one busy slot or a full disk, its units commit in one phase, where each has its own outcome.
func (t *Txn) commitUnits(calls []*command.Call) {
	var onePhase []*command.Call
	byLeader := map[string][]*command.Call{}
	for some := range slotsOfCalls(calls) {
		if leader, err := t.cluster.Route(some[0].Key.Slot, command.RMW); err != nil || leader == "" || t.shipsUnchangedKeys(some) {
			onePhase = append(onePhase, some...)
		} else {
			byLeader[leader] = append(byLeader[leader], some...)
		}
	}
	refused := make(chan []*command.Call, len(byLeader))
	var leaders panics.Group
	defer leaders.Wait() // also if this goroutine panics
	for _, some := range byLeader {
		leaders.Go(func() {
			if !t.commitInTwoPhases(some) {
				refused <- some
			}
		})
	}
	t.commitSlots(onePhase)
	leaders.Wait()
	close(refused)
	for some := range refused {
		t.commitSlots(some) // on this goroutine, as the Executor is not safe for concurrent use
	}
}

// shipsUnchangedKeys reports whether calls may change nothing, as a repeated DEL does, and yet must wait
// until a second site has their keys. Only one-phase commit sends keys that it has not changed.
func (t *Txn) shipsUnchangedKeys(calls []*command.Call) bool {
	return t.opts.W&route.TwoSites != 0 && slices.ContainsFunc(calls, func(c *command.Call) bool { return c.Class != command.Blind })
}

// commitInTwoPhases runs calls as a transaction of their own, and reports whether it may have committed.
func (t *Txn) commitInTwoPhases(calls []*command.Call) bool {
	err := Run(t.ctx, t.cluster, Options{Session: t.opts.Session, exact: true}, func(own *Txn) error {
		own.begun = true
		return own.execAll(calls)
	})
	if err != nil {
		setError(calls, err)
	}
	return MayHaveCommitted(err)
}
