package txn

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// allOK reports whether all commands were answered with OK.
func allOK(x *forward.Exec) bool {
	return !slices.ContainsFunc(x.Commands, func(cmd forward.Command) bool { return cmd.Err != nil || string(cmd.Reply) != "+OK\r\n" })
}

// StoreWrites stores cells that a transaction has written, each at W of its owners, and reports whether they are.
func (p *Participant) StoreWrites(ctx context.Context, cells []wire.KeyedCell, w int) bool {
	parts := make([]command.Request, len(cells))
	for i := range cells {
		parts[i] = command.StoreCellRequest(&cells[i])
	}
	return p.RunInternal(ctx, parts, forward.Command{Class: command.Blind, Together: true}, w)
}

// RunInternal has commands carried out that are all like one, but for their words, and reports whether all have answered OK.
func (p *Participant) RunInternal(ctx context.Context, commands []command.Request, like forward.Command, w int) bool {
	groups := map[string][]forward.Command{}
	for _, words := range commands {
		like.Key = wire.Key{Slot: ring.Slot(words.Args[1]), DB: words.DB, Key: words.Args[1]}
		like.Slot, like.DB, like.Args = like.Key.Slot, words.DB, words.Args
		node, err := p.router.Route(like.Slot, like.Class)
		if err != nil {
			return false
		}
		groups[node] = append(groups[node], like)
	}
	for node, some := range groups {
		x := forward.Exec{Proto: command.RESP2, W: w, Commands: some}
		if node == "" {
			p.forwarder.RunLocal(ctx, quorum.Request{Limits: forward.LocalLimits(time.Now(), p.router.Timeout())}, &x)
		} else {
			p.forwarder.Forward(ctx, node, &x)
		}
		if !allOK(&x) {
			return false
		}
	}
	return true
}

// runRecovery brings old records to their end, until ctx ends.
func (p *Participant) runRecovery(ctx context.Context) {
	tick := time.NewTicker(recoverInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.recoverRecords(ctx, staleRecordAge)
		case done := <-p.locks.recoverNow:
			p.recoverRecords(ctx, time.Millisecond)
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// recoverRecords brings records to their end that nobody has looked after for so long.
func (p *Participant) recoverRecords(ctx context.Context, age time.Duration) {
	for began := time.Now(); p.router.Ring() != nil && ctx.Err() == nil; {
		r, ok, err := p.replica.ClaimStaleCommitRecord(age + time.Since(began)) // not those that it has tried already
		if !ok {
			return
		}
		if err != nil {
			p.log.Error("a transaction's record is given up: other nodes keep it too", "err", err)
			(&RecordCopies{p: p, record: &r}).Delete()
			continue
		}
		if k := p.rereplicateRecord(&r); k.HasQuorum() && p.StoreWrites(ctx, r.Cells, 0) {
			k.Delete()
		}
	}
}

// recoverLocal has this node bring the records to their end that were left behind, and waits for that.
func (p *Participant) recoverLocal() {
	done, over := make(chan struct{}), time.NewTimer(recoverTimeout)
	defer over.Stop()
	select {
	case p.locks.recoverNow <- done:
	case <-over.C:
		return
	}
	select {
	case <-done:
	case <-over.C:
	}
}

// Recover has all nodes that can be reached bring the transactions to their end that were left behind, and waits for
// that, but not for long. A node does so before it takes commands, else its clients could see half of one, and when another
// node falls silent, before it leads the slots of that one.
func (p *Participant) Recover() {
	p.broadcast(&Message{Kind: msgRecover}, recoverTimeout, func(Response) bool { return false })
}

// localRecord returns what a transaction has written, if this node has its record.
func (p *Participant) localRecord(id wire.TxnID) []wire.KeyedCell {
	r, err := p.replica.CommitRecord(id)
	if err != nil {
		p.log.Error("a transaction's record cannot be read", "err", err)
	}
	return r.Cells
}

// findRecord returns what a transaction has written, if any node has its record.
func (p *Participant) findRecord(id wire.TxnID) (cells []wire.KeyedCell) {
	p.broadcast(&Message{ID: id, Kind: msgFindRecord}, p.router.Timeout(), func(a Response) bool {
		cells = a.Writes
		return len(cells) > 0
	})
	return cells
}

// resolveInDoubt ends a turn whose transaction does not answer any more. If it was decided, this node stores its part before
// anybody else has the turn.
func (p *Participant) resolveInDoubt(id wire.TxnID) {
	if p.isCommitted(id) {
		p.CommitPrepared(id, 0, func(Response) {})
	}
	p.abortPrepared(id, true) // it may still be decided somewhere
}

// isCommitted reports whether what was tried in a turn is in its transaction's record, and W nodes keep that. Before, nobody
// may see a part of it.
func (p *Participant) isCommitted(id wire.TxnID) bool {
	t := &p.locks
	t.mu.Lock()
	l := t.holders[id]
	t.mu.Unlock()
	if l == nil || len(l.writes) == 0 {
		return false
	}
	r, in := &wire.CommitRecord{ID: id, Cells: p.findRecord(id)}, map[string]bool{}
	for i := range r.Cells {
		in[string(wire.AppendApply(nil, r.Cells[i:i+1]))] = true
	}
	for i := range l.writes {
		if !in[string(wire.AppendApply(nil, l.writes[i:i+1]))] {
			return false
		}
	}
	return p.rereplicateRecord(r).HasQuorum()
}
