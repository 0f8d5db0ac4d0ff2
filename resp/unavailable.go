package resp

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/proto"
)

// maxUnavailableClients is how many clients ServeUnavailable answers at a time. Others wait in
// the listener's backlog.
const maxUnavailableClients = 256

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
	places := make(chan struct{}, maxUnavailableClients)
	for ctx.Err() == nil {
		places <- struct{}{}
		c, err := ln.Accept()
		if err != nil {
			<-places
			time.Sleep(acceptPause) // there may be too many open files
			continue
		}
		clients.Go(func() {
			answerUnavailable(ctx, c, text)
			<-places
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
	for {
		n, err := c.Read(f.Space())
		if f.Wrote(n); err != nil {
			return
		}
		batch, broken := f.Next(maxBatch, false)
		for ; len(batch) > 0 || broken != nil; batch, broken = f.Next(maxBatch, false) {
			var out []byte
			for range batch {
				out = proto.AppendError(out, text)
			}
			if broken != nil {
				out = proto.AppendError(out, broken.Error())
			}
			if _, err := c.Write(out); err != nil {
				return
			}
			if broken != nil {
				discardInput(c, discardBytesUnauth, func() bool { return ctx.Err() != nil })
				return
			}
		}
	}
}
