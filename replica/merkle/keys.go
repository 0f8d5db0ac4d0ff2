package merkle

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/version"
)

// KeySummary counts a slot's keys in one database, including expired ones. Like the leaves, it
// depends only on the slot's cells. It may also hold the difference that a change makes; its
// fields then wrap around.
type KeySummary struct {
	Keys      uint32
	Expiring  uint32 // keys that have an expiry, past or future
	Ends      uint64 // the sum of their expiry times, in Unix ms
	Subexpiry uint32 // hashes that have fields with an expiry
}

func (s *KeySummary) add(o KeySummary) {
	s.Keys, s.Expiring, s.Ends = s.Keys+o.Keys, s.Expiring+o.Expiring, s.Ends+o.Ends
	s.Subexpiry += o.Subexpiry
}

func (s *KeySummary) sub(o KeySummary) {
	s.Keys, s.Expiring, s.Ends = s.Keys-o.Keys, s.Expiring-o.Expiring, s.Ends-o.Ends
	s.Subexpiry -= o.Subexpiry
}

// lifetime is what a KeySummary depends on of one key. The zero value stands for no key.
type lifetime struct {
	end          int64 // as [version.Cell.End]
	expiry       int64 // the key's own, or Forever; a hash ends earlier if all its fields expire
	fieldsExpire bool
}

// lifetimeOf returns the lifetime of a cell that ends at end.
func lifetimeOf(c *version.Cell, end int64) lifetime {
	if end == 0 || !c.IsCollection() || c.Kind() != version.Hash || c.FieldExpiries().Fields == 0 {
		return lifetime{end: end, expiry: end}
	}
	return lifetime{end: end, expiry: max(end, c.KeyEnd()), fieldsExpire: true}
}

func (l lifetime) expires() bool { return l.end != 0 && l.end != version.Forever }

// summary returns the summary of the one key.
func (l lifetime) summary() KeySummary {
	s := KeySummary{Keys: count(l.end != 0), Subexpiry: count(l.fieldsExpire)}
	if l.end != 0 && l.expiry != version.Forever {
		s.Expiring, s.Ends = 1, uint64(l.expiry)
	}
	return s
}

// sharedSummary is a KeySummary that one goroutine writes and any reads. A reader may see a part of
// a change.
type sharedSummary struct {
	keys, expiring, subexpiry atomic.Uint32
	ends                      atomic.Uint64
}

func (s *sharedSummary) load() KeySummary {
	return KeySummary{s.keys.Load(), s.expiring.Load(), s.ends.Load(), s.subexpiry.Load()}
}

func (s *sharedSummary) store(to KeySummary) {
	s.keys.Store(to.Keys)
	s.expiring.Store(to.Expiring)
	s.ends.Store(to.Ends)
	if s.subexpiry.Load() != to.Subexpiry { // seldom, and a load costs less than a store
		s.subexpiry.Store(to.Subexpiry)
	}
}

// mayExpire reports whether some of the keys may end without a write.
func (s *sharedSummary) mayExpire() bool { return s.expiring.Load() > 0 || s.subexpiry.Load() > 0 }

// slotKeys counts a slot's keys in one database. Only the slot's lane writes it.
//
// A key expires without a write, so it stays in the summary. A periodic recount (recount.go)
// finds how many keys have expired by then. From then on the lane corrects that number when
// such a key is deleted or rewritten.
type slotKeys struct {
	db     uint8
	stored sharedSummary

	countedAt atomic.Int64  // Unix ms of the last recount
	expired   sharedSummary // keys that had expired by then
	next      atomic.Int64  // Unix ms: no other key expires before it
	last      atomic.Int64  // Unix ms: by then all keys have expired
}

// otherKeysOf returns a slot's counts in the databases other than 0.
func (t *Tree) otherKeysOf(slot uint16) []*slotKeys {
	if others := t.otherKeys[slot].Load(); others != nil {
		return *others
	}
	return nil
}

// keysOf returns a slot's count in a database; nil if the slot has had no key there.
func (t *Tree) keysOf(slot uint16, db uint8) *slotKeys {
	if db == 0 {
		return &t.keys[slot]
	}
	for _, k := range t.otherKeysOf(slot) {
		if k.db == db {
			return k
		}
	}
	return nil
}

// ensureKeys is keysOf for the slot's lane: it adds the count if there is none.
func (t *Tree) ensureKeys(slot uint16, db uint8) *slotKeys {
	k := t.keysOf(slot, db)
	if k == nil {
		k = &slotKeys{db: db}
		k.init()
		others := append(slices.Clip(t.otherKeysOf(slot)), k)
		t.otherKeys[slot].Store(&others)
	}
	return k
}

// allKeys yields a slot's counts in all databases.
func (t *Tree) allKeys(slot uint16) iter.Seq[*slotKeys] {
	return func(yield func(*slotKeys) bool) {
		if yield(&t.keys[slot]) {
			slices.Values(t.otherKeysOf(slot))(yield)
		}
	}
}

// OtherDBs yields the databases other than 0 in which a slot may have keys, in no order.
func (t *Tree) OtherDBs(slot uint16) iter.Seq[uint8] {
	return func(yield func(uint8) bool) {
		for _, k := range t.otherKeysOf(slot) {
			if !yield(k.db) {
				return
			}
		}
	}
}

// NextExpiry returns a lower bound for the Unix ms at which the next of a slot's keys, in any database,
// ends without a write. It is version.Forever only if no key has an expiry.
func (t *Tree) NextExpiry(slot uint16) int64 {
	next := int64(version.Forever)
	for k := range t.allKeys(slot) {
		if k.stored.mayExpire() {
			next = min(next, k.next.Load(), version.Forever-1)
		}
	}
	return next
}

// NoKeys reports whether a slot certainly has no live key of a database at now, so that a scan
// can skip it. That is safe because a lane raises last before it stores a key, and the summary
// counts every stored key.
func (t *Tree) NoKeys(slot uint16, db uint8, now int64) bool {
	k := t.keysOf(slot, db)
	return k == nil || k.stored.keys.Load() == 0 || k.last.Load() <= now
}

func (k *slotKeys) summary() KeySummary { return k.stored.load() }

// reset sets the summary and discards the last recount. If some keys have an expiry, a recount
// is due.
func (k *slotKeys) reset(s KeySummary) {
	k.stored.store(s)
	next := int64(0)
	if !k.stored.mayExpire() {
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

// keysChange is a batch's change to a slot's keys in one database.
type keysChange struct {
	of      *slotKeys
	stored  KeySummary // a difference, until Writer.resolve makes it absolute
	expired KeySummary // the change to the summary of expired keys
}

// keysChangeOf returns the change of a count, and begins one if there is none.
func (n *slotChange) keysChangeOf(k *slotKeys) *keysChange {
	for i := range n.keys {
		if n.keys[i].of == k {
			return &n.keys[i]
		}
	}
	n.keys = append(n.keys, keysChange{of: k})
	return &n.keys[len(n.keys)-1]
}

// publishKeys publishes the key summaries that a lane's group has changed.
func (t *Tree) publishKeys(n *slotChange) {
	if n.reset {
		t.abortRecount(n.slot)
	}
	for i := range n.keys {
		change, k := &n.keys[i], n.keys[i].of
		if n.reset {
			k.reset(change.stored)
			continue
		}
		k.stored.store(change.stored)
		if change.expired != (KeySummary{}) {
			expired := k.expired.load()
			expired.add(change.expired)
			k.expired.store(expired)
		}
	}
}

// setRecount stores the result of a recount: the keys that had expired at the time seen, and
// when the next key and the last key expire.
func (k *slotKeys) setRecount(expired KeySummary, seen, next, last int64) {
	k.last.Store(last)
	k.expired.store(expired)
	k.countedAt.Store(seen)
	k.next.Store(next)
}

// needsRecount reports whether keys may have expired that are still counted. A clock that
// was set back makes keys that had expired live again.
func (k *slotKeys) needsRecount(now int64) bool {
	return k.stored.mayExpire() && (k.next.Load() <= now || now < k.countedAt.Load())
}

// Keys returns the number of a slot's keys in a database, without those known to have expired
// by now. Their TTLs are measured against from, which may come from another node's clock. If sure
// is false, the count may include expired keys.
func (t *Tree) Keys(slot uint16, db uint8, now, from int64) (n KeyCount, sure bool) {
	k := t.keysOf(slot, db)
	if k == nil {
		return n, true
	}
	s := k.summary()
	if now >= k.countedAt.Load() {
		x := k.expired.load() // may exceed s, as the lane may be about to change both
		x.Expiring, x.Subexpiry = min(x.Expiring, s.Expiring), min(x.Subexpiry, s.Subexpiry)
		x.Keys = min(x.Keys, s.Keys, x.Expiring+x.Subexpiry)
		s.sub(x)
	}
	n = KeyCount{Live: uint64(s.Keys), Expiring: uint64(s.Expiring), Subexpiry: uint64(s.Subexpiry)}
	if left := int64(s.Ends - n.Expiring*uint64(from)); left > 0 {
		n.TTL = uint64(left)
	}
	return n, !k.needsRecount(now)
}

// updateKey updates the summary for a key whose lifetime changes.
func (w *Writer) updateKey(n *slotChange, db uint8, before, after lifetime) {
	k := w.tree.ensureKeys(n.slot, db)
	if l := w.tree.recount.Load(); l != nil && l.of == k {
		l.replaceKey(before, after)
	}
	if before.expires() || after.expires() {
		w.tree.updateUpcoming(n.slot, k, before, after)
	}
	if after.end > k.last.Load() {
		k.last.Store(after.end)
	}
	if after.end != version.Forever && after.end > 0 && after.end < k.next.Load() {
		k.next.Store(after.end)
		w.tree.noteExpiry(after.end)
	}
	change := n.keysChangeOf(k)
	change.stored.sub(before.summary())
	change.stored.add(after.summary())
	seen := k.countedAt.Load()
	if before.end <= seen {
		change.expired.sub(before.summary())
	}
	if after.end <= seen {
		change.expired.add(after.summary())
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
	Subexpiry      uint64 // hashes that have fields with an expiry
}

// Add adds the keys of other slots.
func (n *KeyCount) Add(o KeyCount) {
	n.Live, n.Expiring, n.TTL = n.Live+o.Live, n.Expiring+o.Expiring, n.TTL+o.TTL
	n.Subexpiry += o.Subexpiry
}

// AddCell counts the key of a cell, if that is alive at the Unix time now, in ms.
func (n *KeyCount) AddCell(cell *version.Cell, now int64) {
	l := lifetimeOf(cell, cell.End())
	if l.end <= now {
		return
	}
	n.Live++
	n.Subexpiry += uint64(count(l.fieldsExpire))
	if l.expiry != version.Forever {
		n.Expiring++
		n.TTL += uint64(l.expiry - now)
	}
}
