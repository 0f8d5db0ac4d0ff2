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

// This file notices when keys expire, for clients that cache them or subscribe to that event. Expiry follows from the state
// alone, so nobody else needs to notice it. While somebody wants to know, each owner remembers when its keys end. When that begins,
// it looks for them in its store; after that it hears of what is stored.

const (
	// maxExpiries bounds the keys that are remembered. If there are more, the latest half is left out, and looked for in the store
	// when the time of the first of them comes.
	maxExpiries = 1 << 20
	// expiryTick is how late an end may be noticed.
	expiryTick = 50 * time.Millisecond
	// rescanMargin is how long before its time what was left out is looked for, and the least time between two searches. If more
	// keys end within it than are remembered, nobody is told of the rest.
	rescanMargin = 10 * time.Second
	// maxExpiryAge is how long a key may have been over when this node hears of it. Of others nobody is told: they have ended while
	// this node was away, and a repair, a hint or a takeover brings them now.
	maxExpiryAge = time.Second
)

// expiryIndex is when this node's keys end.
type expiryIndex struct {
	mu        sync.Mutex
	enabled   bool
	limit     int              // maxExpiries
	needsScan bool             // the store has to be searched
	lastScan  int64            // when it was last searched, Unix ms
	byKey     map[string]int64 // by name: the latest end that is known, Unix ms
	heap      expiryHeap       // some may be out of date
	horizon   int64            // ends from this time on are left out; version.Forever: none are
	name      []byte           // for lookups
}

// expiry is when a key ends.
type expiry struct {
	at  int64
	key string // its name in ends.byKey
}

// expiryHeap is a heap of container/heap, the earliest end first.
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

// enable begins or ends the notes.
func (e *expiryIndex) enable(on bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if on != e.enabled {
		e.enabled, e.needsScan, e.byKey, e.heap, e.horizon, e.limit = on, on, map[string]int64{}, nil, version.Forever, maxExpiries
	}
}

// record notes when a key ends, as it was stored last; version.Forever or 0: it does not expire.
func (e *expiryIndex) record(k *wire.Key, at, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.name = append(append(e.name[:0], byte(k.Slot>>8), byte(k.Slot), k.DB), k.Key...)
	known, ok := e.byKey[string(e.name)]
	switch {
	case !e.enabled || ok && known == at:
	case at < now-maxExpiryAge.Milliseconds() || at >= e.horizon: // also 0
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

// dropLaterHalf leaves the later half out. e.mu is held.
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

// takeExpired returns the keys that have ended by now, and whether the store has to be searched for others.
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

// WatchExpiry has this node notice when its keys expire, or no longer.
func (sc *Scanner) WatchExpiry(on bool) { sc.expiries.enable(on) }

// NoteExpiry notes when keys end that were just stored here.
func (sc *Scanner) NoteExpiry(n *wire.ChangeBatch) {
	now := sc.opts.Now().UnixMilli()
	for i := range n.Changes {
		sc.expiries.record(&n.Changes[i].Key, n.Changes[i].End, now)
	}
}

// Run tells of keys that expire, until ctx ends.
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

// reportExpired tells those who follow this node of keys that have expired. Each owner does so for clients that cache them, as it
// is the owner's clock that decides what is read there. Of the event only the key's leader tells.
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

// handedOff reports whether an expiry is that of a hint, or of a key of a former slot, that this node no longer holds. The owners
// may have had a later write since.
func (sc *Scanner) handedOff(expiry wire.Change) bool {
	if r := sc.router.Ring(); r == nil || r.Lookup(expiry.Key.Slot).Role(sc.router.Self()) == ring.Owner {
		return false
	}
	cell, err := sc.replica.Held(expiry.Key)
	return err == nil && cell == nil
}

// scanExpiries finds the keys in the store that expire.
func (sc *Scanner) scanExpiries(ctx context.Context) error {
	now := sc.opts.Now().UnixMilli()
	for slot := range uint16(storage.Slots) {
		if n, _ := sc.replica.Keys(slot, now, now); n.Expiring == 0 && !sc.replica.HasOtherDBs(slot) {
			continue
		}
		for ask := (wire.ScanRequest{First: slot, Last: slot, Stripped: true, Heads: true, Live: now}); ; {
			page, err := sc.replica.Scan(ctx, ask)
			if err != nil {
				return err
			}
			for i := range page.Cells {
				if at := page.Cells[i].Cell.End(); at != version.Forever {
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
