package coordinator

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
)

// This file has the reads of commands that run in bounded memory ([command.External]). No calls may
// be planned for any of them.

// Open runs reads whose replies are aggregates, and returns all of these as chunked ones. The caller
// has to close them, also where Open fails.
func (p *Pipeline) Open(ctx context.Context, reads []command.Request) (replies []command.Chunked, err error) {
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
