package resp

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file runs commands that have to follow each other: transactions, and the calls between them. A transaction is held
// back until the batch ends, because a long chain is faster as one transaction (join.go).

// chain is a batch's state for that.
type chain struct {
	held    []plan.Transaction // one for each stepHeld
	started int                // the steps from here on have none that batch.start has begun
	// unlocked are the slots of the reads that run outside of the joined transaction which is running; nil: none is.
	unlocked *rowkey.SlotSet
}

// overtakesRead reports whether a script's command would write a slot before an earlier command has read it. A script
// may use keys that it does not declare.
func (c *chain) overtakesRead(r *dispatch.Command, args [][]byte) bool {
	if c.unlocked == nil || !r.Writes {
		return false
	}
	for at := range r.Keys(args) {
		if c.unlocked.Has(ring.Slot(args[at])) {
			return true
		}
	}
	return false
}

// mayHold reports whether a command is a transaction that may be joined with others.
func (b *batch) mayHold(r *dispatch.Command, args [][]byte) bool {
	q := b.ss.multi
	if q == nil || r.Name != "exec" {
		return r.IsScript || needsTransaction(r, args) && len(args) <= coordinator.MaxCalls
	}
	return !q.broken && len(b.ss.watched) == 0 && b.ss.ReplyMode == session.ReplyOn && len(q.commands) <= coordinator.MaxCalls &&
		!slices.ContainsFunc(q.commands, b.staysAlone) && !b.crossesSlots(q)
}

// staysAlone reports whether a command keeps its MULTI from being joined.
func (b *batch) staysAlone(c dispatch.Invocation) bool {
	r := c.Command
	switch {
	case r.OnKeys != nil:
		return r.Run != nil || r.OnKeys.Blocks() || len(c.Args) > coordinator.MaxCalls
	case r.Start != nil:
		return !b.mayPostponeStart()
	}
	return !r.IsScript
}

func (b *batch) hold(r *dispatch.Command, args [][]byte) {
	st := b.newStep(r, args)
	if st.kind = stepHeld; r.Name == "exec" {
		st.value = b.ss.multi
		b.AuthorizeQueued(st.commands())
		b.ss.endMulti()
	}
	b.steps = append(b.steps, st)
	b.chain.held = append(b.chain.held, st.transactionBefore(len(b.Keys.Calls)))
}

// transactionBefore describes a held step that comes before some call.
func (st *step) transactionBefore(call int) plan.Transaction {
	t := plan.Transaction{Before: call}
	switch {
	case st.row.Start != nil:
		t.Kind = plan.Message
		return t
	case st.row.IsScript:
		t.Kind = plan.Script
	}
	t.Slots = slotsOf(st.commands())
	return t
}

// commands returns what a step has to run.
func (st *step) commands() []dispatch.Invocation {
	if q, ok := st.value.(*multiQueue); ok {
		return q.commands
	}
	return []dispatch.Invocation{{Command: st.row, Args: st.args}}
}

// hasCalls reports whether a step is a planned command.
func (st *step) hasCalls() bool { return st.kind == stepCalls && st.err == nil }

// isPending reports whether a step has yet to run.
func (st *step) isPending() bool { return st.kind == stepHeld || st.hasCalls() }

// fewerBy divides the length of the next join after one that was too long.
const fewerBy = 4

// runChain runs the batch's steps, whose plan is p. If that says so, it joins as many at a time as the budget allows. Otherwise it runs them
// up to the last transaction. The remaining calls are planned when it returns.
func (b *batch) runChain(p plan.Plan) {
	steps, growth := slices.Clone(b.steps), b.growth
	b.Reset()
	b.growth = 0
	defer func(db uint8, last *dispatch.Command) { b.useDB(db); b.Command = last }(b.ss.DB, b.Command)
	all, most := len(steps), len(steps)
	for p.Join != plan.Never && min(most, len(steps)) >= plan.MinWaves && !b.ss.Killed() && !b.ss.Closed {
		n := b.countJoinable(steps[:min(most, len(steps))])
		j := &join{b: b, steps: steps[:n], plan: p}
		if n < all {
			j.plan = b.planApart(j.steps)
		}
		switch err := b.runJoin(j, &growth); {
		case txn.MayHaveCommitted(err):
			if steps = steps[j.done:]; j.done < n { // else the next join would lock far more than it gets to use
				most = 2 * j.done
			}
		case txn.MayJoinFewer(err):
			most = n / fewerBy
		default:
			for n = max(n, 1); n < len(steps) && steps[n].isPending() && !b.mayJoin(&steps[n]); {
				n++
			}
			b.resumeAll(steps[:n], &growth)
			steps = steps[n:]
		}
	}
	b.resumeAll(steps, &growth)
}

// planApart returns the plan of some steps by themselves.
func (b *batch) planApart(steps []step) plan.Plan {
	if len(steps) < plan.MinWaves {
		return plan.Plan{}
	}
	p := b.newPipeline()
	var held []plan.Transaction
	for i := range steps {
		if st := &steps[i]; st.kind == stepHeld {
			held = append(held, st.transactionBefore(len(p.Calls)))
		} else if st.hasCalls() {
			b.addCalls(p, *st)
		}
	}
	return p.Plan(held)
}

// newPipeline returns another Pipeline for the client.
func (b *batch) newPipeline() *coordinator.Pipeline {
	p := b.Pipeline()
	return &coordinator.Pipeline{Cluster: p.Cluster, Env: p.Env, Proto: p.Proto, Quorum: p.Quorum, Order: p.Order}
}

// runJoin commits and answers a join, after the steps that the batch has. It takes its share of growth.
func (b *batch) runJoin(j *join, growth *int) (err error) {
	if j.plan.Join == plan.Never {
		return errNotJoined
	}
	b.flushUnjoined()
	for i := range j.steps {
		if !b.ss.Writing.Load() && !b.remarkStep(&j.steps[i]) {
			return errNotJoined
		}
	}
	defer j.holdReplies(0)
	b.growth = shareOf(*growth, j.steps)
	if b.runAdmitted(func() { err = j.commit() }); txn.MayHaveCommitted(err) {
		*growth -= shareOf(*growth, j.steps[:j.done])
		b.answerJoined(j.outcome(err))
	}
	return err
}

// answerJoined answers the steps of a join, and first runs the reads that have been left for afterwards.
func (b *batch) answerJoined(steps []step) {
	for i := range steps {
		if st := steps[i]; st.hasCalls() {
			b.steps = append(b.steps, b.addCalls(&b.Keys, st))
		} else {
			b.steps = append(b.steps, st)
		}
	}
	b.flushUnjoined()
}

// shareOf returns how much of some growth belongs to steps.
func shareOf(growth int, steps []step) (share int) {
	for i := 0; i < len(steps) && share < growth; i++ {
		if st := &steps[i]; st.isPending() {
			share += growthOf(st.commands())
		}
	}
	return min(share, growth)
}

// resumeAll runs steps one by one, up to the last transaction.
func (b *batch) resumeAll(steps []step, growth *int) {
	for len(steps) > 0 && !b.ss.Closed {
		n := 1
		for steps[0].isHeldScript() && n < len(steps) && steps[n].isHeldScript() {
			n++
		}
		b.resume(steps[:n], growth)
		steps = steps[n:]
	}
}

func (st *step) isHeldScript() bool { return st.kind == stepHeld && st.row.IsScript }

// resume takes up a step where add has left it, or several scripts. It moves their share of growth to the batch.
func (b *batch) resume(steps []step, growth *int) {
	st := &steps[0]
	if st.kind == stepHeld && (st.row.Start == nil || len(b.Keys.Calls) > 0) {
		b.flush() // so that the earlier calls do not end this command's growth
	}
	if !b.ss.Writing.Load() && !b.remarkStep(st) {
		return
	}
	if !st.isPending() {
		b.steps = append(b.steps, *st)
		return
	}
	own := shareOf(*growth, steps)
	*growth, b.growth = *growth-own, b.growth+own
	b.useDB(st.db)
	b.Command = st.row
	switch q, isMulti := st.value.(*multiQueue); {
	case st.hasCalls():
		b.plan(st.row, st.args)
	case st.row.Start != nil:
		b.start(*st)
	case isMulti:
		b.runNow(st.row, st.args, func(*dispatch.Caller, [][]byte) any { return b.runQueued(q, nil) })
	case st.row.IsScript:
		b.runScripts(steps)
	default:
		b.runAtomicWrite(st.row, st.args)
	}
}

// remarkStep is remarkWriting for the commands that a step has yet to begin.
func (b *batch) remarkStep(st *step) bool {
	if !st.isPending() && st.kind != stepAfterCalls {
		return true
	}
	return !slices.ContainsFunc(st.commands(), func(c dispatch.Invocation) bool { return !b.remarkWriting(c.Command, c.Args) })
}

// useDB selects the database in which a step was added.
func (b *batch) useDB(db uint8) {
	if b.ss.DB != db {
		b.ss.SelectDB(db)
	}
}
