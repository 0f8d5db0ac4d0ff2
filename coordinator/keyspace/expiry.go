package keyspace

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file produces expiry notifications, for client-side caches and keyspace events. Nothing
// else needs them: whether a key has expired follows from its cell and the time. While some
// client subscribes, each owner keeps an index of its keys' expiries. It fills the index by a
// scan of its store in the background, and keeps it up to date from the change feed. The expiry of a
// hash's fields is reported by the write that removes them (package activeexpiry).
//
// Every owner invalidates caches, because each owner's own clock decides what is read there, and a
// needless invalidation does no harm. expiry_event.go has the keyspace event.

const (
	// expiryTick is how late an expiry may be noticed.
	expiryTick = 50 * time.Millisecond
	// maxExpiryBatch bounds the keys that are reported and read at once, and those whose read is retried.
	maxExpiryBatch = 1024
)

// WatchExpiry turns expiry notifications on or off.
func (sc *Scanner) WatchExpiry(on bool) {
	now := sc.opts.Now().UnixMilli()
	sc.successions.enable(on, now)
	if sc.expiries.enable(on, now); on {
		wakeup.Signal(sc.watched)
	}
}

// NoteExpiry records the expiries of keys that were just stored here, and removes the "expired" events that are not due.
func (sc *Scanner) NoteExpiry(n *wire.ChangeBatch) {
	n.Events = slices.DeleteFunc(n.Events, func(e wire.Event) bool { return e.At != 0 && !sc.claimForWrite(&e) })
	now := sc.opts.Now().UnixMilli()
	for i := range n.Changes {
		sc.expiries.record(&n.Changes[i].Key, n.Changes[i].End, now)
		sc.noteSuccession(&n.Changes[i].Key, n.Changes[i].Succession, now)
	}
}

// noteSuccession leaves an outdated entry in the index, so that the keys without siblings cost nothing.
func (sc *Scanner) noteSuccession(k *wire.Key, at, now int64) {
	if at != 0 {
		sc.successions.record(k, at, now)
	}
}

// invalidateSucceeded invalidates the keys of which plain reads see another sibling by now. They still exist, so there is no event.
func (sc *Scanner) invalidateSucceeded(now int64) {
	if scan := sc.successions.beginScan(now); scan != nil { // scanExpiries fills this index too
		sc.successions.endScan(scan, now)
	}
	due := sc.successions.takeExpired(now, maxExpiryBatch)
	for _, x := range due {
		k := x.key()
		if cell, err := sc.replica.GetWithHints(k); err == nil { // the scrub reports a damaged row
			sc.noteSuccession(&k, cell.Succession(now), now)
		}
	}
	sc.invalidateExpired(due)
}

// Run reports keys as they expire, until ctx ends.
func (sc *Scanner) Run(ctx context.Context) {
	select { // most nodes never need the ticker
	case <-sc.watched:
	case <-ctx.Done():
	}
	var scans sync.WaitGroup
	defer scans.Wait()
	ticker := time.NewTicker(expiryTick)
	defer ticker.Stop()
	for postponed := []expiry(nil); ctx.Err() == nil; {
		now := sc.opts.Now().UnixMilli()
		expired := sc.expiries.takeExpired(now, maxExpiryBatch)
		if scan := sc.expiries.beginScan(now); scan != nil {
			scans.Go(func() { sc.scanExpiries(ctx, scan) })
		}
		sc.invalidateExpired(expired)
		sc.invalidateSucceeded(now)
		postponed = sc.announceExpired(ctx, append(postponed, expired...))
		sc.expiries.keepTaken(postponed)
		if len(expired) < maxExpiryBatch {
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	}
}

// invalidateExpired reports expired keys to the change feed, for client-side caches.
func (sc *Scanner) invalidateExpired(expired []expiry) {
	var changes []wire.Change
	for _, x := range expired {
		if k := x.key(); !sc.isHandedOff(k) {
			changes = append(changes, wire.Change{Key: k, To: uint64(x.at), Source: wire.Expiry})
		}
	}
	if len(changes) > 0 {
		sc.opts.Feed.Report(&wire.ChangeBatch{Changes: changes})
	}
}

// isHandedOff reports whether a key is that of a hint, or of a former slot, that
// this node no longer holds. The owners may have had a later write since.
func (sc *Scanner) isHandedOff(k wire.Key) bool {
	if r := sc.router.Ring(); r == nil || r.Lookup(k.Slot).Role(sc.router.Self()) == ring.Owner {
		return false
	}
	cell, err := sc.replica.GetWithHints(k)
	return err == nil && cell == nil
}

// scanExpiries fills the index from the store. It begins with the slots whose keys expire first.
func (sc *Scanner) scanExpiries(ctx context.Context, scan *expiryScan) {
	defer func() { sc.expiries.endScan(scan, sc.opts.Now().UnixMilli()) }()
	var slots []uint16
	next := make([]int64, storage.Slots)
	for slot := range uint16(storage.Slots) {
		if next[slot] = sc.replica.NextExpiry(slot); next[slot] != version.Forever {
			slots = append(slots, slot)
		}
	}
	slices.SortStableFunc(slots, func(a, b uint16) int { return cmp.Compare(next[a], next[b]) })
	var failed error
	for i := 0; i < len(slots) && ctx.Err() == nil && sc.expiries.awaits(scan); i++ {
		failed = cmp.Or(failed, sc.scanSlotExpiries(ctx, scan, slots[i]))
	}
	if failed != nil && ctx.Err() == nil {
		sc.log.Warn("some expiry notifications may be missed: the store cannot be scanned", "err", failed)
	}
}

func (sc *Scanner) scanSlotExpiries(ctx context.Context, scan *expiryScan, slot uint16) (err error) {
	visit := func(k wire.Key, cell *version.Cell) {
		sc.expiries.recordScanned(scan, &k, cell.KeyEnd())
		if len(cell.Versions) > 1 {
			now := sc.opts.Now().UnixMilli()
			sc.noteSuccession(&k, cell.Succession(now), now)
		}
	}
	for after := []byte(nil); ; {
		if after, err = sc.replica.VisitSlot(ctx, slot, after, wire.MaxPage, visit); err != nil || len(after) == 0 {
			return err
		}
	}
}
