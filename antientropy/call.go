package antientropy

import (
	"context"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// Peers are the other nodes, as peer.Peers reaches them.
type Peers interface {
	Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
	Up(name string) bool
}

// callTimeout bounds one exchange with another node.
const callTimeout = 5 * time.Second

// ask calls another node and waits for a copy of what it answers.
func ask(ctx context.Context, peers Peers, node string, kind uint8, body []byte) ([]byte, error) {
	reply, _, err := askPage(ctx, peers, node, kind, body)
	return reply, err
}

// askPage is ask for an answer that may be large. The answer lies in page, which the caller may
// recycle when it is done with both. page may be nil.
func askPage(ctx context.Context, peers Peers, node string, kind uint8, body []byte) (reply []byte, page *peer.Page, err error) {
	type answer struct {
		body []byte
		page *peer.Page
		err  error
	}
	answers := make(chan answer, 1)
	timeout := callTimeout
	if kind == wire.KindCompare || kind == wire.KindPull {
		timeout += compareWait
	}
	peers.Call(node, peer.Bulk, kind, body, time.Now().Add(timeout), func(r peer.Reply) {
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

// apply merges cells that were read at some time into the local replica, and waits until the
// replica has stored them as durably as it must.
func apply(ctx context.Context, to *replica.Replica, cells []wire.KeyedCell, read time.Time) error {
	if len(cells) == 0 {
		return nil
	}
	return await(ctx, func(done func(error)) {
		to.Apply(&replica.ApplyBatch{Cells: cells, Read: read, Done: done})
	})
}

// dropCells drops those of the cells that are still as given, and waits until that is done.
// They are hints for owner, or the replica's own cells if owner is "".
func dropCells(ctx context.Context, from *replica.Replica, owner string, cells []wire.KeyedCell) error {
	return await(ctx, func(done func(error)) {
		from.Drop(&replica.DropBatch{For: owner, Cells: cells, Done: done})
	})
}

// await starts work in the local replica, and waits until it is done or ctx ends. The replica
// finishes the work even if ctx ends first.
func await(ctx context.Context, start func(done func(error))) error {
	done := make(chan error, 1)
	start(func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
