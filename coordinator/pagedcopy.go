package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage/version"
)

// This file drives a [command.PagedCopy].

const (
	errCopyGivenUp = command.Fault("UNCERTAIN the copy of a very large key was given up, and the destination's old value may be gone: ")
	errHalfArrived = command.Fault("TRYAGAIN only one key of a very large copy has its intent here: the other's may still be on its way")
)

var errNoPages = errors.New("the source is a string, or small")

// isTooLarge reports whether a request was refused for its size.
func isTooLarge(err error) bool { return err == txn.ErrTooLarge || budget.IsRefusal(err) }

// copyInPages runs a command with CopiesKey that has been refused for its size.
func (m *multiKey) copyInPages() (reply command.Reply, err error) {
	var c *pagedCopy
	err = m.p.Transact(m.ctx, txn.Options{}, func(*txn.Txn) (err error) {
		if reply, c, err = m.planCopy(0); c != nil {
			err = c.begin(m.ctx, m.p, true)
		}
		return err
	})
	switch {
	case err == errNoPages: // a string may have replaced the collection since
		return m.run()
	case err != nil || c == nil:
		return reply, err
	}
	return reply, c.finishForClient(m.ctx)
}

// planCopy reads the keys in the running transaction, and returns the command's reply. The copy is nil if the command changes
// nothing. It fails with errNoPages unless the source is a collection of at least minSize bytes.
func (m *multiKey) planCopy(minSize int) (reply command.Reply, _ *pagedCopy, err error) {
	plan, err := m.plan()
	if err != nil {
		return reply, nil, err
	}
	c := &pagedCopy{PagedCopy: plan.Paged(), p: m.p.sibling()}
	summaries, err := m.Ask(c.Summaries()...)
	if err != nil {
		return reply, nil, err
	}
	reply, copies, err := c.Plan(summaries)
	if err != nil || !copies {
		return reply, nil, err
	}
	switch err := m.p.inspectCopy(m.ctx, c.PagedCopy); {
	case err != nil:
		return reply, nil, err
	case c.Source.Intent.IsPending() || c.Destination.Intent.IsPending(): // the source of another copy can be read
		return reply, nil, command.ErrUnfinished
	case !c.HasPages() || c.Source.Size < int64(minSize):
		return reply, nil, errNoPages
	}
	return reply, c, nil
}

// begin gives both keys their intents, in the transaction that p is running. isAlone is as in [command.PagedCopy.Begin].
func (c *pagedCopy) begin(ctx context.Context, p *Pipeline, isAlone bool) error {
	var writes []command.Request
	c.id, writes = c.Begin(isAlone)
	c.hasEffect = !isAlone
	_, err := p.Ask(ctx, writes...)
	return err
}

func (p *Pipeline) inspectCopy(ctx context.Context, c *command.PagedCopy) error {
	replies, err := p.Ask(ctx, c.Inspections()...)
	if err == nil {
		c.Inspected(replies)
	}
	return err
}

// takeOverCopy finishes the copy with an intent. If only one key has that, the other's write is late, or lost. So the
// intent ends only once it is old.
func (p *Pipeline) takeOverCopy(ctx context.Context, i *version.Intent) error {
	pages, err := p.Env.ResumeCopy(i)
	if err != nil {
		return err
	}
	c := &pagedCopy{PagedCopy: pages, p: p, id: i.ID}
	switch err := c.finish(ctx); {
	case err != nil || !c.isCopying(&c.Source) && !c.isCopying(&c.Destination):
		return err
	case p.Env.Now().Sub(command.BeginOf(i)) < remotePatience:
		return errHalfArrived
	}
	return c.commit(ctx, c.Cancel(c.id, false, true))
}

// pagedCopy is a copy that has begun.
type pagedCopy struct {
	*command.PagedCopy
	p  *Pipeline
	id uint64 // of its intents
	// givenUp is the error for which this node has cancelled the copy.
	givenUp error
	// hasEffect says that the client's command has changed something even if the copy is cancelled.
	hasEffect bool
}

// finishForClient finishes the copy, and returns the error for its client.
func (c *pagedCopy) finishForClient(ctx context.Context) error {
	switch err := c.finish(ctx); {
	case err != nil:
		return errLeftToLeader + command.Fault(c.p.fault(err))
	case c.givenUp != nil && c.hasEffect:
		return errCopyGivenUp + command.Fault(c.p.fault(c.givenUp))
	case c.givenUp != nil:
		return c.givenUp
	case c.Destination.Intent.ID != c.id || c.Destination.Intent.IsPending() || c.Destination.Intent.Count == command.FailedCount:
		return errEndedEarly
	}
	return nil
}

func (c *pagedCopy) isCopying(k *command.KeyState) bool {
	return k.Intent.ID == c.id && command.IsCopy(&k.Intent)
}

// finish advances the copy for as long as both keys have its intent, and then drains what it has left to drain.
func (c *pagedCopy) finish(ctx context.Context) error {
	for failures := 0; ; {
		err := c.p.inspectCopy(ctx, c.PagedCopy)
		if err == nil && !(c.isCopying(&c.Source) && c.isCopying(&c.Destination)) {
			return c.drain(ctx)
		}
		before := c.Destination.Intent.Step
		if err == nil {
			err = c.advance(ctx)
		}
		if c.Destination.Intent.Step > before {
			failures = 0
		}
		switch {
		case err == nil:
		case err == command.ErrChanged: // another node is at work too, or the source has changed
			time.Sleep(route.PollInterval)
		case !route.IsNodeFault(err), failures+1 == maxStepTries && c.p.Cluster.MayHaveFullDisk(): // the keys must not stay closed to DEL
			if err = c.giveUp(ctx, err); err != nil {
				return err
			}
		default:
			if failures++; failures == maxStepTries {
				return err
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// advance copies the remaining pages, and ends the intents.
func (c *pagedCopy) advance(ctx context.Context) error {
	if !c.HasPages() {
		return c.endWithoutPages(ctx)
	}
	for !c.IsComplete() {
		page, err := c.p.Ask(ctx, c.NextPage())
		if err != nil {
			return err
		}
		store, err := c.Store(&page[0])
		if err != nil {
			return err
		}
		intent, err := c.p.Ask(ctx, store)
		if err != nil {
			return err
		}
		c.Stored(&intent[0])
	}
	return c.commit(ctx, c.Commit())
}

// endWithoutPages ends a copy whose source is no collection any more. One that has expired would have expired under its new
// name too. A string comes from a SET that has not seen the intent, and then counts as the earlier command.
func (c *pagedCopy) endWithoutPages(ctx context.Context) error {
	if !c.Source.Exists {
		return c.commit(ctx, c.Cancel(c.id, true, !c.Source.Expired))
	}
	return c.p.Transact(ctx, txn.Options{}, func(*txn.Txn) error {
		cmd, req := c.Command()
		_, err := c.p.Ask(ctx, c.Cancel(c.id, false, false)...)
		if err == nil {
			_, err = c.p.MultiKey(ctx, cmd, req)
		}
		return err
	})
}

// giveUp cancels a copy that cannot go on, and leaves the source whole.
func (c *pagedCopy) giveUp(ctx context.Context, cause error) error {
	if err := c.p.inspectCopy(ctx, c.PagedCopy); err != nil {
		return err
	}
	isReplaced := c.Destination.Intent.Count > 0
	c.givenUp, c.hasEffect = cause, c.hasEffect || isReplaced && c.Destination.Exists
	return c.commit(ctx, c.Cancel(c.id, isReplaced, true))
}

// drain finishes the deletion of the keys that have too many counters for one write.
func (c *pagedCopy) drain(ctx context.Context) (err error) {
	for i, k := range []*command.KeyState{&c.Source, &c.Destination} {
		if err == nil && k.Intent.ID == c.id && !command.IsCopy(&k.Intent) {
			k.Intent, err = c.p.finishTrim(ctx, c.Keys()[i], k.Intent)
		}
	}
	return err
}

// commit runs writes as one transaction, which fails if one of them does.
func (c *pagedCopy) commit(ctx context.Context, writes []command.Request) error {
	return c.p.Transact(ctx, txn.Options{}, func(*txn.Txn) error {
		_, err := c.p.Ask(ctx, writes...)
		return err
	})
}
