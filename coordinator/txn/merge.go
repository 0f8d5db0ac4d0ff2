package txn

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/batcher"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/storage"
)

// This file is group commit for transactions whose calls are all known in advance, such as MULTI.
//
// A slot lock is held for two round trips and a sync. So transactions that all write one key, such as a
// counter, would commit one by one. Instead, those of this node that wait for the same slot become one
// two-phase commit, which has their calls one transaction after the other.
//
// A merged commit never decides that a transaction fails. If any of a transaction's calls fails, as the
// check of a watched key may, the other transactions may be the cause. The commit then restarts without
// that transaction, which runs by itself afterwards.

const (
	// A call has the size 1, and 1 more for every mergeUnitBytes of its arguments.
	mergeUnitBytes = 1 << 10
	maxMemberSize  = 64 // a larger transaction has little to gain, and runs by itself
	maxMergedSize  = 512
	// mergePatience is how long transactions wait for the merged commit before theirs, and then for
	// locks that only the others may need.
	mergePatience = lockWait
)

// errRunAlone says that a transaction was not part of a merged commit. Nothing of it has taken effect.
var errRunAlone = errors.New("the transaction has to run by itself")

// Merger merges the two-phase commits of a node's clients. It may be used concurrently.
type Merger struct {
	batcher batcher.Batcher[mergeKey, *member]
	wanted  [storage.Slots]atomic.Int32 // how many small transactions under way use each slot
}

// NewMerger returns a Merger with no transaction under way.
func NewMerger() *Merger {
	return &Merger{batcher: batcher.Batcher[mergeKey, *member]{MaxSize: maxMergedSize, MaxWait: mergePatience}}
}

// mergeKey is what transactions must have in common to be merged.
type mergeKey struct {
	slot     uint16          // the most contended of their slots
	canceled <-chan struct{} // of their contexts: the commit runs under one of them
	proto    int
	quorum   route.Quorum
	by       uint64
	// A read must not become uncertain with a write, nor a delete be refused for a full disk.
	writes, grows bool
}

// member is a transaction in a merged commit.
type member struct {
	calls []*command.Call // behind the checks of the watched keys
	watch []Watched
	err   error // errRunAlone, or one of [MayHaveCommitted]
}

// commitMerged commits the only calls of t together with other transactions that want one of its slots,
// or returns errRunAlone. Either way, the slots count as wanted until [Run] returns.
func (t *Txn) commitMerged(calls []*command.Call) error {
	if t.wanted != nil || t.split || len(calls) > maxMemberSize || slices.ContainsFunc(calls, copiesKey) {
		return errRunAlone
	}
	if t.popsInTwoSites(calls) { // it may succeed without a second site, and the other transactions may not
		return errRunAlone
	}
	x, size := t.opts.Executor.NewExec(), 0
	key := mergeKey{canceled: t.ctx.Done(), proto: x.Proto, quorum: x.Quorum, by: x.By}
	slots := make([]uint16, len(calls))
	for i, c := range calls {
		slots[i], size = c.Key.Slot, size+1+c.Size()/mergeUnitBytes
		key.writes, key.grows = key.writes || c.Class != command.Reading && !c.ChecksWatch, key.grows || c.Grows()
	}
	if size > maxMemberSize {
		return errRunAlone
	}
	slices.Sort(slots)
	t.wanted = slices.Compact(slots)
	m, most := t.cluster.Merger(), int32(0)
	for _, slot := range t.wanted {
		if n := m.wanted[slot].Add(1); n > most {
			key.slot, most = slot, n
		}
	}
	if most < 2 {
		return errRunAlone
	}
	own := &member{calls: calls, watch: t.opts.Watch, err: errRunAlone}
	m.batcher.Do(key, own, size, t.commitMembers)
	return own.err
}

// forgetWanted undoes the counting of commitMerged.
func (t *Txn) forgetWanted() {
	for _, slot := range t.wanted {
		t.cluster.Merger().wanted[slot].Add(-1)
	}
}

// commitMembers runs members as one transaction of t's client, and gives each its outcome.
func (t *Txn) commitMembers(members []*member) {
	patient, cancel := context.WithTimeout(t.ctx, mergePatience)
	defer cancel()
	members = slices.Clone(members)
	setOutcome := func(err error) {
		for _, m := range members {
			m.err = err
		}
	}
	err := Run(t.ctx, t.cluster, Options{Session: t.opts.Session, exact: true}, func(all *Txn) error {
		if setOutcome(errRunAlone); patient.Err() != nil {
			return errRunAlone
		}
		var calls []*command.Call
		all.begun, all.opts.Watch, all.opts.Merged = true, nil, len(members)-1
		for _, m := range members {
			calls, all.opts.Watch = append(calls, m.calls...), append(all.opts.Watch, m.watch...)
		}
		if err := all.prepareCalls(patient, calls); err != nil {
			return err
		}
		n := len(members)
		switch members = slices.DeleteFunc(members, (*member).hasFailed); {
		case len(members) == 0:
			return errRunAlone
		case len(members) < n:
			return ErrRetry
		}
		setOutcome(ErrUncertain) // if the commit panics, they must not run again
		return nil
	})
	if !MayHaveCommitted(err) {
		err = errRunAlone
	}
	setOutcome(err)
}

func (m *member) hasFailed() bool {
	return slices.ContainsFunc(m.calls, func(c *command.Call) bool { return c.More == 0 && c.Failed() != nil })
}
