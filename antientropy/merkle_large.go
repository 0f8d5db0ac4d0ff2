package antientropy

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
)

// Large collections are not sent: whoever lacks a part of one takes it in, page by page.

// maxTaking bounds the collections that other nodes have asked this one to take in.
const maxTaking = 16

// taking is a large collection that another node wants this one to take in.
type taking struct {
	key  wire.Key
	from string
	req  answerer
}

// A large collection that was written a moment ago is not taken in at once: that write may be on its way
// here, with all that this node lacks. If it was not, as on a node that was away, none is waited for in the next
// minute.
const (
	arrives     = 5 * time.Second
	arrivalPoll = 100 * time.Millisecond
	noArrival   = time.Minute
)

// take merges a large collection of another node into this one's.
func (e *Exchange) take(ctx context.Context, from *remote, k wire.Key) error {
	if here, err := e.awaits(ctx, from, k); here || err != nil {
		return err
	}
	err := e.store.TakePages(ctx, k, func(ctx context.Context, rows uint32, after []byte) (wire.FieldsPage, error) {
		body, err := from.ask(ctx, wire.KindFields, wire.AppendFieldsRequest(nil, k, rows, after))
		if err != nil {
			return wire.FieldsPage{}, err
		}
		return wire.DecodeFields(body)
	})
	if errors.Is(err, replica.ErrLifetimes) {
		return e.takeWhole(ctx, from, k)
	}
	return err
}

// takeWhole is take in one message, for the rare collections that cannot be merged in parts.
func (e *Exchange) takeWhole(ctx context.Context, from *remote, k wire.Key) error {
	read := time.Now()
	theirs, err := from.read(ctx, wire.Ask{Key: k}, false)
	if err != nil || theirs.Cell == nil {
		return err
	}
	return apply(ctx, e.store, []wire.KeyedCell{{Key: k, Cell: theirs.Cell}}, read)
}

// awaits reports whether this node has just what the other one has. It waits for that as long as it is
// likely.
func (e *Exchange) awaits(ctx context.Context, from *remote, k wire.Key) (here bool, err error) {
	for n := time.Duration(0); ; n++ {
		mine, err := e.store.Head(k)
		if err != nil {
			return false, err
		}
		theirs, err := from.read(ctx, wire.Ask{Key: k, Digest: mine.Digest()}, true)
		if err != nil || theirs.Status == wire.Same {
			return err == nil, err
		}
		if n == arrives/arrivalPoll {
			e.waited.Store(time.Now().UnixNano())
		}
		written := theirs.Cell.Context().Past.Latest()
		if time.Now().UnixMilli()-written.Millis() > arrives.Milliseconds() || time.Since(time.Unix(0, e.waited.Load())) < noArrival {
			return false, nil
		}
		if err := pace.Sleep(ctx, arrivalPoll); err != nil {
			return false, err
		}
	}
}

// serveTakeIn queues a collection of the asking node. It is answered once that is in.
func (e *Exchange) serveTakeIn(from string, body []byte, req answerer) {
	asks, err := wire.DecodeAsks(body)
	if err != nil || len(asks) != 1 {
		req.Fail(wire.CodeMalformed, "it does not name one collection")
		return
	}
	t := taking{key: asks[0].Key, from: from, req: req}
	t.key.Key = append([]byte(nil), t.key.Key...)
	select {
	case e.taking <- t:
	default:
		req.Fail(wire.CodeOverloaded, "too many large collections wait to be taken in")
	}
}

// takeIn takes in what others have asked for, one after the other, until ctx ends.
func (e *Exchange) takeIn(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			for len(e.taking) > 0 {
				t := <-e.taking
				t.req.Fail(wire.CodeClosed, "this node is shutting down")
			}
			return
		case t := <-e.taking:
			from := &remote{name: t.from, peers: e.peers, limiter: e.opts.Pace, bytes: &e.counts.bytes}
			if err := e.take(ctx, from, t.key); err != nil {
				t.req.Fail(wire.CodeFailed, err.Error())
				continue
			}
			t.req.Reply(nil)
		}
	}
}
