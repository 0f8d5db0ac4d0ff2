package strict

import "sync/atomic"

// Keys holds the prefixes that are in force on one node. Its methods may be called from any goroutine.
// The zero value has no prefixes, and neither has nil, which cannot be Set.
type Keys struct {
	prefixes atomic.Pointer[Prefixes] // nil: there are none
}

// Set puts prefixes in force.
func (k *Keys) Set(p Prefixes) {
	if p.IsEmpty() {
		k.prefixes.Store(nil)
	} else {
		k.prefixes.Store(&p)
	}
}

// Prefixes returns the prefixes in force.
func (k *Keys) Prefixes() Prefixes {
	if k != nil {
		if p := k.prefixes.Load(); p != nil {
			return *p
		}
	}
	return Prefixes{}
}

// Has reports whether a key is strict.
func (k *Keys) Has(key []byte) bool { return k.Prefixes().Match(key) }

// Any reports whether any key can be strict.
func (k *Keys) Any() bool { return !k.Prefixes().IsEmpty() }
