package tracking

import (
	"slices"
	"strings"
	"sync"
)

// Table is the keys that clients may have cached, and the prefixes that clients have named. The zero Table is empty, and its
// methods may be called from any goroutine.
type table struct {
	mu       sync.RWMutex
	keys     map[string][]reader // the slices are never empty
	items    int                 // how long they are together
	prefixes map[string][]int64
}

// Reader is a client that may have cached a key.
type reader struct {
	Client int64
	Since  uint64 // the client's batch of commands that has read the key first
}

// Dropped is a key that the table has given up, and the clients that may have it.
type evictedKey struct {
	Key     string
	Readers []reader
}

// Add notes that a client may cache a key, unless that is known. Then it gives up other keys until there are most; 0: no limit.
func (t *table) Add(key []byte, r reader, most int) []evictedKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys = map[string][]reader{}
	}
	all := t.keys[string(key)]
	if !slices.ContainsFunc(all, func(known reader) bool { return known.Client == r.Client }) {
		t.keys[string(key)] = append(all, r)
		t.items++
	}
	return t.evict(most, func(other string) bool { return other == string(key) })
}

// Trim gives up keys until there are most; 0: no limit.
func (t *table) Trim(most int) []evictedKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.evict(most, func(string) bool { return false })
}

func (t *table) evict(most int, spare func(key string) bool) (dropped []evictedKey) {
	for key, readers := range t.keys { // in no order, so any key may have to go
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

// TakeReaders returns the clients that may have a key, which has changed, and forgets that they do.
func (t *table) TakeReaders(key []byte) []reader {
	t.mu.RLock()
	readers := t.keys[string(key)]
	t.mu.RUnlock()
	if readers == nil { // as nearly always
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	readers = t.keys[string(key)]
	t.deleteKey(string(key))
	return readers
}

func (t *table) deleteKey(key string) {
	t.items -= len(t.keys[key])
	delete(t.keys, key)
}

// Clear forgets all keys, but no prefix.
func (t *table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys, t.items = nil, 0
}

// AddPrefix has a client hear of all keys with a prefix.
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

// RemovePrefix ends what Listen has begun.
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

// Heard is a prefix, and the clients that hear of its keys.
type prefixClients struct {
	Prefix  string
	Clients []int64
}

// Prefixes returns the prefixes that some keys have, in order.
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

// Sizes returns how many keys there are, how many clients these have together, and how many prefixes there are.
func (t *table) Sizes() (keys, items, prefixes int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.keys), t.items, len(t.prefixes)
}
