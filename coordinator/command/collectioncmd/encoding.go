package collectioncmd

import (
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// The limits by which Redis chooses the encoding of a collection.
const (
	maxIntset      = 512 // members of a set
	maxPacked      = 128 // fields of a hash, or members of a sorted set
	maxPackedBytes = 64  // of a field's name, or of its value
)

// EncodingWindow is how many elements can affect an encoding: beyond that, the number alone decides.
const EncodingWindow = max(maxIntset, maxPacked) + 1

// SetEncoding returns the encoding that Redis would use for a set.
func SetEncoding(v version.View) string {
	if v.Len() > maxIntset {
		return "hashtable"
	}
	for name := range v.All() {
		if _, number := codec.ParseInteger(name); !number {
			return "hashtable"
		}
	}
	return "intset"
}

// HashEncoding returns the encoding that Redis would use for a hash.
func HashEncoding(v version.View) string { return listpackOr("hashtable", v) }

// SortedSetEncoding returns the encoding that Redis would use for a sorted set.
func SortedSetEncoding(v version.View) string { return listpackOr("skiplist", v) }

func listpackOr(large string, v version.View) string {
	if v.Len() > maxPacked {
		return large
	}
	for name, value := range v.All() {
		if len(name) > maxPackedBytes || len(value) > maxPackedBytes {
			return large
		}
	}
	if v.HasFieldExpiries() {
		return "listpackex"
	}
	return "listpack"
}

// isPacked reports whether Redis would use a compact encoding, which its SCAN returns in one
// step. Redis 7.0 has none for a set of strings.
func isPacked(v version.View, redis70 bool) bool {
	if v.Kind == version.Set && SetEncoding(v) == "intset" {
		return true
	}
	return !(v.Kind == version.Set && redis70) && listpackOr("", v) != ""
}
