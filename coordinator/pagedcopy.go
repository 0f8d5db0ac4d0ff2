package coordinator

import (
	"errors"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file drives a [command.PagedCopy]. The copy is right without any lock, because its steps validate
// their keys. It locks the slots only so that it also ends while clients write to the source.

// maxCopyTries bounds how often a paged copy starts, and how often it sends one step.
const maxCopyTries = 3

const (
	errCopyChanged = command.Fault("TRYAGAIN a very large key changes again and again while it is copied, as by writes in another site: stop these writes first")
	errCopyBegun   = command.Fault("UNCERTAIN the copy of a very large key has failed, and the destination's old value may be gone: ")
)

var errNoPages = errors.New("the source is a string")

// pagedCopy is one command's tries to copy a key.
type pagedCopy struct {
	*multiKey
	steps    *Pipeline // runs beside the transaction that holds the locks
	reply    command.Reply
	replaced bool // the destination's old value may be gone
}

// copyInPages runs a command with CopiesKey that has been refused for its memory.
func (m *multiKey) copyInPages() (_ command.Reply, err error) {
	c := pagedCopy{multiKey: m, steps: m.p.sibling()}
	err = command.ErrChanged
	for tries := 0; err == command.ErrChanged && tries < maxCopyTries; tries++ {
		err = m.p.Transact(m.ctx, txn.Options{}, c.try)
	}
	switch err {
	case command.ErrChanged:
		err = errCopyChanged
	case errNoPages: // a string may have replaced the collection since
		c.reply, err = m.run()
	}
	if c.replaced && !txn.MayHaveCommitted(err) {
		err = errCopyBegun + command.Fault(m.p.fault(err))
	}
	return c.reply, err
}

func (c *pagedCopy) try(t *txn.Txn) error {
	plan, err := c.p.Env.PlanCrossSlot(c.cmd, c.Request)
	if err != nil {
		return err
	}
	pages := plan.Paged()
	if err := t.LockForCopy(pages.Slots()); err != nil {
		return err
	}
	states, err := c.step(pages.Reads(command.Watch)...) // first, so that they cover the summaries too
	if err != nil {
		return err
	}
	summaries, err := c.step(pages.Reads(command.Summary)...)
	if err != nil {
		return err
	}
	var copies bool
	if c.reply, copies, err = pages.Plan(states, summaries); err != nil || !copies {
		return err
	}
	if !pages.HasPages() {
		return errNoPages
	}
	for !pages.Done {
		if err := c.copyPage(pages); err != nil {
			return err
		}
	}
	_, err = c.WriteAll(pages.Commit()...)
	return err
}

func (c *pagedCopy) copyPage(pages *command.PagedCopy) error {
	page, err := c.step(pages.NextPage())
	if err != nil {
		return err
	}
	fill, err := pages.Fill(&page[0])
	if len(fill) == 0 {
		return err
	}
	c.replaced = c.replaced || pages.Replaces()
	length, err := c.step(fill...)
	if err == nil {
		pages.Filled(&length[0])
	}
	return err
}

// step runs requests outside of the transaction. They are idempotent, so it repeats them after a timeout.
func (c *pagedCopy) step(requests ...command.Request) (replies []command.Reply, err error) {
	for range maxCopyTries {
		if replies, err = c.steps.Ask(c.ctx, requests...); err == nil || !route.IsUnavailable(err) {
			break
		}
	}
	return replies, err
}
