package quorum

import (
	"runtime"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the local replica's part of a read.

// readLocal reads the keys that this node owns from its replica, in their order.
func (d *reader) readLocal() {
	if len(d.items) > 1 && !d.beforeWrite { // a write has prefetched its keys
		if d.q.replica.ReadsAreSlow() {
			d.q.replica.Prefetch(d.unreadKeys)
		}
		d.readLarge()
	}
	var failure error
	size, longest := 0, 0 // of the cells; of the strings of which they are excerpts
	for n := range d.items {
		it := &d.items[n]
		if !it.isUnread() {
			continue
		}
		if d.readItem(it); it.localErr != nil && !storage.IsDamagedRow(it.localErr) { // the replica logs those itself, once
			failure = it.localErr
		}
		if it.needsNoPeer {
			continue
		}
		if size += len(it.local.Bytes()) + it.local.JoinedBytes(); it.MayDefer {
			longest = max(longest, it.local.OmittedBytes()) // a peer's further ones are deferred
		} else {
			size += it.local.OmittedBytes()
		}
	}
	if failure != nil {
		d.q.log.Warn("the local replica cannot be read", "err", failure)
	}
	if extra := route.TransferTime(size + longest); extra > 0 { // the other replicas may send about as much
		d.Extend(extra)
	}
}

func (it *readItem) isUnread() bool {
	return it.isOwner && !it.hasLocal && it.localErr == nil && it.Err == nil
}

// unreadKeys yields the keys that readLocal is about to read, with their projections.
func (d *reader) unreadKeys(yield func(wire.Key, *version.Projection) bool) {
	for n := range d.items {
		if it := &d.items[n]; it.isUnread() && !yield(it.Key, &it.Projection) {
			return
		}
	}
}

// readItem is readLocal for one key. If that fails, another owner votes in this node's place.
func (d *reader) readItem(it *readItem) {
	switch {
	case it.MayDefer && d.loaded > d.q.replica.Knobs.ReadBudget:
		it.local, it.Err = nil, ErrDeferred
		return
	case it.local != nil: // readLarge has read it
	case d.beforeWrite: // a write only has to know whether other replicas have more
		it.local, it.postponed, it.localErr = d.q.replica.GetOrPostpone(it.Key, version.Projection{Head: true, Bytes: version.NoBytes, Blind: true})
	default:
		it.local, it.postponed, it.localErr = d.q.replica.GetOrPostpone(it.Key, it.Projection)
	}
	if it.hasLocal = it.localErr == nil; !it.hasLocal {
		it.local, it.postponed = nil, false
	}
	if d.loaded += footprint(it.local); it.postponed {
		d.loaded += it.Projection.Limit
	}
}

// loadWhole replaces an item's local cell with all of the key, as it is now.
func (d *reader) loadWhole(it *readItem) {
	compared := it.local.Digest()
	it.local, it.Err = d.q.replica.Get(it.Key)
	it.postponed, it.isLater = false, it.isLater || it.local.Digest() != compared
}

// readLarge reads a batch's large collections from the local replica in parallel if all their
// fields are needed, as for SINTER. readLocal repeats any read that fails here.
func (d *reader) readLarge() {
	var large []*readItem
	for n := range d.items {
		if it := &d.items[n]; it.Projection.Limit == 0 && it.Projection.IsWhole() && it.isUnread() {
			head, err := d.q.replica.Head(it.Key)
			if err == nil && head.IsHead() && head.FieldExpiries().Fields == 0 { // else it may be postponed
				large = append(large, it)
			}
		}
	}
	if len(large) < 2 {
		return
	}
	var readers panics.Group
	room := make(chan struct{}, max(2, runtime.GOMAXPROCS(0)))
	for _, it := range large {
		room <- struct{}{}
		readers.Go(func() {
			defer func() { <-room }()
			if cell, err := d.q.replica.GetProjection(it.Key, it.Projection); err == nil {
				it.local = cell
			}
		})
	}
	readers.Wait()
}

// rereadItem reads an item's local cell again.
func (d *reader) rereadItem(it *readItem) {
	if it.Err != nil || !it.hasLocal {
		return
	}
	wasLarge := it.local.IsHead()
	if it.local, it.postponed, it.Err = d.q.replica.GetOrPostpone(it.Key, it.Projection); it.Err != nil {
		return
	}
	// The peers have answered for the earlier cell. Only a head can be repaired with answers for a head,
	// and an excerpt cannot be merged at all.
	if it.group != nil && it.group.Differs(it.at) && (it.local.IsExcerpt() || it.local.IsHead() && !wasLarge) {
		d.loadWhole(it)
	}
}
