package antientropy

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// Peers reaches the other nodes. *peer.Peers implements it.
type Peers interface {
	peer.Caller
	Up(name string) bool
	WatchConnection(name string) (check func() error)
}

// callTimeout bounds one request to another node.
const callTimeout = 5 * time.Second

// callNode calls another node and waits for its reply.
func callNode(ctx context.Context, peers Peers, node string, kind uint8, body []byte) ([]byte, error) {
	timeout := callTimeout
	if kind == peer.KindCompare || kind == peer.KindPull {
		timeout += compareWait
	}
	reply, _, err := peer.Ask(ctx, peers, node, kind, body, timeout)
	return reply, err
}

// applyCells merges cells into the local replica, and waits until they are as durable as the
// configuration demands. read is when the cells were read at their source.
func applyCells(ctx context.Context, to *replica.Replica, cells []wire.KeyedCell, read time.Time) error {
	if len(cells) == 0 {
		return nil
	}
	return awaitReplica(ctx, func(done func(error)) {
		to.Apply(&replica.ApplyBatch{Cells: cells, Read: read, Done: done})
	})
}

// dropCells deletes the cells that are still stored exactly as given, and waits for that. They
// are hints for owner, or the replica's own cells if owner is "".
func dropCells(ctx context.Context, from *replica.Replica, owner string, cells []wire.KeyedCell) error {
	return awaitReplica(ctx, func(done func(error)) {
		from.Drop(&replica.DropBatch{For: owner, Cells: cells, Done: done})
	})
}

// awaitReplica starts work in the local replica, and waits until it is done or ctx ends. The
// replica finishes the work even if ctx ends first.
func awaitReplica(ctx context.Context, start func(done func(error))) error {
	done := make(chan error, 1)
	start(func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Views provides the current view of the cluster. *gossip.Gossip implements it.
type Views interface{ View() *gossip.View }

// hasSameHistory reports whether a node has the same ring history as v.
func hasSameHistory(ctx context.Context, peers Peers, v *gossip.View, node string) (bool, error) {
	body, err := callNode(ctx, peers, node, peer.KindHistory, nil)
	return err == nil && len(body) == 8 && binary.LittleEndian.Uint64(body) == v.History.Digest(), err
}

// broadcastHistory has those of some members that are live merge a ring history. A connected member counts
// as live whatever gossip says, because it can still coordinate writes. all reports whether
// every member has confirmed that it knows the history, and that its writes under older
// histories have ended.
func broadcastHistory(ctx context.Context, peers Peers, v *gossip.View, self string, to []ring.Member, history *ring.History) (all bool, err error) {
	all = true
	summary := history.Summary().Encode()
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range to {
		name := m.Name
		if name == self {
			continue
		}
		if !v.Alive[name] && !peers.Up(name) {
			all = false
			continue
		}
		g.Go(func() error {
			theirs, err := callNode(ctx, peers, name, peer.KindHistory, summary)
			if err != nil || len(theirs) == 0 {
				return err
			}
			lacking := cmp.Or(history.Beyond(ring.DecodeSummary(theirs)), history) // an empty request confirms nothing
			_, err = callNode(ctx, peers, name, peer.KindHistory, lacking.Encoded())
			return err
		})
	}
	return all, g.Wait()
}
