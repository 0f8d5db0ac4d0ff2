package ring

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// Prefix identifies the first events of a history.
type Prefix struct {
	events int
	digest uint64
}

// Summary is what a node sends in place of its history: the digests of the whole, and of the prefixes that
// lack the last 1, 3, 7… events. Histories differ near their ends, so the receiver finds a long prefix
// that both have, and sends only what follows it.
//
//	[summaryFormat]([u events][digest 8B LE])…    the longest first
type Summary []Prefix

const (
	summaryFormat = 0xff // no history begins with it
	maxPrefixes   = 32
)

// Summary returns the summary of h.
func (h *History) Summary() (s Summary) {
	for back := 1; back <= h.Len(); back *= 2 {
		s = append(s, Prefix{events: h.Len() + 1 - back})
	}
	return h.prefixesLike(s)
}

// prefixesLike returns h's own prefixes of the same lengths. Those that h is too short for are zero.
func (h *History) prefixesLike(s Summary) Summary {
	own, hash, rest, hashed := make(Summary, len(s)), xxhash.New(), h.encodedEvents(), 0
	for i := len(s) - 1; i >= 0 && s[i].events <= h.Len(); i-- {
		size := 0
		for ; hashed < s[i].events; hashed++ {
			size += eventSize(rest[size:])
		}
		_, _ = hash.Write(rest[:size])
		own[i], rest = Prefix{hashed, hash.Sum64()}, rest[size:]
	}
	return own
}

// HasPrefix reports whether h begins with the events of p.
func (h *History) HasPrefix(p Prefix) bool { return h.prefixesLike(Summary{p})[0] == p }

// Beyond returns a fragment of h with all events that a summarized history lacks; nil if the two are equal.
func (h *History) Beyond(s Summary) *History {
	for i, own := range h.prefixesLike(s) {
		if own == s[i] {
			rest, _ := buildHistory(slices.Clip(h.events[own.events:]), nil) // a part of a valid history is valid
			return rest
		}
	}
	return h
}

// Encode returns the summary's encoding.
func (s Summary) Encode() []byte {
	b := []byte{summaryFormat}
	for _, p := range s {
		b = binary.LittleEndian.AppendUint64(binary.AppendUvarint(b, uint64(p.events)), p.digest)
	}
	return b
}

// DecodeSummary reads the summary of a history that is not empty. It returns nil for anything else, such as
// a history or its digest.
func DecodeSummary(b []byte) (s Summary) {
	d := codec.Read(b)
	d.Check(d.Byte() == summaryFormat)
	for most := MaxEvents; len(d.Rest) > 0 && !d.Bad; {
		p := Prefix{d.UpTo(most), d.Uint64()}
		d.Check(p.events > 0 && len(s) < maxPrefixes)
		s, most = append(s, p), p.events
	}
	if d.Bad {
		return nil
	}
	return s
}
