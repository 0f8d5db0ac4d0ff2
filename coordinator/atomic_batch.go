package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file keeps a command such as MSET, DEL or MGET atomic in a pipeline, where it has one call for
// each key (invariant: atomic commit). Adjacent calls of such commands on one slot are an atomic batch, which
// shares a wave and a message. A batch of writes is a transaction at the slot's leader. The batches of
// a wave travel together, so they cost a pipeline no round trips of their own. A batch of reads is a single-slot snapshot.
// It runs at the leader too, without a lock: any other replica may have been repaired with a part of a transaction.

// atomicBatchLen returns how many calls, from the first on, are an atomic batch; 1 if they are none. A batch of a client's
// reads ends with its command, so that reads of one key need not go to the leader.
func (p *Pipeline) atomicBatchLen(calls []command.Call, where placement) (n int) {
	oneCommand := where == byClass && calls[0].Class == command.Reading && calls[0].Merge != command.MergeNone
	isStrict := p.hasStrictKey(calls)
	for n = 1; n < len(calls) && calls[n].Err == nil && sameAtomicBatch(&calls[0], &calls[n]); n++ {
		if !calls[n].Continues && (oneCommand || p.hasStrictKey(calls[n:]) != isStrict) {
			break
		}
	}
	return n
}

// sameAtomicBatch reports whether two adjacent calls belong to one atomic batch.
func sameAtomicBatch(a, b *command.Call) bool {
	return a.Command == b.Command && a.Key.Slot == b.Key.Slot && (a.Merge != command.MergeNone || a.ReadsSlotTogether)
}

// routeAtomicBatch adds the spots of an atomic batch's calls, which have no wave yet.
// A command with one key, such as DPUT, is a batch of one call, which takes no transaction.
func (p *Pipeline) routeAtomicBatch(calls []command.Call, where placement) {
	at, writes := spot{isAtomic: len(calls) > 1 || p.readsAtLeader, ordered: p.isOrdered(&calls[0])}, calls[0].Class != command.Reading
	at.isStrict = p.hasStrictKey(calls)
	var err error
	if at.isAtomic && writes && where != here { // it is forwarded as a transaction
		at.group = groupCommit
	} else {
		node, routed := "", where
		if at.isAtomic && where == byClass {
			routed = atLeader
		}
		class := calls[0].Class
		if at.amongWrites = !at.isAtomic && at.ordered && p.joinsUpdates(&calls[0]); at.amongWrites {
			class = command.RMW
		}
		node, err = p.nodeOf(&calls[0], class, at.ordered, routed)
		at.group = p.groupAt(node, &calls[0], class)
	}
	at.done = err != nil
	for i := range calls {
		calls[i].Err, at.attached = err, i > 0
		p.spots = append(p.spots, at)
	}
}

// commitBatches runs a wave's atomic batches of writes. Their executor is another Pipeline, whose wave is free.
func (p *Pipeline) commitBatches(ctx context.Context) {
	if p.committer == nil {
		p.committer = new(Pipeline)
	}
	c := p.committer
	c.Cluster, c.Env, c.Proto, c.Quorum, c.By = p.Cluster, p.Env, p.Proto, p.Quorum, p.By
	txn.CommitBatches(ctx, p.Cluster, txn.Session{Env: p.Env, Quorum: p.Quorum, Executor: (*executor)(c)}, p.wave.commits)
}
