package coordinator

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file lets a MULTI or a script rename or copy a key that it has not the memory for.
//
// Such a copy is postponed: the transaction's last writes give the keys their intents, and the pages follow the commit.
// That equals a copy in its own place only if the later commands commute with it. So the transaction keeps its refusal
// if it uses one of the keys again, unless that command can be redirected from the destination to the source.

// postponedCopies is the state of one attempt at such a transaction.
type postponedCopies struct {
	copies  []*pagedCopy
	refusal error // that the transaction has got without them
}

// expiryCommands change nothing of a key but its expiry, which a copy takes from its source.
var expiryCommands = []string{"expire", "pexpire", "expireat", "pexpireat", "persist"}

// transactWithPagedCopies runs a transaction again that has been refused for its size, and postpones its large copies.
func (p *Pipeline) transactWithPagedCopies(ctx context.Context, o txn.Options, body func(*txn.Txn) error, refusal error) error {
	var copies []*pagedCopy
	o.MergeBytes = 0
	err := p.transact(ctx, o, func(t *txn.Txn) error {
		p.postponed = &postponedCopies{refusal: refusal}
		defer func() { p.postponed = nil }()
		err := body(t)
		copies, p.postponed = p.postponed.copies, nil
		for i := 0; i < len(copies) && err == nil; i++ {
			err = copies[i].begin(ctx, p, false)
		}
		return err
	})
	for i := 0; i < len(copies) && err == nil; i++ {
		err = copies[i].finishForClient(ctx)
	}
	return err
}

// PostponesCopy reports whether a command of the running transaction has to go through MultiKey even if its keys are in
// one slot. cmd may be nil.
func (p *Pipeline) PostponesCopy(cmd *command.Command) bool {
	return p.postponed != nil && cmd != nil && cmd.CopiesKey
}

// HasPostponedCopy reports whether the running transaction has answered a copy that it has yet to make.
func (p *Pipeline) HasPostponedCopy() bool { return p.postponed != nil && len(p.postponed.copies) > 0 }

// RefusePostponedCopy aborts such a transaction with the refusal for its size.
func (p *Pipeline) RefusePostponedCopy() error { return p.txn.Abort(p.postponed.refusal) }

// postponeCopy answers a command with CopiesKey. A source that fits into one page is copied at once.
func (m *multiKey) postponeCopy() (command.Reply, error) {
	reply, c, err := m.planCopy(m.p.Env.BytesPerPage())
	if err == errNoPages {
		return m.run()
	}
	if c != nil {
		m.p.postponed.copies = append(m.p.postponed.copies, c)
	}
	return reply, err
}

// redirectToSource looks at the calls of one command, which begin at from, for the keys of postponed copies.
func (p *Pipeline) redirectToSource(from int) (err error) {
	calls := p.Calls[from:]
	for _, postponed := range p.postponed.copies {
		keys := postponed.Keys()
		uses := func(k wire.Key) bool {
			return slices.ContainsFunc(calls, func(c command.Call) bool { return wire.CompareKeys(c.Key, k) == 0 })
		}
		source, destination, c := keys[0], keys[1], calls[0]
		if !uses(source) && !uses(destination) {
			continue
		}
		p.Calls = p.Calls[:from]
		commutes := c.Class == command.Reading || postponed.Moves() && slices.Contains(expiryCommands, c.Name)
		if !commutes || len(calls) > 1 || c.Internal || c.IsMultiKey() || c.KeyPositions(c.Args)[0] != 1 || wire.CompareKeys(c.Key, destination) != 0 {
			return p.RefusePostponedCopy()
		}
		args := slices.Clone(c.Args)
		args[1] = source.Key
		p.Calls, err = p.Env.Calls(p.Calls, c.Command, command.Request{DB: source.DB, Args: args})
		return err
	}
	return nil
}
