package coordinator

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/ring"
)

// Open runs reads whose replies are aggregates, and returns each reply as a chunked one.
// Commands that run in bounded memory ([command.External]), such as SORT, read their keys in
// this way. The caller has to close the replies, even if Open fails. No calls may be planned.
//
// Keys of one slot are opened under the slot's lock, so that no transaction comes between their snapshots.
func (p *Pipeline) Open(ctx context.Context, reads []command.Request) (replies []command.Chunked, err error) {
	inOtherSlot := func(r command.Request) bool { return ring.Slot(r.Args[1]) != ring.Slot(reads[0].Args[1]) }
	if len(reads) < 2 || slices.ContainsFunc(reads, inOtherSlot) {
		return p.openReplies(ctx, reads)
	}
	lock := command.Request{DB: reads[0].DB, Args: [][]byte{[]byte("type"), reads[0].Args[1]}}
	err = p.Transact(ctx, txn.Options{}, func(*txn.Txn) (err error) {
		if _, err = p.Ask(ctx, lock); err == nil { // nothing after the lock causes a retry
			replies, err = p.openReplies(ctx, reads)
		}
		return err
	})
	return replies, err
}

func (p *Pipeline) openReplies(ctx context.Context, reads []command.Request) (replies []command.Chunked, err error) {
	defer p.Reset()
	for some := range slices.Chunk(reads, MaxCalls) {
		p.Reset()
		for _, words := range some {
			if _, err := p.Add(p.Env.Commands.Find(words.Args), words, p.Env.Now().UnixMilli()); err != nil {
				return replies, err
			}
		}
		p.RunBounded(ctx)
		for i := range p.Calls {
			c := &p.Calls[i]
			for c.Err == quorum.ErrDeferred {
				p.Resume(ctx)
			}
			if err := c.Failed(); err != nil {
				return replies, err
			}
			replies = append(replies, c.TakeReply(p.Proto))
		}
	}
	return replies, nil
}
