package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// Key names one cell.
type Key struct {
	Slot uint16 // of Key on the ring, in every database; it decides the lane
	DB   uint8  // the database
	Key  []byte
}

// CompareKeys orders keys as their rows are ordered: database 0 comes last in its slot.
func CompareKeys(k, l Key) int {
	return cmp.Or(cmp.Compare(k.Slot, l.Slot), cmp.Compare(k.DB-1, l.DB-1), bytes.Compare(k.Key, l.Key))
}

// KeyedCell is a cell with its key.
type KeyedCell struct {
	Key    Key
	Cell   *version.Cell
	Base   *Base   // of a new write; nil: not known
	Ballot *Ballot // of a strict write; else nil
}

// DBs selects all databases, or one.
type DBs uint16

// AllDBs is all databases.
const AllDBs DBs = 0

// OnlyDB is one database.
func OnlyDB(db uint8) DBs { return DBs(db) + 1 }

// Has reports whether a database is one of them.
func (d DBs) Has(db uint8) bool { return d == AllDBs || d == OnlyDB(db) }

// All messages are made of the same few parts (package codec). Integers are unsigned
// varints, except slots (2 bytes) and digests (8 bytes), which are little-endian.
//
//	bytes  length, bytes
//	key    slot 2, bytes key, bytes database: none for 0, else its number
//	cell   bytes: its encoding (package version)
//	row    bytes: a place in the store (package storage)

func appendKey(dst []byte, k *Key) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, k.Slot)
	if dst = codec.AppendBytes(dst, k.Key); k.DB == 0 {
		return append(dst, 0)
	}
	return append(dst, 1, k.DB)
}

// appendList appends n and n items.
func appendList[T any](dst []byte, items []T, one func(dst []byte, item *T) []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for i := range items {
		dst = one(dst, &items[i])
	}
	return dst
}

func appendHash(dst []byte, hash *uint64) []byte { return binary.LittleEndian.AppendUint64(dst, *hash) }

// minKeyBytes is the least that a key takes on the wire.
const minKeyBytes = 4

// flagIf returns flag if is is true, else 0.
func flagIf(is bool, flag byte) byte {
	if is {
		return flag
	}
	return 0
}

// reader decodes a message.
type reader struct {
	codec.Reader
	err    error  // why a cell cannot be decoded
	shared []byte // its capacity is for the next copies of cells: see own
}

// list reads n and n items, of which each takes at least so many bytes.
func list[T any](r *reader, minBytes int, one func() T) []T {
	n := r.Count(minBytes)
	items := slices.Grow([]T(nil), n)
	for len(items) < n && !r.Bad {
		items = append(items, one())
	}
	return items
}

func (r *reader) slot() uint16 {
	slot := r.Uint16()
	r.Check(slot < storage.Slots)
	return slot
}

func (r *reader) key() Key {
	k := Key{Slot: r.slot(), Key: r.Bytes()}
	if db := r.Bytes(); len(db) > 0 {
		k.DB = db[0]
		r.Check(len(db) == 1 && k.DB > 0)
	}
	return k
}

// cell decodes a cell, which aliases b. It refuses a head: merging one would remove the fields
// that it does not carry.
func (r *reader) cell(b []byte) (c *version.Cell) {
	if r.Check(len(b) > 0); !r.Bad {
		c, r.err = version.DecodeCell(b)
		r.Check(r.err == nil && !c.IsHead())
	}
	return c
}

// end returns ErrMalformed unless everything was read, and nothing more. what says what the
// message is.
func (r *reader) end(what string) error {
	switch {
	case r.err != nil:
		return fmt.Errorf("%s: %w: %w", what, ErrMalformed, r.err)
	case !r.Done():
		return fmt.Errorf("%s: %w", what, ErrMalformed)
	}
	return nil
}
