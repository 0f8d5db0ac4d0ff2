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

// EncodingWindow is how many elements [Encoding] needs: beyond that, the number alone decides.
const EncodingWindow = max(maxIntset, maxPacked) + 1

// Encoding returns the encoding that Redis would use for a collection.
func Encoding(v version.View) string {
	switch v.Kind {
	case version.List:
		return "quicklist"
	case version.Stream:
		return "stream"
	case version.Set:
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
	large := "hashtable"
	if v.Kind == version.SortedSet {
		large = "skiplist"
	}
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
// step.
func isPacked(v version.View) bool {
	encoding := Encoding(v)
	return encoding == "listpack" || encoding == "listpackex" || encoding == "intset"
}
