package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
)

// This file bounds the memory that a batch of reads takes. The sizes of values are unknown
// until they are read. So each node reads until it holds quorum.ReadBudget bytes, and defers
// the remaining reads. The caller sends the replies that it has, and then resumes the rest.
//
// A read is never deferred past a later write to its slot, which it would then see.

// minResumed is how many calls Resume tries at least. It tries twice as many as have succeeded the
// last time: if it tried all, a batch of large values would take quadratic time.
const minResumed = 16

// RunBounded is Run in bounded memory, for a caller that answers the calls in their order. A
// read may end with quorum.ErrDeferred, or have its reply in Chunked. The calls may share batches
// with those of other clients.
func (p *Pipeline) RunBounded(ctx context.Context) {
	var written quorum.SlotSet
	for i := len(p.Calls) - 1; i >= 0; i-- {
		if c := &p.Calls[i]; c.Class != command.Reading {
			written.Add(c.Key.Slot)
		} else {
			c.MayChunk, c.MayDefer = true, !written.Has(c.Key.Slot)
		}
	}
	p.coalesces = true
	defer func() { p.coalesces = false }()
	p.Run(ctx)
}

// Resume runs the first deferred call, and as many of the later ones as the budget allows. All calls
// before the first deferred one must have been answered: their replies are dropped.
func (p *Pipeline) Resume(ctx context.Context) {
	all := p.Calls
	defer func() { p.Calls = all }()
	var again []command.Call
	var places []int
	most := max(minResumed, 2*p.resumed)
	for i, held := 0, 0; i < len(all) && held <= quorum.ReadBudget/4; i++ { // held: bytes of later replies that are in memory already
		if len(again) >= most && !(all[i].Continues && sameUnit(&all[i-1], &all[i])) {
			break
		}
		switch c := &all[i]; {
		case c.Err == quorum.ErrDeferred:
			c.Release()
			c.Err = nil
			again, places = append(again, *c), append(places, i)
		case len(again) == 0:
			c.Release()
		case c.Chunked != nil:
			held += quorum.ReadBudget / 8
		default:
			held += len(c.Reply.Bytes())
		}
	}
	defer func() { // also after a panic, so that Reset finds every chunked reply
		for n, i := range places {
			all[i] = again[n]
		}
	}()
	p.Calls = again
	p.Run(ctx)
	p.resumed = 0
	for i := range again {
		if again[i].Err != quorum.ErrDeferred {
			p.resumed++
		}
	}
}

// answerRead runs a call on the cell that was read for it.
func (p *Pipeline) answerRead(c *command.Call, op *quorum.Read) {
	switch {
	case op.Err != nil:
		c.Err = op.Err
	case !op.Cell.IsOverLimit():
		c.ReadChunked(op.Cell, p.Proto)
	case c.ReturnsCell:
		c.Err = command.ErrLargeCopy
	default: // the local replica has merged the quorum's writes, so its snapshot is no older
		s, err := p.Cluster.Snapshot(c.Key)
		if c.Err = err; err == nil {
			c.ReadSnapshot(s, p.Proto)
		}
	}
}

// CloseChunked closes all chunked replies that the pipeline still has. It may be called in any
// state, as after a panic: a snapshot that stayed open would keep the store from closing.
func (p *Pipeline) CloseChunked() {
	for i := range p.Calls {
		if c := &p.Calls[i]; c.Chunked != nil {
			c.Release()
		}
	}
	for i := range p.wave.nodes {
		for _, cmd := range p.wave.nodes[i].exec.Commands {
			if cmd.Chunked != nil {
				cmd.Chunked.Close()
			}
		}
	}
}
