package tracking

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// table is the tracking table: the keys that clients may have cached, and the prefixes of
// clients in broadcast mode. The zero value is empty, and its methods may be called from any
// goroutine.
type table struct {
	mu       sync.RWMutex
	keys     map[string][]reader // the slices are never empty
	items    int                 // the sum of their lengths
	prefixes map[string][]int64
	inSlot   map[uint16]int // how many keys
	slots    rowkey.SlotSet // that have keys
}

// reader is a client that may have cached a key.
type reader struct {
	Client int64
	Since  uint64 // the client's batch of commands that has read the key first
}

// evictedKey is a key that was evicted from the table, with the clients that may have cached
// it.
type evictedKey struct {
	Key     string
	Readers []reader
}

// Add records that a client may cache a key. Then it evicts other keys down to the limit most;
// 0: no limit.
func (t *table) Add(key []byte, r reader, most int) []evictedKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys, t.inSlot = map[string][]reader{}, map[uint16]int{}
	}
	all := t.keys[string(key)]
	if all == nil {
		slot := ring.Slot(key)
		t.inSlot[slot]++
		t.slots.Add(slot)
	}
	if !slices.ContainsFunc(all, func(known reader) bool { return known.Client == r.Client }) {
		t.keys[string(key)] = append(all, r)
		t.items++
	}
	return t.evict(most, func(other string) bool { return other == string(key) })
}

// Trim evicts keys down to the limit most; 0: no limit.
func (t *table) Trim(most int) []evictedKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.evict(most, func(string) bool { return false })
}

func (t *table) evict(most int, spare func(key string) bool) (dropped []evictedKey) {
	for key, readers := range t.keys { // map order: random eviction
		if most <= 0 || len(t.keys) <= most {
			break
		}
		if !spare(key) {
			dropped = append(dropped, evictedKey{key, readers})
			t.deleteKey(key)
		}
	}
	return dropped
}

// TakeReaders removes a changed key from the table, and returns the clients that may have
// cached it.
func (t *table) TakeReaders(key []byte) []reader {
	t.mu.RLock()
	readers := t.keys[string(key)]
	t.mu.RUnlock()
	if readers == nil { // as nearly always
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if readers = t.keys[string(key)]; readers != nil {
		t.deleteKey(string(key))
	}
	return readers
}

// TakeReader is TakeReaders for one client. The key stays in the table for the others.
func (t *table) TakeReader(key string, client int64) []reader {
	t.mu.Lock()
	defer t.mu.Unlock()
	readers := t.keys[key]
	at := slices.IndexFunc(readers, func(r reader) bool { return r.Client == client })
	if at < 0 {
		return nil
	}
	taken := []reader{readers[at]}
	if len(readers) == 1 {
		t.deleteKey(key)
	} else {
		t.keys[key], t.items = slices.Delete(readers, at, at+1), t.items-1
	}
	return taken
}

func (t *table) deleteKey(key string) {
	t.items -= len(t.keys[key])
	delete(t.keys, key)
	slot := ring.Slot([]byte(key))
	if t.inSlot[slot]--; t.inSlot[slot] == 0 {
		t.slots.Remove(slot)
	}
}

// Filter returns the filter for the slots of the keys, and for the prefixes.
func (t *table) Filter() *wire.ChangeFilter {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return &wire.ChangeFilter{Slots: t.slots, Keys: wire.Prefixes{}.With(slices.Sorted(maps.Keys(t.prefixes))...)}
}

// KeysByClient returns the keys that each client may have cached, in no order.
func (t *table) KeysByClient() map[int64][]string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	cached := map[int64][]string{}
	for key, readers := range t.keys {
		for _, r := range readers {
			cached[r.Client] = append(cached[r.Client], key)
		}
	}
	return cached
}

// Clear removes all keys, but no prefix.
func (t *table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys, t.items, t.inSlot, t.slots = nil, 0, nil, rowkey.SlotSet{}
}

// AddPrefix subscribes a client to all keys with a prefix.
func (t *table) AddPrefix(prefix string, client int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.prefixes == nil {
		t.prefixes = map[string][]int64{}
	}
	if all := t.prefixes[prefix]; !slices.Contains(all, client) {
		t.prefixes[prefix] = append(all[:len(all):len(all)], client)
	}
}

// RemovePrefix undoes AddPrefix.
func (t *table) RemovePrefix(prefix string, client int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(t.prefixes[prefix]), func(c int64) bool { return c == client })
	if len(all) == 0 {
		delete(t.prefixes, prefix)
		return
	}
	t.prefixes[prefix] = all
}

// prefixClients is a prefix with its clients.
type prefixClients struct {
	Prefix  string
	Clients []int64
}

// Prefixes returns the prefixes that has accepts, sorted.
func (t *table) Prefixes(has func(prefix string) bool) (all []prefixClients) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for prefix, clients := range t.prefixes {
		if has(prefix) {
			all = append(all, prefixClients{prefix, clients})
		}
	}
	slices.SortFunc(all, func(a, b prefixClients) int { return strings.Compare(a.Prefix, b.Prefix) })
	return all
}

// Sizes returns the number of keys, of pairs of a key and a client, and of prefixes.
func (t *table) Sizes() (keys, items, prefixes int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.keys), t.items, len(t.prefixes)
}
