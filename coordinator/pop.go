package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/batcher"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/budget"
)

// This file is the pops of blocked clients on keys that another node leads. If such a pop were simply
// forwarded, the leader could die as the only node that knows what it has removed. So the pop is a
// two-phase commit: this node has the element before the removal is committed anywhere. Pops on one key
// share a transaction, as they would wait for the same lock anyway.

const (
	maxPops = 64 // in one transaction
	// popPatience is how long pops wait for the transaction before theirs, whose leader may be lost.
	popPatience = 500 * time.Millisecond
)

// errPopAlone says that a pop has to run again, by itself.
var errPopAlone = errors.New("the pop was not part of a transaction")

// Pops batches the pops of a node's blocked clients.
type Pops struct{ batcher batcher.Batcher[popKey, *pop] }

// NewPops returns a Pops with none under way.
func NewPops() *Pops {
	return &Pops{batcher.Batcher[popKey, *pop]{MaxSize: maxPops, MaxWait: popPatience}}
}

// Pops implements [WaitQueues].
func (c *Coordinator) Pops() *Pops { return c.pops }

// popKey is what pops must have in common to share a transaction.
type popKey struct {
	waitq.Key
	proto  int
	quorum route.Quorum
	by     uint64
}

// pop is one command on one key, and its outcome.
type pop struct {
	cmd    *command.Command
	req    command.Request
	ticket waitq.Ticket
	reply  command.Reply
	err    error
}

// run makes one attempt of a blocking pop. No calls may be planned.
func (s *Pops) run(ctx context.Context, p *Pipeline, cmd *command.Command, a *command.Attempt, t waitq.Ticket) (command.Reply, error) {
	if leader, _ := p.Cluster.Route(a.Key.Slot, command.RMW); leader != "" {
		own := &pop{cmd: cmd, req: a.Request, ticket: t, err: errPopAlone} // it stays so if another client's popAll panics
		s.batcher.Do(popKey{a.Key, p.Proto, p.Quorum, p.By}, own, 1, func(all []*pop) { popAll(ctx, p, all) })
		if own.err != errPopAlone && own.err != txn.ErrTooLarge && !budget.IsRefusal(own.err) {
			return own.reply, own.err
		}
	}
	return p.MultiKey(ctx, cmd, a.Request)
}

// popAll runs pops in one transaction, and gives each its outcome.
func popAll(ctx context.Context, p *Pipeline, all []*pop) {
	defer p.Reset()
	// In the order of the queue, so that none holds back another.
	all = slices.SortedFunc(slices.Values(all), func(a, b *pop) int { return a.ticket.Compare(b.ticket) })
	ends := make([]int, len(all)) // of each pop's calls
	err := p.Transact(ctx, txn.Options{Merged: len(all) - 1}, func(t *txn.Txn) error {
		p.Reset()
		now := p.Env.Now().UnixMilli()
		for i, one := range all {
			if _, err := p.Add(one.cmd, one.req, now); err != nil {
				return err
			}
			ends[i] = len(p.Calls)
		}
		if len(p.Calls) == len(all) { // each pop writes one key
			t.DeclareWritesIndependent()
		}
		return t.Exec(p.Calls) // not Finish, which would allow a one-phase commit
	})
	from := 0
	for i, one := range all {
		if one.err = err; err == nil {
			c := command.Outcome(p.Calls[from:ends[i]])
			one.reply, one.err, from = c.Reply, c.Err, ends[i]
		}
	}
}
