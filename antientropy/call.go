package antientropy

import (
	"context"
	"encoding/binary"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Peers are the other nodes, as peer.Peers reaches them.
type Peers interface {
	peer.Caller
	Up(name string) bool
}

// callTimeout bounds one exchange with another node.
const callTimeout = 5 * time.Second

// ask calls another node and waits for its reply.
func ask(ctx context.Context, peers Peers, node string, kind uint8, body []byte) ([]byte, error) {
	timeout := callTimeout
	if kind == wire.KindCompare || kind == wire.KindPull {
		timeout += compareWait
	}
	reply, _, err := peer.Ask(ctx, peers, node, kind, body, timeout)
	return reply, err
}

// applyCells merges cells that were read at some time into the local replica, and waits until the
// replica has stored them as durably as it must.
func applyCells(ctx context.Context, to *replica.Replica, cells []wire.KeyedCell, read time.Time) error {
	if len(cells) == 0 {
		return nil
	}
	return awaitReplica(ctx, func(done func(error)) {
		to.Apply(&replica.ApplyBatch{Cells: cells, Read: read, Done: done})
	})
}

// dropCells drops those of the cells that are still as given, and waits until that is done.
// They are hints for owner, or the replica's own cells if owner is "".
func dropCells(ctx context.Context, from *replica.Replica, owner string, cells []wire.KeyedCell) error {
	return awaitReplica(ctx, func(done func(error)) {
		from.Drop(&replica.DropBatch{For: owner, Cells: cells, Done: done})
	})
}

// awaitReplica starts work in the local replica, and waits until it is done or ctx ends. The replica
// finishes the work even if ctx ends first.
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

// Views gives the present view of the cluster. *gossip.Gossip is one.
type Views interface{ View() *gossip.View }

// hasSameHistory reports whether a node knows the same history as v.
func hasSameHistory(ctx context.Context, peers Peers, v *gossip.View, node string) (bool, error) {
	body, err := ask(ctx, peers, node, wire.KindHistory, nil)
	return err == nil && len(body) == 8 && binary.LittleEndian.Uint64(body) == v.History.Digest(), err
}

// broadcastHistory has every other member that is alive merge a history. A connected member counts as
// alive, whatever the gossip says: it can reach the others too. all reports whether every
// member has confirmed that it knows the history, and that what it began before is over.
func broadcastHistory(ctx context.Context, peers Peers, v *gossip.View, self string, history []byte) (all bool, err error) {
	all = true
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range v.Ring.Members() {
		name := m.Name
		if name == self {
			continue
		}
		if !v.Alive[name] && !peers.Up(name) {
			all = false
			continue
		}
		g.Go(func() error {
			_, err := ask(ctx, peers, name, wire.KindHistory, history)
			return err
		})
	}
	return all, g.Wait()
}
