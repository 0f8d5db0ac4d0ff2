package keyspace

import (
	"iter"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file estimates how many slots a page needs, from the key counts in this node's Merkle tree. A wrong estimate costs
// time, but no key.

// minSampledSlots is over how many of its own slots, at least, a node averages to judge those of other nodes.
const minSampledSlots = 16

// forecast yields spans, from the slot first on and up to the slot last, until these probably have the wanted number of a
// request's keys. It ends a span of this node's as soon as that has enough, so that fewer writes in flight make its hashes differ.
func (sc *Scanner) forecast(r *ring.Ring, q *wire.KeysRequest, first, last uint16, wanted int) iter.Seq[ring.Range] {
	return func(yield func(ring.Range) bool) {
		left, density := float64(wanted), -1.0
		for lo := first; lo <= last && left > 0; {
			s := ring.Range{Lo: lo}
			switch {
			case sc.owns(r, lo):
				var keys int
				s.Hi, keys = sc.ownExtent(r, q, lo, last, left)
				left -= float64(keys)
			case lo == first && len(q.After) > 0: // a page has ended within this slot, so it is large
				s.Hi, left = spanEnd(r, lo, last), 0
			default:
				if density < 0 {
					density = sc.sampleDensity(r, q, lo, wanted)
				}
				s.Hi = spanEnd(r, lo, last)
				left -= density * float64(s.Len())
			}
			if lo = s.Hi + 1; !yield(s) {
				return
			}
		}
	}
}

func (sc *Scanner) owns(r *ring.Ring, slot uint16) bool {
	return slices.Contains(r.Lookup(slot).Owners, sc.router.Self())
}

// ownKeys returns about how many live keys this node has in a slot.
func (sc *Scanner) ownKeys(q *wire.KeysRequest, slot uint16) int {
	if sc.replica.NoKeys(slot, q.DB, q.Now) {
		return 0
	}
	n, _ := sc.replica.Keys(slot, q.DB, q.Now, q.Now)
	return int(n.Live)
}

// ownExtent is spanEnd for a span of this node's, but stops before the first key beyond the wanted ones. It includes the
// empty slots up to there, so that the page with the last key is the last page.
func (sc *Scanner) ownExtent(r *ring.Ring, q *wire.KeysRequest, first, last uint16, wanted float64) (end uint16, keys int) {
	set := r.Lookup(first).Set
	for end, keys = first, sc.ownKeys(q, first); end < last && r.Lookup(end+1).Set == set; end++ {
		n := sc.ownKeys(q, end+1)
		if n > 0 && float64(keys) >= wanted {
			break
		}
		keys += n
	}
	return end, keys
}

// sampleDensity returns the mean number of keys in this node's slots that follow a slot. A slot counts for at most the
// wanted keys, because one hash tag says little about other slots.
func (sc *Scanner) sampleDensity(r *ring.Ring, q *wire.KeysRequest, from uint16, wanted int) float64 {
	keys, slots, isOwner := 0, 0, false
	var owners *ring.Preference
	for i := uint16(0); i < ring.Slots && (keys < wanted || slots < minSampledSlots); i++ {
		slot := (from + i) % ring.Slots
		if p := r.Lookup(slot); p != owners {
			owners, isOwner = p, sc.owns(r, slot)
		}
		if isOwner {
			keys, slots = keys+min(sc.ownKeys(q, slot), wanted), slots+1
		}
	}
	if slots == 0 {
		return 1
	}
	return float64(keys) / float64(slots)
}
