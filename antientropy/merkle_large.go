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

// maxPullRequests bounds the collections that other nodes have asked this one to take in.
const maxPullRequests = 16

// pullRequest is a large collection that another node wants this one to take in.
type pullRequest struct {
	key  wire.Key
	from string
	req  responder
}

// A large collection that was written a moment ago is not taken in at once: that write may be on its way
// here, with all that this node lacks. If it was not, as on a node that was away, none is waited for in the next
// minute.
const (
	inFlightWait    = 5 * time.Second
	inFlightPoll    = 100 * time.Millisecond
	inFlightBackoff = time.Minute
)

// pullCollection merges a large collection of another node into this one's.
func (e *Exchange) pullCollection(ctx context.Context, from *remoteTree, k wire.Key) error {
	if here, err := e.waitForInFlightWrite(ctx, from, k); here || err != nil {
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
		return e.pullInOneMessage(ctx, from, k)
	}
	return err
}

// pullInOneMessage is take in one message, for the rare collections that cannot be merged in parts.
func (e *Exchange) pullInOneMessage(ctx context.Context, from *remoteTree, k wire.Key) error {
	read := time.Now()
	theirs, err := from.readCell(ctx, wire.Ask{Key: k}, false)
	if err != nil || theirs.Cell == nil {
		return err
	}
	return applyCells(ctx, e.store, []wire.KeyedCell{{Key: k, Cell: theirs.Cell}}, read)
}

// waitForInFlightWrite reports whether this node has just what the other one has. It waits for that as long as it is
// likely.
func (e *Exchange) waitForInFlightWrite(ctx context.Context, from *remoteTree, k wire.Key) (here bool, err error) {
	for n := time.Duration(0); ; n++ {
		mine, err := e.store.Head(k)
		if err != nil {
			return false, err
		}
		theirs, err := from.readCell(ctx, wire.Ask{Key: k, Digest: mine.Digest()}, true)
		if err != nil || theirs.Status == wire.Same {
			return err == nil, err
		}
		if n == inFlightWait/inFlightPoll {
			e.lastFutileWait.Store(time.Now().UnixNano())
		}
		written := theirs.Cell.Context().Past.Latest()
		if time.Now().UnixMilli()-written.Millis() > inFlightWait.Milliseconds() || time.Since(time.Unix(0, e.lastFutileWait.Load())) < inFlightBackoff {
			return false, nil
		}
		if err := pace.Sleep(ctx, inFlightPoll); err != nil {
			return false, err
		}
	}
}

// servePull queues a collection of the asking node. It is answered once that is in.
func (e *Exchange) servePull(from string, body []byte, req responder) {
	asks, err := wire.DecodeAsks(body)
	if err != nil || len(asks) != 1 {
		req.Fail(wire.CodeMalformed, "it does not name one collection")
		return
	}
	t := pullRequest{key: asks[0].Key, from: from, req: req}
	t.key.Key = append([]byte(nil), t.key.Key...)
	select {
	case e.pulls <- t:
	default:
		req.Fail(wire.CodeOverloaded, "too many large collections wait to be taken in")
	}
}

// runPulls takes in what others have asked for, one after the other, until ctx ends.
func (e *Exchange) runPulls(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			for len(e.pulls) > 0 {
				t := <-e.pulls
				t.req.Fail(wire.CodeClosed, "this node is shutting down")
			}
			return
		case t := <-e.pulls:
			from := &remoteTree{name: t.from, peers: e.peers, limiter: e.opts.Pace, bytes: &e.counts.bytes}
			if err := e.pullCollection(ctx, from, t.key); err != nil {
				t.req.Fail(wire.CodeFailed, err.Error())
				continue
			}
			t.req.Reply(nil)
		}
	}
}
