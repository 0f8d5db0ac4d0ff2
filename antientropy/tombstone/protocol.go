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

// errNoAnswer returns a failed call's error without the member's name.
func errNoAnswer(err error) error {
	return fmt.Errorf("does not answer: %w", cmp.Or(errors.Unwrap(err), err))
}

// forEachNode calls do for all nodes concurrently. It returns those that failed.
func forEachNode(nodes iter.Seq[string], do func(node string) error) blockers {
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
	return failed
}

// assign returns, by member, the positions of the cells that it has to confirm, unless these are blocked.
func (c *Collector) assign(scope ring.Scope, cells []candidate, from voters) map[string][]int {
	byMember, votersOf := map[string][]int{}, from.in(scope)
	for i := range cells {
		if slot := cells[i].Key.Slot; !c.isBlocked(slot, votersOf(slot)) {
			for _, name := range votersOf(slot) {
				byMember[name] = append(byMember[name], i)
			}
		}
	}
	return byMember
}

// confirm asks the voters what they hold of the cells. Several batches are in flight at once.
func (c *Collector) confirm(ctx context.Context, v *gossip.View, cells []candidate, from voters) confirmation {
	scope, began := v.Ring.Scope(), c.store.Uptime()
	conf, byMember := newConfirmation(scope, cells, from), c.assign(scope, cells, from)
	var mu sync.Mutex
	failed := forEachNode(maps.Keys(byMember), func(name string) error {
		asked := make([]candidate, len(byMember[name]))
		for n, i := range byMember[name] {
			asked[n] = cells[i]
		}
		return c.inBatches(asked, func(at int, batch []candidate) error {
			answers, err := c.inspectAt(ctx, name, batch)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			for n, a := range answers {
				conf.add(byMember[name][at+n], name, a)
			}
			return nil
		})
	})
	c.setAside(failed, began)
	for name := range failed {
		for _, i := range byMember[name] {
			c.outages[name].slots[cells[i].Key.Slot] = true
		}
	}
	return conf
}

// confirmAfterBarrier is confirm, once the voters have passed the barrier.
func (c *Collector) confirmAfterBarrier(ctx context.Context, v *gossip.View, cells []candidate, from voters) confirmation {
	c.passBarrier(ctx, v, slices.Collect(maps.Keys(c.assign(v.Ring.Scope(), cells, from))))
	return c.confirm(ctx, v, cells, from)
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

// inspectAt returns what a member holds of each cell.
func (c *Collector) inspectAt(ctx context.Context, member string, cells []candidate) ([]wire.Inspected, error) {
	if member == c.opts.Self {
		done := make(chan error, 1)
		b := &replica.InspectBatch{Queries: cells, Done: func(err error) { done <- err }}
		c.store.Inspect(b)
		err := <-done
		return b.Found, err
	}
	body, _, err := peer.Ask(ctx, c.peers, member, peer.KindInspect, wire.AppendQueries(nil, cells), callLimit)
	if err != nil {
		return nil, errNoAnswer(err)
	}
	return wire.DecodeInspected(body, len(cells))
}

// errHistory: a member has another ring history than this node.
var errHistory = errors.New("has a different ring history")

// passBarrier runs the barrier with those of some members whose last one is no longer valid. It sets aside
// and returns the ones that fail.
func (c *Collector) passBarrier(ctx context.Context, v *gossip.View, members []string) blockers {
	now := c.store.Uptime()
	members = slices.DeleteFunc(slices.Clone(members), func(name string) bool {
		return c.barriers[name] != 0 && now-c.barriers[name] <= barrierValidity
	})
	failed := forEachNode(slices.Values(members), func(name string) error { return c.runBarrier(ctx, v, name) })
	for _, name := range members {
		if failed[name] == nil {
			c.barriers[name] = now
		}
	}
	c.setAside(failed, now)
	return failed
}

// runBarrier makes sure that a member has the same ring history, so that no voter is left out, and that
// it has synced its log.
func (c *Collector) runBarrier(ctx context.Context, v *gossip.View, member string) error {
	if member == c.opts.Self {
		return c.store.Sync()
	}
	body, _, err := peer.Ask(ctx, c.peers, member, peer.KindHistory, nil, callLimit)
	if err != nil {
		return errNoAnswer(err)
	}
	if len(body) != 8 || binary.LittleEndian.Uint64(body) != v.History.Digest() {
		return errHistory
	}
	if _, _, err := peer.Ask(ctx, c.peers, member, peer.KindProbe, wire.ProbeSynced, callLimit); err != nil {
		return errNoAnswer(err)
	}
	return nil
}

// dropOnOwners has every owner, this node included, drop the cells whose verdict is certain. If
// an owner keeps such a cell, anti-entropy restores it on the other owners, and a later scan
// finds it again.
func (c *Collector) dropOnOwners(ctx context.Context, r *ring.Ring, cells []candidate) error {
	if len(cells) == 0 {
		return nil
	}
	byOwner, scope := map[string][]candidate{}, r.Scope()
	slots := make([]uint16, len(cells))
	for i, cell := range cells {
		slots[i] = cell.Key.Slot
		for _, owner := range scope.Owners(cell.Key.Slot) {
			byOwner[owner] = append(byOwner[owner], cell)
		}
	}
	drop := func(owner string) error {
		if err := c.inBatches(byOwner[owner], func(_ int, batch []candidate) error { return c.dropAt(ctx, owner, batch) }); err != nil {
			return fmt.Errorf("does not collect: %w", err)
		}
		return nil
	}
	// This node comes last, because it usually leads the slots. An owner that still had a tombstone would not vote for a strict
	// write that has not seen it.
	others := slices.DeleteFunc(slices.Collect(maps.Keys(byOwner)), func(owner string) bool { return owner == c.opts.Self })
	failed := forEachNode(slices.Values(others), drop)
	if len(failed) == 0 {
		failed = forEachNode(slices.Values([]string{c.opts.Self}), drop)
	}
	if c.job.RecordSlots(slots, failed.orNil()) != nil {
		c.scanner.retryLater(cells, c.store.Uptime())
		return failed
	}
	if len(c.outages) > 0 { // the progress of these slots must not hide the stall of others
		return nil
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
