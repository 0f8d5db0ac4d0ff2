package command

import (
	"cmp"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage/version"
)

// This file lets a range removal, such as ZREMRANGEBYSCORE, drain a backlog of any size.
//
// The command first runs like any other. If it would load more than one step may, its lane defers
// it, and the client's node runs it as a series of [Trim] commands, each of which is one write. They
// keep the rest of the command in the key's intent (intent.go). A transaction cannot be deferred, so there
// the command stays one write.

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

// BytesPerPage is less than that: a page of a copy travels to two nodes, and is stored.
func (env *Env) BytesPerPage() int { return env.BytesPerStep() / 8 }

// mayGoInSteps reports whether the client's node runs the call in steps if it is deferred.
func (c *Call) mayGoInSteps() bool {
	return c.StepHandler != nil && c.MayDefer && c.SlotTxn == nil
}

// parseRemoval returns the call of a command with a StepHandler on c's key.
func (c *Call) parseRemoval(args [][]byte) (*Call, error) {
	cmd := c.Env.Commands.Find(args)
	if cmd == nil || cmd.StepHandler == nil {
		return nil, ErrSyntax
	}
	calls, err := c.Env.Calls(nil, cmd, Request{c.DB, args})
	if err != nil {
		return nil, err
	}
	return &calls[0], nil
}

// removeSome runs the call's StepHandler for as many elements as a step has the memory for.
func (c *Call) removeSome(tx *Tx) (reply Reply, rest [][]byte) {
	usual := tx.cell.Size() / max(tx.View().Len(), 1)
	if kind, _ := tx.Kind(); kind == version.SortedSet {
		usual *= 2 // a member is in the keys of two rows, and so in both their deletions
	}
	usual += version.FieldOverhead
	most := min(max(c.Env.BytesPerStep()/2/usual, 1), MaxStep) // half: the next step runs beside the garbage of this one
	reply, rest = c.StepHandler(tx, c, most)
	for budget.IsRefusal(tx.err) && most > 1 { // these elements are larger than the usual one
		most, tx.err = max(most/8, 1), nil
		tx.Load(headFirst(c))
		reply, rest = c.StepHandler(tx, c, most)
	}
	return reply, rest
}

func (c *Call) publishOwnEvents(tx *Tx) {
	sink, _ := tx.access.(eventSink)
	c.publishEvents(tx, sink, c.Key, 0)
}
