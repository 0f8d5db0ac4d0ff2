package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file drives a [command.Staging].

const errStagingLost = command.Fault("TRYAGAIN a very large value was interrupted on its way to the key's replicas: nothing was done")

// runStaged runs a call whose new value is too large for one write.
func (p *Pipeline) runStaged(ctx context.Context, c *command.Call) (command.Reply, error) {
	steps := p.sibling()
	switch value, err := c.NewValue(c, p.Env.Now().UnixMilli()); {
	case err != nil:
		return command.Reply{}, err
	case value.Fields != nil:
		return command.OK(), steps.storeStaged(ctx, c, value)
	case value.IfExists == nil:
		_, err = steps.Ask(ctx, keyRequest("del", c))
		return command.OK(), err
	}
	return command.OK(), nil
}

func keyRequest(name string, c *command.Call) command.Request {
	return command.Request{DB: c.DB, Args: [][]byte{[]byte(name), c.Key.Key}}
}

// storeStaged gives the call's key a value by way of a staging key.
func (p *Pipeline) storeStaged(ctx context.Context, c *command.Call, value command.NewValue) error {
	staging := c.NewStaging(value)
	pages := &pagedCopy{p: p}
	err := p.fillStaging(ctx, staging)
	if err == nil {
		err = p.Transact(ctx, txn.Options{}, func(t *txn.Txn) error {
			exists, err := p.Ask(ctx, keyRequest("exists", c))
			switch {
			case err != nil:
				return err
			case exists[0].Int() != 0 && value.IfExists != nil:
				return value.IfExists
			}
			return pages.beginStaged(ctx, staging, t.Now())
		})
	}
	if err == nil {
		return pages.finishForClient(ctx)
	}
	if staging.Intent.IsPending() {
		_, _ = p.Ask(ctx, staging.Discard()) // it fails if the copy has begun after all, and else the slot's leader sees to the key
	}
	if err == command.ErrChanged {
		return errStagingLost
	}
	return err
}

func (p *Pipeline) fillStaging(ctx context.Context, staging *command.Staging) error {
	for store := range staging.Stores {
		intent, err := p.askAgain(ctx, store)
		if err == nil {
			err = staging.Stored(&intent[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// beginStaged commits the copy from a full staging key, in the running transaction.
func (c *pagedCopy) beginStaged(ctx context.Context, staging *command.Staging, now int64) (err error) {
	if c.PagedCopy, err = staging.Copy(now); err != nil {
		return err
	}
	switch err := c.p.inspectCopy(ctx, c.PagedCopy); {
	case err != nil:
		return err
	case c.Source.Intent.Compare(&staging.Intent) != 0 || !c.HasPages():
		return command.ErrChanged
	case c.Destination.Intent.IsPending(): // the source of another copy can be read
		return command.ErrUnfinished
	}
	return c.begin(ctx, c.p, true)
}
