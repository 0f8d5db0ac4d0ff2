package resp

import (
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file runs a chain as one transaction, as if the client had put MULTI around it. That is only a shortcut: if the
// transaction is refused, nothing has happened, and the commands run one by one.

const (
	// maxJoinedBytes bounds the arguments of a chain that is worth a try.
	maxJoinedBytes = 8 << 20
	// maxJoinedScripts is for how long further scripts may begin under its locks.
	maxJoinedScripts = 2 * txn.MergePatience
)

var errNotJoined = errors.New("the commands have to run one by one")

// link is a step that belongs into the transaction.
type link struct {
	at       int // among the steps
	db       uint8
	commands []dispatch.Invocation
}

// join commits steps together, and returns the steps that replace them. Only reads of other slots have yet to run.
func (b *batch) join(steps []step, p plan.Plan) (_ []step, ok bool) {
	links, laterReads := chooseLinks(steps, p.Locked)
	o, ok := b.joinOptions(links, p)
	if !ok {
		return nil, false
	}
	var results []step
	var err error
	b.chain.laterReads = laterReads
	b.runAdmitted(func() {
		err = b.Pipeline().Transact(b.Context, o, func(t *txn.Txn) (err error) {
			results, err = b.executeLinks(t, links)
			return err
		})
	})
	b.Reset()
	if b.chain.laterReads, b.afterCommit = nil, nil; err != nil {
		b.Scripts = nil
	}
	if !txn.MayHaveCommitted(err) {
		return nil, false
	}
	return b.replaceLinks(steps, links, results, err), true
}

// chooseLinks returns the steps that a plan has joined, and the slots of the other steps.
func chooseLinks(steps []step, locked []uint16) (links []link, others *rowkey.SlotSet) {
	others = new(rowkey.SlotSet)
	isLocked := func(slot uint16) bool {
		_, found := slices.BinarySearch(locked, slot)
		return found
	}
	for i := range steps {
		st := &steps[i]
		if st.kind != stepHeld && !st.hasCalls() {
			continue
		}
		commands := st.commands()
		if slots := slotsOf(commands); st.hasCalls() && !slices.ContainsFunc(slots, isLocked) {
			for _, slot := range slots {
				others.Add(slot)
			}
			continue
		}
		links = append(links, link{i, st.db, commands})
	}
	return links, others
}

// joinOptions returns the options of a chain's transaction. ok is false if that is not worth a try.
func (b *batch) joinOptions(links []link, p plan.Plan) (o txn.Options, ok bool) {
	o = txn.Options{Hidden: txn.JoinedPipeline, Slots: p.Locked}
	if p.Join == plan.IfUncontended {
		o.Wait = txn.TryLock
	}
	bytes := 0
	for _, l := range links {
		for _, c := range l.commands {
			for _, arg := range c.Args {
				bytes += len(arg)
			}
			if !c.Command.IsScript {
				continue
			}
			if j, err := b.s.scripts.Prepare(&b.Caller, c.Command, c.Args); err != nil || !b.s.scripts.MayJoin(j.Name()) {
				return o, false
			}
			o.Merged++
		}
	}
	if o.Merged > 0 {
		o.Workspace, o.MergeBytes, o.Fetch = true, bytes, b.keysElsewhere(links)
	}
	return o, len(links) > 0 && bytes <= maxJoinedBytes
}

// keysElsewhere returns the keys of links of which this node has no replica.
func (b *batch) keysElsewhere(links []link) (keys []wire.Key) {
	for _, l := range links {
		for _, c := range l.commands {
			for at := range c.Command.Keys(c.Args) {
				if slot := ring.Slot(c.Args[at]); !b.Keys.Cluster.Owns(slot) {
					keys = append(keys, wire.Key{Slot: slot, DB: l.db, Key: c.Args[at]})
				}
			}
		}
	}
	return keys
}

// executeLinks is one attempt of join. It returns a step for each command.
func (b *batch) executeLinks(t *txn.Txn, links []link) ([]step, error) {
	b.Reset()
	b.afterCommit, b.Scripts = nil, nil
	x, began := b.newExecution(t, len(links)), time.Now()
	for _, l := range links {
		b.useDB(l.db)
		for _, c := range l.commands {
			if c.Command.IsScript && time.Since(began) > maxJoinedScripts {
				return nil, errNotJoined
			}
			if err := x.add(c); err != nil {
				return nil, err
			}
		}
		if t.IsMerged() {
			t.Next()
		}
	}
	err := x.finish()
	return x.steps, err
}

// replaceLinks returns steps with the results of the links in their place. If the commit has an error, all links get that.
func (b *batch) replaceLinks(steps []step, links []link, results []step, err error) []step {
	out := make([]step, 0, len(steps)+len(results))
	for i, st := range steps {
		if len(links) == 0 || links[0].at != i {
			out = append(out, st)
			continue
		}
		n := len(links[0].commands)
		if links = links[1:]; err != nil {
			out = append(out, step{row: st.row, args: st.args, db: st.db, err: err})
			continue
		}
		if _, isMulti := st.value.(*multiQueue); isMulti {
			out = append(out, st.withValue(proto.Encoded(proto.AppendArray(nil, n))))
		}
		for _, result := range results[:n] {
			if result.kind == stepDeferred {
				result = b.afterCalls(result)
			}
			out = append(out, result)
		}
		results = results[n:]
	}
	return out
}
