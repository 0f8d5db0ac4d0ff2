package psync

import "slices"

// maxKnownKeys is how many keys each of persistent and recounted remembers.
const maxKnownKeys = 1 << 18

// doubts tracks the keys whose value in the target may differ from the source's.
//
// The target expires keys by its own clock while the stream lags. A write that finds its key
// missing, or about to expire, may thus do something else than it did in the source, where the key
// was alive and perhaps renewed later. The key is then in doubt, and so is every key whose value
// is made from it, until it is overwritten or copied again.
type doubts struct {
	// keys has, for each key in doubt, a position before a write to it. A run that resumes there
	// finds the key again, so the keys need not be stored.
	keys map[key]position
	// oldest is not later than any position in keys.
	oldest position
	// persistent has keys that are known to have no expiry, also while they do not exist. It keeps
	// a queue that is often empty from being in doubt each time.
	persistent map[key]bool
	// recounted has hashes in which HINCRBY may have begun anew, because a field had expired in the
	// target alone. The source deletes such a field soon, unless it renews it: then it is in doubt.
	recounted map[key]bool
	// anyRecounted means that recounted has overflowed, so that any hash may belong in it.
	anyRecounted bool
}

func newDoubts() *doubts {
	return &doubts{keys: make(map[key]position), persistent: make(map[key]bool), recounted: make(map[key]bool)}
}

// keysToLookUp returns the keys whose expiry in the target has to be read before writes are applied.
func (d *doubts) keysToLookUp(writes []write) (keys []key) {
	seen := make(map[key]bool)
	for _, w := range writes {
		for _, k := range w.keys {
			if _, inDoubt := d.keys[k]; !seen[k] && !inDoubt && !d.persistent[k] && w.depends != onNothing {
				keys = append(keys, k)
			}
			seen[k] = true
		}
	}
	return keys
}

// observe takes note of writes that begin at a position of the stream, and were applied before now
// by the target's clock. expiries has those of keysToLookUp, and is changed.
func (d *doubts) observe(writes []write, from position, expiries map[key]int64, now int64) {
	for k, expiry := range expiries {
		d.rememberExpiry(k, expiry, true)
	}
	expiryOf := func(k key) int64 {
		if d.persistent[k] {
			return noExpiry
		}
		return expiries[k]
	}
	isUnsure := func(k key) bool {
		_, inDoubt := d.keys[k]
		return inDoubt || expiryOf(k) <= now
	}
	for _, w := range writes {
		anyUnsure := slices.ContainsFunc(w.keys, isUnsure)
		firstUnsure := len(w.keys) > 0 && isUnsure(w.keys[0])
		for i, k := range w.keys {
			expiry, unsure := w.expiry, false
			switch w.depends {
			case onNothing:
				if !w.inexact {
					delete(d.keys, k)
					delete(d.recounted, k)
				}
			case onAllKeys:
				unsure = anyUnsure
			case onFirstKey:
				unsure = firstUnsure || isUnsure(k)
			case asFirstKey:
				if unsure = firstUnsure; i > 0 {
					expiry = max(expiryOf(w.keys[0]), unknownExpiry)
				}
			}
			if expiry != sameExpiry {
				expiries[k] = expiry
				d.rememberExpiry(k, expiry, w.recopied)
			}
			if w.mayBeginField {
				d.recounted[k] = true
			}
			if unsure || w.inexact || w.renewsFields() && (d.anyRecounted || d.recounted[k]) {
				d.add(k, from)
			}
		}
	}
}

// rememberExpiry adds a key to persistent only if it is wanted there: most keys of SET are not
// updated later.
func (d *doubts) rememberExpiry(k key, expiry int64, wanted bool) {
	switch {
	case expiry != noExpiry:
		delete(d.persistent, k)
	case wanted:
		d.persistent[k] = true
	}
}

// trimKnownKeys bounds the memory of persistent and recounted. It is called between batches.
func (d *doubts) trimKnownKeys() {
	if len(d.persistent) > maxKnownKeys {
		clear(d.persistent)
	}
	if len(d.recounted) > maxKnownKeys {
		clear(d.recounted)
		d.anyRecounted = true
	}
}

// addAll puts all keys of writes in doubt.
func (d *doubts) addAll(writes []write, from position) {
	for _, w := range writes {
		for _, k := range w.keys {
			d.add(k, from)
		}
	}
}

func (d *doubts) add(k key, from position) {
	if len(d.keys) == 0 {
		d.oldest = from
	}
	if _, inDoubt := d.keys[k]; !inDoubt {
		d.keys[k] = from
	}
	delete(d.persistent, k)
}

// settledUpTo returns a position, not after applied, before which no write has left a doubt.
func (d *doubts) settledUpTo(applied position) position {
	if len(d.keys) == 0 {
		return applied
	}
	return d.oldest
}

// pick returns up to limit keys to copy again.
func (d *doubts) pick(limit int) (keys []key) {
	first := true
	for k, from := range d.keys {
		if first || from.Offset < d.oldest.Offset {
			d.oldest, first = from, false
		}
		if len(keys) < limit {
			keys = append(keys, k)
		}
	}
	return keys
}
