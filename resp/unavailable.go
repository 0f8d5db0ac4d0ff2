package resp

import (
	"bytes"
	"context"
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring/preauth"
)

const (
	// Nobody can authenticate to ServeUnavailable, so it keeps a connection for unavailableTimeout
	// at most, and evicts the oldest beyond maxUnavailableClients.
	unavailableTimeout    = 10 * time.Second
	maxUnavailableClients = 256
	// repliesPerWrite bounds the memory for a client that does not read.
	repliesPerWrite = 64
)

// ServeUnavailable answers every command of a listener's clients with an error, until ctx ends.
// It is for a node that cannot open its data yet, or has lost it. The listener stays open, for
// Serve.
func ServeUnavailable(ctx context.Context, ln net.Listener, text string) {
	l, ok := ln.(interface{ SetDeadline(time.Time) error })
	if !ok {
		return // its Accept could not be interrupted
	}
	ended := make(chan struct{})
	context.AfterFunc(ctx, func() {
		l.SetDeadline(time.Unix(1, 0))
		close(ended)
	})
	var clients sync.WaitGroup
	limiter := preauth.New(preauth.Options{Port: "client", Timeout: unavailableTimeout, Max: maxUnavailableClients})
	for ctx.Err() == nil {
		c, err := ln.Accept()
		if err != nil {
			time.Sleep(acceptPause) // there may be too many open files
			continue
		}
		ticket := limiter.Admit(c)
		clients.Go(func() {
			defer ticket.Release()
			answerUnavailable(ctx, c, text)
		})
	}
	clients.Wait()
	<-ended
	l.SetDeadline(time.Time{})
}

// answerUnavailable answers one client.
func answerUnavailable(ctx context.Context, c net.Conn, text string) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.SetDeadline(time.Now().Add(refusalTimeout)) })()
	f := proto.NewFramer(-1) // no argument is kept
	reply := proto.AppendError(nil, text)
	for {
		n, err := c.Read(f.Space())
		if f.Wrote(n); err != nil {
			return
		}
		commands, broken := countCommands(&f)
		for ; commands > 0; commands -= repliesPerWrite {
			if _, err := c.Write(bytes.Repeat(reply, min(commands, repliesPerWrite))); err != nil {
				return
			}
		}
		if broken != nil {
			c.Write(proto.AppendError(nil, broken.Error()))
			discardInput(c, discardBytesUnauth, func() bool { return ctx.Err() != nil })
			return
		}
	}
}

// countCommands drops the whole commands that a framer holds, and returns their number and the
// protocol error behind them, if any.
func countCommands(f *proto.Framer) (n int, _ error) {
	for {
		batch, err := f.Next(repliesPerWrite, false)
		if n += len(batch); len(batch) == 0 || err != nil {
			return n, err
		}
	}
}
