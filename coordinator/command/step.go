package command

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage/version"
)

// This file lets a range removal, such as ZREMRANGEBYSCORE, drain a backlog of any size.
//
// The command first runs like any other. If it would load more than one step may, its lane defers
// it, and the client's node runs it as a series of [Step] commands, each of which is one write. A
// transaction cannot be deferred, so there the command stays one write.

const (
	// MaxStep is the most elements that one step removes.
	MaxStep = 10_000
	// DefaultStepBytes is the default of [Env.StepBytes].
	DefaultStepBytes = 8 << 20
)

// StepHandler removes no more than most elements of the range that a call names. Only the key's head
// is loaded: the handler calls [Tx.Load] for the rest. rest is the command that removes what is left
// of the range; nil: nothing is left.
type StepHandler func(tx *Tx, c *Call, most int) (reply Reply, rest [][]byte)

// BytesPerStep returns how many bytes of elements one step should load.
func (env *Env) BytesPerStep() int {
	bytes := cmp.Or(env.StepBytes, DefaultStepBytes)
	return min(bytes, cmp.Or(env.RequestMemory.MaxHeld(), bytes))
}

// mayGoInSteps reports whether the client's node runs the call in steps if it is deferred.
func (c *Call) mayGoInSteps() bool {
	return c.StepHandler != nil && c.MayDefer && c.SlotTxn == nil
}

// StepRequest returns the request for the next step of a command on the call's key.
func (c *Call) StepRequest(command [][]byte) Request {
	return Request{c.DB, slices.Concat([][]byte{[]byte(Step), c.Key.Key}, command)}
}

// AddStep adds the reply to a [Step] to the replies of the earlier steps, which are null at first. Counts
// add up, and of other replies the first one holds. rest is as in [StepHandler].
func AddStep(earlier, step *Reply) (sum Reply, rest [][]byte) {
	if sum = step.list[0]; !earlier.IsNull() {
		sum = *earlier
	}
	if earlier.kind == integer {
		sum.n += step.list[0].n
	}
	for i := range step.list[1:] {
		rest = append(rest, step.list[1+i].b)
	}
	return sum, rest
}

// step handles [Step], whose arguments are a key and a command on it. It answers that command's reply,
// followed by the arguments of the command for the next step.
func step(tx *Tx, c *Call) Reply {
	cmd := c.Env.Commands.Find(c.Args[2:])
	if cmd == nil || cmd.StepHandler == nil {
		return tx.Fail(ErrSyntax)
	}
	calls, err := c.Env.Calls(nil, cmd, Request{c.DB, c.Args[2:]})
	if err != nil {
		return tx.Fail(err)
	}
	removal := &calls[0]
	usual := tx.cell.Size() / max(tx.View().Len(), 1)
	if kind, _ := tx.Kind(); kind == version.SortedSet {
		usual *= 2 // a member is in the keys of two rows, and so in both their deletions
	}
	usual += version.FieldOverhead
	most := min(max(c.Env.BytesPerStep()/2/usual, 1), MaxStep) // half: the next step runs beside the garbage of this one
	reply, rest := cmd.StepHandler(tx, removal, most)
	for budget.IsRefusal(tx.err) && most > 1 { // these elements are larger than the usual one
		most, tx.err = max(most/8, 1), nil
		tx.Load(headFirst(c))
		reply, rest = cmd.StepHandler(tx, removal, most)
	}
	sink, _ := tx.access.(eventSink)
	removal.publishEvents(tx, sink, c.Key, 0)
	list := []Reply{reply}
	for _, arg := range rest {
		list = append(list, Bulk(arg))
	}
	return Array(list...)
}
