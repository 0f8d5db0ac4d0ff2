package keyspace

import (
	"cmp"
	"container/heap"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file produces expiry notifications, for client-side caches and keyspace events. Nothing
// else needs them: whether a key has expired follows from its cell and the time. While some
// client subscribes, each owner keeps an index of its keys' expiries. It fills the index by a
// scan of its store, and then keeps it up to date from the change feed. The expiry of a hash's
// fields is reported by the write that removes them (package activeexpiry).

const (
	// maxExpiries bounds the index. Beyond it the later half is dropped, and found again by a
	// scan shortly before the first of those keys expires.
	maxExpiries = 1 << 20
	// expiryTick is how late an expiry may be noticed.
	expiryTick = 50 * time.Millisecond
	// rescanMargin is how long before the horizon the store is scanned again, and the least
	// time between two scans. If more than maxExpiries keys expire within it, the rest are not
	// reported.
	rescanMargin = 10 * time.Second
	// maxExpiryAge is how long ago a key may have expired when it is stored, and still be
	// reported. An older one has expired while this node was away, and arrives now by a repair,
	// a hint or rebalancing.
	maxExpiryAge = time.Second
)

// expiryIndex holds the upcoming expiries of this node's keys.
type expiryIndex struct {
	mu        sync.Mutex
	enabled   bool
	limit     int              // maxExpiries, except in tests
	needsScan bool             // the store has to be scanned
	lastScan  int64            // when it was last scanned, Unix ms
	byKey     map[string]int64 // the current expiry, Unix ms, by slot, database and key
	heap      expiryHeap       // entries that differ from byKey are stale
	horizon   int64            // expiries from this time on were dropped; version.Forever: none were
	name      []byte           // scratch for keys of byKey
}

// expiry is when a key expires, in Unix ms.
type expiry struct {
	at  int64
	key string // as in expiryIndex.byKey
}

// expiryHeap implements heap.Interface, with the earliest expiry first.
type expiryHeap []expiry

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].at < h[j].at }
func (h expiryHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *expiryHeap) Push(x any)        { *h = append(*h, x.(expiry)) }
func (h *expiryHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// enable turns the index on or off, and empties it if that is a change.
func (e *expiryIndex) enable(on bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if on != e.enabled {
		e.enabled, e.needsScan, e.byKey, e.heap, e.horizon, e.limit = on, on, map[string]int64{}, nil, version.Forever, maxExpiries
	}
}

// record sets a key's expiry as it was stored last; version.Forever or 0: it does not expire.
func (e *expiryIndex) record(k *wire.Key, at, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.name = append(append(e.name[:0], byte(k.Slot>>8), byte(k.Slot), k.DB), k.Key...)
	known, ok := e.byKey[string(e.name)]
	switch {
	case !e.enabled || ok && known == at:
	case at == 0 && ok && known <= now: // it was deleted after it had expired
	case at < now-maxExpiryAge.Milliseconds() || at >= e.horizon: // which includes at == 0
		delete(e.byKey, string(e.name))
	default:
		name := string(e.name)
		e.byKey[name] = at
		heap.Push(&e.heap, expiry{at, name})
		if len(e.heap) > e.limit {
			e.dropLaterHalf()
		}
	}
}

// dropLaterHalf drops the stale entries and, if the index is still more than half full, the
// latest ones. e.mu is held.
func (e *expiryIndex) dropLaterHalf() {
	e.heap = slices.DeleteFunc(e.heap, func(x expiry) bool { return e.byKey[x.key] != x.at })
	slices.SortFunc(e.heap, func(a, b expiry) int { return cmp.Compare(a.at, b.at) }) // still a heap
	if len(e.heap) <= e.limit/2 {
		return
	}
	e.horizon = e.heap[e.limit/2].at
	e.heap = slices.DeleteFunc(e.heap, func(x expiry) bool {
		if x.at < e.horizon {
			return false
		}
		delete(e.byKey, x.key)
		return true
	})
}

// takeExpired removes and returns the keys that have expired by now. scan says that the store
// has to be scanned for others.
func (e *expiryIndex) takeExpired(now int64) (expired []wire.Change, scan bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.heap) > 0 && e.heap[0].at <= now {
		x := heap.Pop(&e.heap).(expiry)
		if e.byKey[x.key] != x.at {
			continue // it was written again
		}
		delete(e.byKey, x.key)
		key := wire.Key{Slot: uint16(x.key[0])<<8 | uint16(x.key[1]), DB: x.key[2], Key: []byte(x.key[3:])}
		expired = append(expired, wire.Change{Key: key, To: uint64(x.at), Source: wire.Expiry})
	}
	if soon := rescanMargin.Milliseconds(); e.horizon <= now+soon && e.lastScan <= now-soon {
		e.horizon, e.needsScan = version.Forever, true
	}
	if scan, e.needsScan = e.needsScan, false; scan {
		e.lastScan = now
	}
	return expired, scan
}

// WatchExpiry turns expiry notifications on or off.
func (sc *Scanner) WatchExpiry(on bool) { sc.expiries.enable(on) }

// NoteExpiry records the expiries of keys that were just stored here.
func (sc *Scanner) NoteExpiry(n *wire.ChangeBatch) {
	now := sc.opts.Now().UnixMilli()
	for i := range n.Changes {
		sc.expiries.record(&n.Changes[i].Key, n.Changes[i].End, now)
	}
}

// Run reports keys as they expire, until ctx ends.
func (sc *Scanner) Run(ctx context.Context) {
	ticker := time.NewTicker(expiryTick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		expired, scan := sc.expiries.takeExpired(sc.opts.Now().UnixMilli())
		if len(expired) > 0 {
			sc.reportExpired(expired)
		}
		if scan {
			if err := sc.scanExpiries(ctx); err != nil && ctx.Err() == nil {
				sc.log.Warn("some expiry notifications may be missed: the store cannot be scanned", "err", err)
			}
		}
	}
}

// reportExpired reports expired keys to the change feed. Every owner invalidates caches,
// because each owner's own clock decides what is read there. Only the slot leader emits the
// keyspace event, so that there is one.
func (sc *Scanner) reportExpired(expired []wire.Change) {
	n := wire.ChangeBatch{Changes: slices.DeleteFunc(expired, sc.handedOff)}
	for i := range n.Changes {
		k := n.Changes[i].Key
		if node, err := sc.router.Route(k.Slot, command.RMW); err == nil && node == "" {
			n.Events = append(n.Events, wire.Event{Class: command.EventExpired, Name: "expired", Key: k})
		}
	}
	sc.opts.Feed.Report(&n)
}

// handedOff reports whether an expiry is that of a hint, or of a key of a former slot, that
// this node no longer holds. The owners may have had a later write since.
func (sc *Scanner) handedOff(expiry wire.Change) bool {
	if r := sc.router.Ring(); r == nil || r.Lookup(expiry.Key.Slot).Role(sc.router.Self()) == ring.Owner {
		return false
	}
	cell, err := sc.replica.GetWithHints(expiry.Key)
	return err == nil && cell == nil
}

// scanExpiries fills the index from the store.
func (sc *Scanner) scanExpiries(ctx context.Context) error {
	now := sc.opts.Now().UnixMilli()
	for slot := range uint16(storage.Slots) {
		if !sc.replica.MayExpire(slot) {
			continue
		}
		for ask := (wire.ScanRequest{First: slot, Last: slot, Stripped: true, Heads: true, Live: now}); ; {
			page, err := sc.replica.Scan(ctx, ask)
			if err != nil {
				return err
			}
			for i := range page.Cells {
				if at := page.Cells[i].Cell.KeyEnd(); at != version.Forever {
					sc.expiries.record(&page.Cells[i].Key, at, now)
				}
			}
			if ask.After = page.Next; len(ask.After) == 0 {
				break
			}
		}
	}
	return nil
}
