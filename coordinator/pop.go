package coordinator

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/batcher"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/waitq"
)

// This file is the pops of waiting clients (waiter.go) on keys that another node leads. If that node simply ran them, it might
// die as the only one who knows what it has removed. So they are transactions: this node has the element before it is removed
// anywhere. Those of this node's clients on one key share one, as they would wait for each other anyway.

const (
	maxPops = 64 // in one transaction
	// popsFor is how long pops wait for those before them, whose leader may be lost.
	popsFor = 500 * time.Millisecond
)

// Pops are the pops of a node's clients that are under way.
type Pops struct{ lines batcher.Batcher[popKey, *pop] }

// NewPops returns those of a node at which none is.
func NewPops() *Pops { return &Pops{batcher.Batcher[popKey, *pop]{Most: maxPops, Patience: popsFor}} }

// Pops is of [Lines].
func (c *Coordinator) Pops() *Pops { return c.pops }

// popKey is what pops have in common that share a transaction.
type popKey struct {
	waitq.Key
	proto, r, w int
	by          uint64
}

// pop is one command on one key, and its outcome.
type pop struct {
	cmd   *command.Command
	words command.Request
	reply command.Reply
	err   error
}

// do carries out a try of a command that removes what it answers. No calls may be planned.
func (s *Pops) do(ctx context.Context, p *Pipeline, cmd *command.Command, t *command.Attempt) (command.Reply, error) {
	if leader, _ := p.Quorums.Route(t.Key.Slot, command.RMW); leader != "" {
		own := &pop{cmd: cmd, words: t.Request, err: ErrTooLarge} // it stays so if another client's popAll panics
		s.lines.Do(popKey{t.Key, p.Proto, p.R, p.W, p.By}, own, 1, func(all []*pop) { p.popAll(ctx, all) })
		if own.err != ErrTooLarge {
			return own.reply, own.err
		}
	}
	return p.Several(ctx, cmd, t.Request)
}

// popAll carries out pops in one transaction, and gives each its outcome.
func (p *Pipeline) popAll(ctx context.Context, all []*pop) {
	prepared := make([]pop, len(all))
	err := p.Whole(ctx, Terms{Others: len(all) - 1}, func() error {
		defer p.Reset()
		now, ends := p.Env.Now().UnixMilli(), make([]int, len(all))
		for i, one := range all {
			if _, err := p.Add(one.cmd, one.words, now); err != nil {
				return err
			}
			ends[i] = len(p.Calls)
		}
		p.Run(ctx)
		from := 0
		for i := range all {
			c := command.Outcome(p.Calls[from:ends[i]])
			prepared[i].reply, prepared[i].err, from = c.Reply, c.Err, ends[i]
		}
		return p.Undone
	})
	for i, one := range all {
		if one.reply, one.err = prepared[i].reply, prepared[i].err; err != nil {
			one.reply, one.err = command.Reply{}, err
		}
	}
}
