package tombstone

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// askAll sends a request to all members of the ring's scope concurrently. For this node it calls local
// instead.
func (c *Collector) askAll(ctx context.Context, v *gossip.View, kind uint8, body []byte, local func() error, take func(node string, body []byte) error) error {
	var members []string
	for _, m := range ring.MembersOf(v.Ring.Scope().Sites) {
		members = append(members, m.Name)
	}
	failed := forEachNode(slices.Values(members), func(node string) error {
		if node == c.opts.Self {
			return local()
		}
		answer, _, err := peer.Ask(ctx, c.peers, node, kind, body, callLimit)
		if err != nil {
			return errNoAnswer(err)
		}
		return take(node, answer)
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return failed
}

// errNoAnswer returns a failed call's error without the member's name.
func errNoAnswer(err error) error {
	return fmt.Errorf("does not answer: %w", cmp.Or(errors.Unwrap(err), err))
}

// forEachNode calls do for all nodes concurrently. It returns nil, or the nodes that failed as
// blockers.
func forEachNode(nodes iter.Seq[string], do func(node string) error) error {
	failed := blockers{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for node := range nodes {
		all.Go(func() {
			if err := do(node); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed[node] = err
			}
		})
	}
	all.Wait()
	return failed.orNil()
}

// confirmCandidates asks all members what they hold of the cells, and returns the resulting confirmation.
// Several batches are in flight at once.
func (c *Collector) confirmCandidates(ctx context.Context, v *gossip.View, cells []candidate) (confirmation, error) {
	all := confirmation{make([]verdict, len(cells)), make([]refusal, len(cells))}
	err := c.inBatches(cells, func(at int, batch []candidate) error {
		found, err := c.inspect(ctx, v, batch)
		conf := newConfirmation(v.Ring, batch, found)
		copy(all.verdicts[at:], conf.verdicts)
		copy(all.refusals[at:], conf.refusals)
		return err
	})
	return all, err
}

// inBatches calls do for each batch of cells concurrently, with the index of its first cell.
func (c *Collector) inBatches(cells []candidate, do func(at int, batch []candidate) error) error {
	var batches errgroup.Group
	size := c.store.Knobs.CollectCells
	for at := 0; at < len(cells); at += size {
		batches.Go(func() error { return do(at, cells[at:min(at+size, len(cells))]) })
	}
	return batches.Wait()
}

// inspect returns, by member, what it holds of each cell.
func (c *Collector) inspect(ctx context.Context, v *gossip.View, cells []candidate) (map[string][]wire.Inspected, error) {
	var mu sync.Mutex
	found := map[string][]wire.Inspected{}
	keep := func(node string, answers []wire.Inspected) {
		mu.Lock()
		defer mu.Unlock()
		found[node] = answers
	}
	err := c.askAll(ctx, v, peer.KindInspect, wire.AppendQueries(nil, cells), func() error {
		done := make(chan error, 1)
		b := &replica.InspectBatch{Queries: cells, Done: func(err error) { done <- err }}
		c.store.Inspect(b)
		err := <-done
		keep(c.opts.Self, b.Found)
		return err
	}, func(node string, body []byte) error {
		answers, err := wire.DecodeInspected(body, len(cells))
		keep(node, answers)
		return err
	})
	return found, err
}

// errHistory: a member has another ring history than this node.
var errHistory = errors.New("knows another history of the ring")

// passBarrier runs the barrier, unless the last one is still valid.
func (c *Collector) passBarrier(ctx context.Context, v *gossip.View) (err error) {
	if now := c.now(); c.lastBarrier == (moment{}) || now.up-c.lastBarrier.up > barrierValidity {
		if err = c.runBarrier(ctx, v); err == nil {
			c.lastBarrier = now
		}
	}
	return err
}

// runBarrier makes sure that all members have the same ring history, so that no member is left out,
// and that they have synced their logs.
func (c *Collector) runBarrier(ctx context.Context, v *gossip.View) error {
	nothing := func() error { return nil }
	err := c.askAll(ctx, v, peer.KindHistory, nil, nothing, func(_ string, body []byte) error {
		if len(body) != 8 || binary.LittleEndian.Uint64(body) != v.History.Digest() {
			return errHistory
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.askAll(ctx, v, peer.KindProbe, wire.ProbeSynced, c.store.Sync, func(string, []byte) error { return nil })
}

// dropOnOwners has every owner, this node included, drop the cells whose verdict is certain. If
// an owner keeps such a cell, anti-entropy restores it on the other owners, and a later scan
// finds it again.
func (c *Collector) dropOnOwners(ctx context.Context, r *ring.Ring, cells []candidate) error {
	byOwner, scope := map[string][]candidate{}, r.Scope()
	slots := make([]uint16, len(cells))
	for i, cell := range cells {
		slots[i] = cell.Key.Slot
		for _, owner := range scope.Owners(cell.Key.Slot) {
			byOwner[owner] = append(byOwner[owner], cell)
		}
	}
	failed := forEachNode(maps.Keys(byOwner), func(owner string) error {
		if err := c.inBatches(byOwner[owner], func(_ int, batch []candidate) error { return c.dropAt(ctx, owner, batch) }); err != nil {
			return fmt.Errorf("does not collect: %w", err)
		}
		return nil
	})
	if c.job.RecordSlots(slots, failed) != nil {
		c.scanner.retryLater(cells, c.store.Uptime())
		return failed
	}
	return c.job.Record(roundItem, ctx.Err())
}

// dropAt has one owner drop cells.
func (c *Collector) dropAt(ctx context.Context, owner string, cells []candidate) error {
	if owner != c.opts.Self {
		_, _, err := peer.Ask(ctx, c.peers, owner, peer.KindCollect, wire.AppendQueries(nil, cells), callLimit)
		return err
	}
	done := make(chan error, 1)
	b := &replica.CollectBatch{Queries: cells, Done: func(err error) { done <- err }}
	c.store.Collect(b)
	if err := <-done; err != nil {
		return err
	}
	n := uint64(0)
	for _, gone := range b.Collected {
		if gone {
			n++
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Collected += n
	c.status.Expired += uint64(b.Expired.Load())
	return nil
}

// askBytes estimates the size of a request about cells.
func askBytes(cells []candidate) (n int) {
	for i := range cells {
		n += len(cells[i].Key.Key) + 16
	}
	return n
}
