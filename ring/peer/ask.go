package peer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Caller sends requests to other nodes. *Peers implements it.
type Caller interface {
	Call(to string, class Class, kind uint8, body []byte, deadline time.Time, done func(Reply))
}

// Ask is a blocking [Peers.Call] of class [Bulk], for background work. A failed call's error starts
// with the node's name. A large reply lies in page, which the caller may recycle once it is done
// with the reply; otherwise page is nil.
func Ask(ctx context.Context, c Caller, node string, kind uint8, body []byte, timeout time.Duration) (reply []byte, page *Page, err error) {
	type answer struct {
		body []byte
		page *Page
		err  error
	}
	answers := make(chan answer, 1)
	c.Call(node, Bulk, kind, body, time.Now().Add(timeout), func(r Reply) {
		body, page := r.Keep()
		answers <- answer{body, page, r.Err}
	})
	select {
	case a := <-answers:
		if a.err != nil {
			return nil, nil, fmt.Errorf("%s: %w", node, a.err)
		}
		return a.body, a.page, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}

// ErrReconnected says that a peer may have restarted between two requests.
var ErrReconnected = errors.New("has lost its connection")

// WatchConnection returns a check that one process has answered all that [Ask] has sent to a peer since.
// It fails with [ErrReconnected]. A sync needs that: a process that has started after a power failure
// lacks what the previous one has shown, and would sync in vain.
func (p *Peers) WatchConnection(name string) (check func() error) {
	first := p.link(name, Bulk)
	return func() error {
		if first == nil || p.link(name, Bulk) != first {
			return ErrReconnected
		}
		return nil
	}
}
