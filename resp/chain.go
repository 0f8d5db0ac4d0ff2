package resp

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file runs commands that have to follow each other: transactions, and the calls between them. A transaction is held
// back until the batch ends, because a long chain is faster as one transaction (join.go).

// chain is a batch's state for that.
type chain struct {
	held []plan.Transaction // one for each stepHeld
	// laterReads are the slots of the reads that follow the joined transaction which is running; nil: none is.
	laterReads *rowkey.SlotSet
}

// overtakesRead reports whether a script's command would write a slot before an earlier command has read it. A script
// may use keys that it does not declare.
func (c *chain) overtakesRead(r *dispatch.Command, args [][]byte) bool {
	if c.laterReads == nil || !r.Writes {
		return false
	}
	for at := range r.Keys(args) {
		if c.laterReads.Has(ring.Slot(args[at])) {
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
	b.chain.held = append(b.chain.held, plan.Transaction{Before: len(b.Keys.Calls), Slots: slotsOf(st.commands()), IsScript: r.IsScript})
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

// runChain runs the batch's steps together if the plan says so, or else up to the last transaction. The remaining calls are
// planned when it returns.
func (b *batch) runChain(p plan.Plan) {
	steps, growth := slices.Clone(b.steps), b.growth
	b.Reset()
	defer func(db uint8, last *dispatch.Command) { b.useDB(db); b.Command = last }(b.ss.DB, b.Command)
	if p.Join != plan.Never && !b.ss.Killed() && !b.ss.Closed {
		if joined, ok := b.join(steps, p); ok {
			steps, growth = joined, 0
		}
	}
	for b.growth = 0; len(steps) > 0 && !b.ss.Closed; {
		n := 1
		for steps[0].isHeldScript() && n < len(steps) && steps[n].isHeldScript() {
			n++
		}
		b.resume(steps[:n], &growth)
		steps = steps[n:]
	}
}

func (st *step) isHeldScript() bool { return st.kind == stepHeld && st.row.IsScript }

// resume takes up a step where add has left it, or several scripts. It moves their share of growth to the batch.
func (b *batch) resume(steps []step, growth *int) {
	st := &steps[0]
	if st.kind == stepHeld {
		b.flush() // so that the earlier calls do not end this command's growth
	}
	if !b.ss.Writing.Load() && !b.remarkStep(st) {
		return
	}
	if st.kind != stepHeld && !st.hasCalls() {
		b.steps = append(b.steps, *st)
		return
	}
	for i := 0; i < len(steps) && *growth > 0; i++ {
		own := min(*growth, growthOf(steps[i].commands()))
		*growth, b.growth = *growth-own, b.growth+own
	}
	b.useDB(st.db)
	b.Command = st.row
	switch q, isMulti := st.value.(*multiQueue); {
	case st.hasCalls():
		b.plan(st.row, st.args)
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
	if st.kind != stepHeld && st.kind != stepAfterCalls && !st.hasCalls() {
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
