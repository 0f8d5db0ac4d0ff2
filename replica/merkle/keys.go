package merkle

import (
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/version"
)

// KeySummary counts a slot's keys in database 0, including expired ones. Like the leaves, it
// depends only on the slot's cells. It may also hold the difference that a change makes; its
// fields then wrap around.
type KeySummary struct {
	Keys     uint32
	Expiring uint32 // keys that have an expiry, past or future
	Ends     uint64 // the sum of their expiry times, in Unix ms
}

func (s *KeySummary) add(o KeySummary) {
	s.Keys, s.Expiring, s.Ends = s.Keys+o.Keys, s.Expiring+o.Expiring, s.Ends+o.Ends
}

func (s *KeySummary) sub(o KeySummary) {
	s.Keys, s.Expiring, s.Ends = s.Keys-o.Keys, s.Expiring-o.Expiring, s.Ends-o.Ends
}

// summaryOfKey returns the summary of one key that ends at end.
func summaryOfKey(end int64) KeySummary {
	switch end {
	case 0:
		return KeySummary{}
	case version.Forever:
		return KeySummary{Keys: 1}
	}
	return KeySummary{1, 1, uint64(end)}
}

// slotKeys counts a slot's keys. Only the slot's lane writes it.
//
// A key expires without a write, so it stays in the summary. A periodic recount (recount.go)
// finds how many keys have expired by then. From then on the lane corrects that number when
// such a key is deleted or rewritten.
type slotKeys struct {
	keys, expiring atomic.Uint32
	ends           atomic.Uint64

	countedAt   atomic.Int64  // Unix ms of the last recount
	expired     atomic.Uint32 // keys that had expired by then
	expiredEnds atomic.Uint64
	next        atomic.Int64 // Unix ms: no other key expires before it
	last        atomic.Int64 // Unix ms: by then all keys have expired
}

// NoKeys reports whether a slot certainly has no live key at now, so that a scan can skip it.
// That is safe because a lane raises last before it stores a key, and keys counts every stored
// key.
func (t *Tree) NoKeys(slot uint16, now int64) bool {
	k := &t.keys[slot]
	return k.keys.Load() == 0 || k.last.Load() <= now
}

func (k *slotKeys) summary() KeySummary {
	return KeySummary{k.keys.Load(), k.expiring.Load(), k.ends.Load()}
}

func (k *slotKeys) set(s KeySummary) {
	k.keys.Store(s.Keys)
	k.expiring.Store(s.Expiring)
	k.ends.Store(s.Ends)
}

// reset sets the summary and discards the last recount. If some keys have an expiry, a recount
// is due.
func (k *slotKeys) reset(s KeySummary) {
	k.set(s)
	next := int64(0)
	if s.Expiring == 0 {
		next = version.Forever
	}
	k.setRecount(KeySummary{}, 0, next, version.Forever)
}

// init is reset for a slot without keys whose counts are still 0. Every start runs it for all
// slots.
func (k *slotKeys) init() {
	k.next.Store(version.Forever)
	k.last.Store(version.Forever)
}

// publishKeys publishes the key summary that a lane's group has changed.
func (t *Tree) publishKeys(n *slotChange) {
	k := &t.keys[n.slot]
	if n.reset {
		t.abortRecount(n.slot)
		k.reset(n.Keys)
		return
	}
	k.set(n.Keys)
	if n.expired != (KeySummary{}) {
		k.expired.Add(n.expired.Keys)
		k.expiredEnds.Add(n.expired.Ends)
	}
}

// setRecount stores the result of a recount: the keys that had expired at the time seen, and
// when the next key and the last key expire.
func (k *slotKeys) setRecount(expired KeySummary, seen, next, last int64) {
	k.last.Store(last)
	k.expired.Store(expired.Keys)
	k.expiredEnds.Store(expired.Ends)
	k.countedAt.Store(seen)
	k.next.Store(next)
}

// needsRecount reports whether keys may have expired that are still counted. A clock that
// was set back makes keys that had expired live again.
func (k *slotKeys) needsRecount(now int64) bool {
	return k.expiring.Load() > 0 && (k.next.Load() <= now || now < k.countedAt.Load())
}

// Keys returns the number of a slot's keys, without those known to have expired by now. Their
// TTLs are measured against from, which may come from another node's clock. If sure is false,
// the count may include expired keys.
func (t *Tree) Keys(slot uint16, now, from int64) (n KeyCount, sure bool) {
	k := &t.keys[slot]
	s := k.summary()
	if now >= k.countedAt.Load() {
		expired := min(k.expired.Load(), s.Expiring) // the lane may be about to change both
		s.sub(KeySummary{expired, expired, k.expiredEnds.Load()})
	}
	n = KeyCount{Live: uint64(s.Keys), Expiring: uint64(s.Expiring)}
	if left := int64(s.Ends - n.Expiring*uint64(from)); left > 0 {
		n.TTL = uint64(left)
	}
	return n, !k.needsRecount(now)
}

// updateKey updates the summary for a key whose end changes.
func (w *Writer) updateKey(n *slotChange, before, after int64) {
	k := &w.tree.keys[n.slot]
	if l := w.tree.recount.Load(); l != nil && l.slot == n.slot {
		l.replaceKey(before, after)
	}
	if after > k.last.Load() {
		k.last.Store(after)
	}
	if after != version.Forever && after > 0 && after < k.next.Load() {
		k.next.Store(after)
		w.tree.noteExpiry(after)
	}
	n.counted = true
	n.Keys.sub(summaryOfKey(before))
	n.Keys.add(summaryOfKey(after))
	seen := k.countedAt.Load()
	if before <= seen {
		n.expired.sub(summaryOfKey(before))
	}
	if after <= seen {
		n.expired.add(summaryOfKey(after))
	}
}

// noteExpiry lowers t.nextExpiry to at.
func (t *Tree) noteExpiry(at int64) {
	for old := t.nextExpiry.Load(); at < old && !t.nextExpiry.CompareAndSwap(old, at); old = t.nextExpiry.Load() {
	}
}

// KeyCount counts live keys.
type KeyCount struct {
	Live, Expiring uint64
	TTL            uint64 // the sum of the expiring keys' remaining times to live, in ms
}

// Add adds the keys of other slots.
func (n *KeyCount) Add(o KeyCount) {
	n.Live, n.Expiring, n.TTL = n.Live+o.Live, n.Expiring+o.Expiring, n.TTL+o.TTL
}

// AddCell counts the key of a cell, if that is alive at the Unix time now, in ms.
func (n *KeyCount) AddCell(cell *version.Cell, now int64) {
	end := cell.End()
	if end <= now {
		return
	}
	n.Live++
	if end != version.Forever {
		n.Expiring++
		n.TTL += uint64(end - now)
	}
}
