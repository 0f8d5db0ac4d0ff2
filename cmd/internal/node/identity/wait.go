package identity

import (
	"context"
	"sync"
	"time"
)

// check is the time before a node may open its data directory. If it is long, clients are answered
// meanwhile.
type check struct {
	opt    CheckOptions
	name   string // of the member
	alone  bool   // it has no others to ask
	ctx    context.Context
	began  time.Time
	logged bool // of another process

	answers sync.WaitGroup
	stop    context.CancelFunc // ends them; nil: clients are not answered yet
}

// forOtherProcess says that another process still acts as this member, at addr. It returns an error when that has
// lasted for too long, or ctx has ended.
func (c *check) forOtherProcess(addr string) error {
	if time.Since(c.began) >= takeoverGrace {
		return &CopyError{Name: c.name, Dir: c.opt.Storage.Dir, Addr: addr, Alone: c.alone}
	}
	if !c.logged {
		c.logged = true
		c.opt.Logger.Warn("another process is this node already: waiting for it to end", "name", c.name, "addr", addr, "at most", takeoverGrace)
	}
	c.answerClients()
	return c.ctx.Err()
}

// pause waits for d, or until ctx ends.
func (c *check) pause(d time.Duration) { pause(c.ctx, d) }

// pause waits for d. It returns false if ctx ends before.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// end ends the answers: from now on clients wait in the listeners.
func (c *check) end() {
	if c.stop != nil {
		c.stop()
		c.answers.Wait()
	}
}

// answerClients starts answering clients and health checks, unless it has started already.
func (c *check) answerClients() {
	if c.stop != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.answers.Go(func() { c.opt.AnswerClients(ctx, c.name) })
}
