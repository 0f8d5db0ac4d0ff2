package resp

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// This file decides how much of a chain one join takes. A join keeps its slots locked and its replies in memory until it ends, so
// it has a budget: txn.JoinTime, and txn.JoinBytes as far as the limits of the client's output leave room. At either it commits
// what it has, and the client is answered before the next join begins.

// joinBytes returns the bytes that a join may take now.
func (b *batch) joinBytes() int {
	if b.out == nil {
		return txn.JoinBytes
	}
	return min(txn.JoinBytes, b.out.Room())
}

// countJoinable returns how many steps, from the first on, may be joined and are expected to fit into the budget. It expects
// the replies of reads to be as large as the client's batch limit does.
func (b *batch) countJoinable(steps []step) int {
	const perArgumentByte = 2 // it becomes a write too
	forArguments, forReplies, perReply := txn.JoinBytes, b.joinBytes(), maxReadSize/b.ss.batchLimit()
	for i := range steps {
		st := &steps[i]
		if !st.isPending() {
			continue
		}
		if forArguments -= perArgumentByte * st.size(); !st.row.Writes {
			forReplies -= perReply
		}
		if forArguments < 0 || forReplies < 0 || !b.mayJoin(st) {
			return i
		}
	}
	return len(steps)
}

// mayJoin reports whether a pending step may share a transaction. A leaderless command must wait for no leader. And a commit has
// only one outcome, although a pop succeeds without a second site, and other writes do not, and a strict key may be refused alone.
func (b *batch) mayJoin(st *step) bool {
	if b.Keys.Env.Strict.Any() && slices.ContainsFunc(st.commands(), b.namesStrictKey) {
		return false
	}
	if st.hasCalls() {
		return st.row.OnKeys.Since != spec.Own && !(b.ss.TwoSites && st.row.OnKeys.Pops)
	}
	isUnfit := func(c dispatch.Invocation) bool { return c.Command.IsScript && !b.s.scripts.MayJoin(&b.Caller, c) }
	return !b.ss.TwoSites && !slices.ContainsFunc(st.commands(), isUnfit)
}

func (b *batch) namesStrictKey(c dispatch.Invocation) bool {
	for at := range c.Command.Keys(c.Args) {
		if b.Keys.Env.Strict.Has(c.Args[at]) {
			return true
		}
	}
	return false
}

// size returns the bytes of the arguments that a step has to run.
func (st *step) size() (bytes int) {
	q, isMulti := st.value.(*multiQueue)
	if !isMulti {
		return sizeOf(st.args)
	}
	for _, c := range q.commands {
		bytes += sizeOf(c.Args)
	}
	return bytes
}

func sizeOf(args [][]byte) (bytes int) {
	for _, arg := range args {
		bytes += len(arg)
	}
	return bytes
}

// hasSpentBudget reports whether an attempt has to end, whose locks were granted at some time.
func (j *join) hasSpentBudget(x *execution, locked time.Time) bool {
	j.holdReplies(x.replies.count(x.steps))
	return j.held > j.b.joinBytes() || time.Since(locked) > txn.JoinTime
}

// holdReplies has the limits of all clients count that the join keeps some bytes of replies.
func (j *join) holdReplies(bytes int) {
	if j.b.out != nil && bytes != j.held {
		j.b.out.CountUnsent(bytes - j.held)
	}
	j.held = bytes
}
