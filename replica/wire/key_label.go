package wire

import (
	"bytes"

	"github.com/cespare/xxhash/v2"
)

// MaxLabelBytes is how much of a key a KeyLabel keeps.
const MaxLabelBytes = 1 << 10

// KeyLabel names a key in statistics. Its size is bounded however long the key is.
type KeyLabel struct {
	ID     uint64 // see KeyID
	DB     uint8
	Prefix []byte // the key, up to MaxLabelBytes
	Length int    // of the whole key
}

// KeyID returns a hash that identifies a key in statistics, and is the same on all nodes.
func KeyID(db uint8, key []byte) uint64 { return xxhash.Sum64(key) + uint64(db) }

// Set makes l the label of a key. It copies the key, into l's memory if that suffices.
func (l *KeyLabel) Set(db uint8, key []byte) {
	l.ID, l.DB, l.Length = KeyID(db, key), db, len(key)
	l.Prefix = append(l.Prefix[:0], key[:min(len(key), MaxLabelBytes)]...)
}

// Clone returns a copy that shares no memory with l.
func (l KeyLabel) Clone() KeyLabel {
	l.Prefix = bytes.Clone(l.Prefix)
	return l
}

// IsWhole reports whether Prefix is the whole key.
func (l KeyLabel) IsWhole() bool { return len(l.Prefix) == l.Length }
