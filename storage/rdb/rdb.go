package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// RDB versions. Every version is accepted, because a type code never changes its encoding.
// Redis and Valkey agree on the type codes up to 21, and disagree on the later ones.
const (
	written = 6  // every Redis from 2.6 on reads this version, and the oldest read no other
	streams = 10 // Redis 7.0, which is the first to know what we write of a stream
	redis74 = 12 // Redis 7.4, which is the first to know field expiries
	redis86 = 13 // Redis 8.6
	redis88 = 14 // Redis 8.8; Valkey refuses the versions from 12 to 79
	valkey  = 80 // the first version specific to Valkey

	valkey92 = 81 // Valkey 9.2, which is the first to know path hashes
	keydb    = 9  // KeyDB, which shares it with Redis 5 and 6
)

const footerSize = 2 + 8

// Kind is what a value is.
type Kind byte

// The kinds of values.
const (
	String Kind = iota
	Set
	Hash
	List
	SortedSet
	Stream
)

// Type returns the type code with which values of the kind are written.
func (k Kind) Type() byte {
	return [...]byte{
		String: typeString, Set: typeSet, Hash: typeHash, List: typeList, SortedSet: typeSorted, Stream: typeStream2,
	}[k]
}

// Value is what a payload holds. Only the fields of its Kind are set.
type Value struct {
	Kind     Kind
	String   []byte
	Members  [][]byte  // of a Set or SortedSet: all different, and at least one
	Pairs    [][]byte  // of a Hash: field, value, field, value; no field twice, and at least one
	Expiries []int64   // of a Hash: for each field Unix ms, or 0 for never; may be nil if all are 0
	Elements [][]byte  // of a List: at least one
	Scores   []float64 // of a SortedSet's Members; none is NaN
	Stream   *StreamData

	// Siblings has all values of a String, or is nil. The newest is String, whose expiry is the key's.
	Siblings version.Carried
	// FieldSiblings has all values of the fields of a Hash, and all scores of the members of a SortedSet, that have
	// several. The pieces of a value may share it, so it may have other names too.
	FieldSiblings map[string]version.Carried
}

// overhead is charged for each string of a collection, beyond its bytes. Without it, a few
// compressed bytes could stand for any number of empty strings.
const overhead = 8

// Size returns the size that Parse compares with its limit, plus that of any siblings, and the length of the longest
// string.
func (v *Value) Size() (size, longest int) {
	if v.Kind == String {
		size, longest = v.Siblings.Older().Size()
		return size + len(v.String), max(longest, len(v.String))
	}
	for _, siblings := range v.ElementsWithSiblings() {
		n, most := siblings.Size()
		size, longest = size+n+overhead*len(siblings), max(longest, most)
	}
	count := func(all ...[]byte) {
		for _, s := range all {
			size, longest = size+len(s)+overhead, max(longest, len(s))
		}
	}
	count(v.Members...)
	count(v.Pairs...)
	count(v.Elements...)
	if size += scoreSize * len(v.Scores); v.Stream == nil {
		return size, longest
	}
	for _, e := range v.Stream.Entries {
		size += idSize
		count(e.Pairs...)
	}
	for _, g := range v.Stream.Groups {
		count(g.Name)
		for _, c := range g.Consumers {
			count(c.Name)
		}
	}
	return size + v.Stream.Idempotence.size(), longest
}

// HoldsString reports whether a payload is that of a string.
func HoldsString(payload []byte) bool { return bytes.HasPrefix(plainType(payload), []byte{typeString}) }

// HoldsStream reports whether a payload is that of a stream.
func HoldsStream(payload []byte) bool {
	return len(payload) > 0 && slices.Contains([]byte{typeStream, typeStream2, typeStream3, typeStream4, typeStream5}, payload[0])
}

// Len returns the number of a collection's elements, fields or entries.
func (v *Value) Len() int {
	if v.Stream != nil {
		return len(v.Stream.Entries)
	}
	return len(v.Members) + len(v.Pairs)/2 + len(v.Elements)
}

// Slice returns the elements of a collection from index i up to j.
func (v Value) Slice(i, j int) Value {
	switch v.Kind {
	case Hash:
		if v.Pairs = v.Pairs[2*i : 2*j]; v.Expiries != nil {
			v.Expiries = v.Expiries[i:j]
		}
	case List:
		v.Elements = v.Elements[i:j]
	case Set:
		v.Members = v.Members[i:j]
	case SortedSet:
		v.Members, v.Scores = v.Members[i:j], v.Scores[i:j]
	case Stream:
		entries := v.Stream.Entries[i:j]
		v.Stream = &StreamData{Entries: entries, Last: entries[j-i-1].ID, Added: uint64(j - i)}
	default:
		panic("rdb: the kind has no elements to slice")
	}
	return v
}

// Append appends the payload of a value, in the oldest form that can express it. Redis
// refuses an empty collection.
func Append(dst []byte, v Value) []byte {
	if v.Siblings != nil || v.HasSiblings() {
		return appendWithSiblings(dst, &v)
	}
	from := len(dst)
	if v.Kind == Stream {
		dst, rdbVersion := appendStream(dst, v.Stream)
		return appendFooter(dst, from, rdbVersion)
	}
	if v.HasFieldExpiries() {
		return appendFooter(appendExpiringHash(dst, &v), from, redis74)
	}
	dst = append(dst, v.Kind.Type())
	if v.Kind != String {
		dst = appendLength(dst, v.Len())
	}
	return appendFooter(appendElements(dst, &v), from, written)
}

// appendElements appends a string, or what follows the count of a collection other than a stream.
func appendElements(dst []byte, v *Value) []byte {
	switch v.Kind {
	case String:
		return AppendString(dst, v.String)
	case Set:
		return appendStrings(dst, v.Members)
	case Hash:
		return appendStrings(dst, v.Pairs)
	case List:
		return appendStrings(dst, v.Elements)
	case SortedSet:
		for i, member := range v.Members {
			dst = appendScore(AppendString(dst, member), v.Scores[i])
		}
		return dst
	}
	panic("rdb: the kind has no encoding of its elements")
}

// Parse decodes a payload, unless its [Value.Size] exceeds limit. The value may share the
// payload's memory. Errors: ErrChecksum, ErrFormat, Unsupported, *SizeError.
func Parse(payload []byte, limit int) (Value, error) {
	if !checkFooter(payload) {
		return Value{}, ErrChecksum
	}
	r := reader{
		Reader:    codec.Read(payload[:len(payload)-footerSize]),
		version:   binary.LittleEndian.Uint16(payload[len(payload)-footerSize:]),
		remaining: uint64(limit),
	}
	v, err := r.valueWithSiblings()
	if r.excess > 0 && err == nil && r.refusal == nil {
		return Value{}, &SizeError{Size: uint64(limit) + r.excess, AtLeast: v.Kind != String}
	}
	return r.result(v, err)
}

// result returns a value that was read, or the reason why it is invalid.
func (r *reader) result(v Value, err error) (Value, error) {
	switch {
	case err != nil || r.refusal != nil:
		return Value{}, cmp.Or(err, r.refusal)
	case r.Bad:
		return Value{}, ErrFormat
	}
	return v, nil
}

// reader decodes a payload.
type reader struct {
	codec.Reader
	version   uint16
	remaining uint64 // what is left of the size limit
	excess    uint64 // set with Bad: by how much a string exceeded the limit
	refusal   error  // set with Bad: the content that cannot be restored
	seen      streamPosition
}

// refuse stops decoding a payload that is well-formed so far.
func (r *reader) refuse(why error) {
	if !r.Bad {
		r.refusal = why
		r.Check(false)
	}
}

// fits reports whether n bytes can be read within the limit most.
func (r *reader) fits(n, most uint64) bool {
	if n > most && !r.Bad {
		r.excess = n - most
		r.Check(false)
	}
	return !r.Bad
}
