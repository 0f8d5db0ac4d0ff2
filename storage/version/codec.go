package version

import (
	"encoding/binary"
	"slices"
)

// A cell's encoding, the same on disk and between nodes. Integers are unsigned varints (i:
// zig-zag) unless a width is given; fixed widths are little-endian, except an actor's id, which
// is big-endian so that it reads like its hex form.
//
//	┌────────┬────────┬──────────┬───────────────┬────────────────┐
//	│format 1│digest 8│meta len 4│ meta          │ values         │
//	└────────┴────────┴──────────┴───────────────┴────────────────┘
//	meta     actors n, n × (id 8, incarnation)             sorted
//	         versions n, n × version                       sorted by dot
//	         contributions n, n × (actor, count, i sum, base)  sorted by actor
//	version  actor, counter, time 8, flags 1, expiry, with the flag hasRenewed: renewed 8, with hasRule: rule
//	         pairs n, n × (actor, base, ranges n, n × (gap, length), time 8)
//	         seen n, n × (actor, count, i sum)
//	base     0, or 1 + actor, counter; where the sum began above 0: the same,
//	         its first number higher by actors + 1, and from; after a renewal: the same,
//	         its first number higher by twice as much, and expiry, renewed 8
//	values   for each version: 0 where there is none, or 1 + length, bytes
//
// "actor" is an index into actors. A range's gap is its Lo less the end before
// it (Base for the first), its length Hi - Lo. digest is XXH64 of meta.
const (
	formatCell   = 1
	offsetDigest = 1
	offsetLength = offsetDigest + 8
	offsetMeta   = offsetLength + 4
)

// omitsValues is added to the format of an outline of siblings. A value of over maxInlineBytes has only its length there.
const omitsValues = 1 << 7

// These are set only in the encoding of a version's flags.
const (
	hasRenewed Flags = 1 << 6
	hasRule    Flags = 1 << 7
)

// A collection is encoded as a cell in format 2, with the actor tables and dot sets
// of codec_clock_compact.go. Its meta continues after the contributions, and its fields follow the
// versions' values:
//
//	meta     … missing: dots, or if there is one version, 1 for its past, 3 for its clock
//	         fields n, n × (name, past: dots, or 1 for missing)        the fields that have a past
//	         sum 8, of all fields with their dots
//	values   … row set, and if that is not 0 (head.go):
//	                  for the expiry, hashes and sets: fields n, and if there are any, visible,
//	                  oldest 8, latest 8; then dead; counters; bytes
//	         actors, as at the beginning
//	         fields n, n × (name, versions n, n × (actor, counter, time 8, value))
//	         the fields that have versions. For a counter, n is higher by 2^20; before each value
//	         come 0, or 1 if it was removed, and what was seen; and then the contributions:
//	         n × (actor, last, from, i sum, time 8)
//	         If any of them has an expiry, n is higher by 2^21, and an expiry follows each time.
//	         If it has runs, renewals or rules, n is higher by 2^22. Each version's time is then preceded
//	         by twice its rule, or 1 more and its origin (actor, counter), and each contribution ends with 1
//	         if it is a run, or else 0. A tombstone that can be swept has 2 in place of 1.
//
// Format 6 is for heads whose counts do not fit format 3. Each count is preceded by its kind,
// and 0 ends them, so the format allows for kinds that this program does not know. The bounds
// of both ends follow. Format 7 is format 6 for a hash with expiring fields: their number, and
// their earliest and latest expiry, follow bytes.
//
// Format 4 is for a string or tombstone that has the long clock of a former collection. Its
// meta is that of format 1, but with the compact actor table and dot sets.
const (
	formatCollection = 2
	formatHead       = 3 // a head that counts hashes and sets
	formatLongClock  = 4
	formatDelta      = 5 // as format 2: see Collection.IsDelta
	formatCounted    = 6 // a head with fields of other kinds
	formatExpiring   = 7 // a head with fields that expire
)

func (c *Cell) format() byte {
	switch {
	case c.Collection == nil:
		for i := range c.Versions {
			if c.Versions[i].Past.LacksOldTimes() {
				return formatLongClock
			}
		}
		return formatCell
	case c.rowSet > 0 && c.fitsFormat3():
		return formatHead
	case c.rowSet > 0 && c.of(Hash).expiring != nil:
		return formatExpiring
	case c.rowSet > 0:
		return formatCounted
	case c.IsDelta:
		return formatDelta
	}
	return formatCollection
}

// format3Kinds bounds the kinds that a head of format 3 counts: the expiry, hashes and sets.
const format3Kinds = Set + 1

// fitsFormat3 reports whether format 3 can hold all counts.
func (c *Collection) fitsFormat3() bool {
	return !slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.kind >= format3Kinds && k.fields > 0 || k.expiring != nil })
}

// DigestOf returns the digest of an encoded cell without decoding it, 0 for
// bytes too short to be one.
func DigestOf(encoded []byte) uint64 {
	if len(encoded) < offsetMeta {
		return 0
	}
	return binary.LittleEndian.Uint64(encoded[offsetDigest:])
}

// IsHead reports whether an encoded cell is a head.
func IsHead(encoded []byte) bool {
	return len(encoded) > 0 && (encoded[0] == formatHead || encoded[0] == formatCounted || encoded[0] == formatExpiring)
}

// IsSiblingOutline reports whether an encoded cell is an outline of siblings.
func IsSiblingOutline(b []byte) bool {
	return len(b) >= offsetMeta && (b[0] == formatCell|omitsValues || b[0] == formatLongClock|omitsValues) &&
		int64(binary.LittleEndian.Uint32(b[offsetLength:])) <= int64(len(b)-offsetMeta)
}

// IsOutline reports whether an encoding ends right after the length of its first value, or is an outline of siblings.
func IsOutline(b []byte) bool {
	if IsSiblingOutline(b) {
		return true
	}
	if len(b) < offsetMeta || b[0] != formatCell && b[0] != formatLongClock {
		return false
	}
	values := b[min(offsetMeta+int64(binary.LittleEndian.Uint32(b[offsetLength:])), int64(len(b))):]
	prefix, n := binary.Uvarint(values)
	return prefix > 1 && n == len(values)
}
