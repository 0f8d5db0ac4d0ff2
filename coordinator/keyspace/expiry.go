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
	// maxEnds bounds the keys that are remembered. If there are more, the latest half is left out, and looked for in the store
	// when the time of the first of them comes.
	maxEnds = 1 << 20
	// endTick is how late an end may be noticed.
	endTick = 50 * time.Millisecond
	// endMargin is how long before its time what was left out is looked for, and the least time between two searches. If more
	// keys end within it than are remembered, nobody is told of the rest.
	endMargin = 10 * time.Second
	// endLate is how long a key may have been over when this node hears of it. Of others nobody is told: they have ended while
	// this node was away, and a repair, a hint or a takeover brings them now.
	endLate = time.Second
)

// ends is when this node's keys end.
type ends struct {
	mu   sync.Mutex
	on   bool
	most int              // maxEnds
	scan bool             // the store has to be searched
	last int64            // when it was last searched, Unix ms
	of   map[string]int64 // by name: the latest end that is known, Unix ms
	soon endHeap          // some may be out of date
	left int64            // ends from this time on are left out; version.Forever: none are
	name []byte           // for lookups
}

// end is when a key ends.
type end struct {
	at  int64
	key string // its name in ends.of
}

// endHeap is a heap of container/heap, the earliest end first.
type endHeap []end

func (h endHeap) Len() int           { return len(h) }
func (h endHeap) Less(i, j int) bool { return h[i].at < h[j].at }
func (h endHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *endHeap) Push(x any)        { *h = append(*h, x.(end)) }
func (h *endHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// set begins or ends the notes.
func (e *ends) set(on bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if on != e.on {
		e.on, e.scan, e.of, e.soon, e.left, e.most = on, on, map[string]int64{}, nil, version.Forever, maxEnds
	}
}

// note notes when a key ends, as it was stored last; version.Forever or 0: it does not expire.
func (e *ends) note(k *wire.Key, at, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.name = append(append(e.name[:0], byte(k.Slot>>8), byte(k.Slot), k.DB), k.Key...)
	known, ok := e.of[string(e.name)]
	switch {
	case !e.on || ok && known == at:
	case at < now-endLate.Milliseconds() || at >= e.left: // also 0
		delete(e.of, string(e.name))
	default:
		name := string(e.name)
		e.of[name] = at
		heap.Push(&e.soon, end{at, name})
		if len(e.soon) > e.most {
			e.shorten()
		}
	}
}

// shorten leaves the later half out. e.mu is held.
func (e *ends) shorten() {
	e.soon = slices.DeleteFunc(e.soon, func(x end) bool { return e.of[x.key] != x.at })
	slices.SortFunc(e.soon, func(a, b end) int { return cmp.Compare(a.at, b.at) }) // still a heap
	if len(e.soon) <= e.most/2 {
		return
	}
	e.left = e.soon[e.most/2].at
	e.soon = slices.DeleteFunc(e.soon, func(x end) bool {
		if x.at < e.left {
			return false
		}
		delete(e.of, x.key)
		return true
	})
}

// take returns the keys that have ended by now, and whether the store has to be searched for others.
func (e *ends) take(now int64) (expired []wire.Change, scan bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.soon) > 0 && e.soon[0].at <= now {
		x := heap.Pop(&e.soon).(end)
		if e.of[x.key] != x.at {
			continue // it was written again
		}
		delete(e.of, x.key)
		key := wire.Key{Slot: uint16(x.key[0])<<8 | uint16(x.key[1]), DB: x.key[2], Key: []byte(x.key[3:])}
		expired = append(expired, wire.Change{Key: key, To: uint64(x.at), Source: wire.Expiry})
	}
	if soon := endMargin.Milliseconds(); e.left <= now+soon && e.last <= now-soon {
		e.left, e.scan = version.Forever, true
	}
	if scan, e.scan = e.scan, false; scan {
		e.last = now
	}
	return expired, scan
}

// WatchExpiry has this node notice when its keys expire, or no longer.
func (sc *Scanner) WatchExpiry(on bool) { sc.ends.set(on) }

// NoteExpiry notes when keys end that were just stored here.
func (sc *Scanner) NoteExpiry(n *wire.ChangeBatch) {
	now := sc.opts.Now().UnixMilli()
	for i := range n.Changes {
		sc.ends.note(&n.Changes[i].Key, n.Changes[i].End, now)
	}
}

// Run tells of keys that expire, until ctx ends.
func (sc *Scanner) Run(ctx context.Context) {
	ticker := time.NewTicker(endTick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		expired, scan := sc.ends.take(sc.opts.Now().UnixMilli())
		if len(expired) > 0 {
			sc.tellExpired(expired)
		}
		if scan {
			if err := sc.findEnds(ctx); err != nil && ctx.Err() == nil {
				sc.log.Warn("not all keys that expire are told of", "err", err)
			}
		}
	}
}

// tellExpired tells those who follow this node of keys that have expired. Each owner does so for clients that cache them, as it
// is the owner's clock that decides what is read there. Of the event only the key's leader tells.
func (sc *Scanner) tellExpired(expired []wire.Change) {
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

// findEnds finds the keys in the store that expire.
func (sc *Scanner) findEnds(ctx context.Context) error {
	now := sc.opts.Now().UnixMilli()
	for slot := range uint16(storage.Slots) {
		if n, _ := sc.replica.Keys(slot, now, now); n.Expiring == 0 && !sc.replica.HasOthers(slot) {
			continue
		}
		for ask := (wire.ScanRequest{First: slot, Last: slot, Stripped: true, Heads: true, Live: now}); ; {
			page, err := sc.replica.Scan(ctx, ask)
			if err != nil {
				return err
			}
			for i := range page.Cells {
				if at := page.Cells[i].Cell.End(); at != version.Forever {
					sc.ends.note(&page.Cells[i].Key, at, now)
				}
			}
			if ask.After = page.Next; len(ask.After) == 0 {
				break
			}
		}
	}
	return nil
}
