package command

import (
	"bytes"
	"iter"
	"math"
	"math/rand/v2"

	"github.com/dynaring/dynaring/storage/version"
)

// This file answers SRANDMEMBER, HRANDFIELD and ZRANDMEMBER where the count is too large for the
// reply to be built in memory.

// draws yields elements that are chosen with a source of random numbers: the same ones for the same source.
type draws func(*rand.Rand) iter.Seq2[[]byte, []byte]

// drawn returns the reply of the first n draws. Its parts are the same each time.
func (c *Call) drawn(n int64, draw draws) sequence {
	seed := rand.Uint64()
	s := ArraySeq(int(n), func(yield func(Reply) bool) {
		left := n
		for name, value := range draw(rand.New(rand.NewPCG(seed, 0))) {
			if left--; left < 0 || !yield(Bulk(name)) || c.flags == withValues && !yield(c.valueReply(value)) {
				return
			}
		}
	})
	if c.flags == withValues {
		s = PairsSeq(2*s.n, s.parts)
	}
	return s
}

// drawnWithRepeats is drawn for a negative count. A dry run finds whether the reply would pass the
// limit, unless elements of the average size stay far below it.
func (c *Call) drawnWithRepeats(average int, draw draws) (sequence, error) {
	if c.by < -maxParts {
		return sequence{}, errLongReply
	}
	s := c.drawn(-c.by, draw)
	if s.n*(partBytes+average) <= MaxBulk/2 {
		return s, nil
	}
	size := 0
	for part := range s.parts {
		if size += partBytes + len(part.b); size > MaxBulk {
			return sequence{}, errLongReply
		}
	}
	return s, nil
}

// valueReply answers what WITHVALUES or WITHSCORES adds to an element.
func (c *Call) valueReply(value []byte) Reply {
	if c.Kind == version.SortedSet {
		return scoreIn(value, true)
	}
	return Bulk(value)
}

// withRepeats answers a negative count: each element is drawn from all that are loaded.
func withRepeats(tx *Tx, c *Call, v version.View) Reply {
	loaded := v.Given().Dense()
	if loaded.Len() == 0 {
		return Array()
	}
	average := tx.cell.Size() / v.Len()
	draw := func(random *rand.Rand) iter.Seq2[[]byte, []byte] {
		return func(yield func(name, value []byte) bool) {
			for yield(loaded.At(random.IntN(loaded.Len()))) {
			}
		}
	}
	if c.MayChunk && -c.by > maxUnchunked/partBytes {
		c.ReplyLazily(func(c *Call) (sequence, error) { return c.drawnWithRepeats(average, draw) })
		return Reply{}
	}
	s, err := c.drawnWithRepeats(average, draw)
	if err != nil {
		return tx.Fail(err)
	}
	return s.Collect()
}

// randomChunks chooses from neighbours that begin at a random place, as [Call.around] does.
func randomChunks(f frozen, c *Call) (sequence, error) {
	size := int64(f.Len())
	if c.by < 0 {
		rate := min(max(float64(-c.by)/float64(size), 1.0/narrowWindow), 1)
		return c.drawnWithRepeats(f.rows.Head().Size()/f.Len(), f.poissonSample(rate))
	}
	n := min(c.by, size)
	return c.drawn(n, f.selectionSample(n, min(size, n*narrowWindow))), nil
}

// selectionSample draws n different elements of a window, in one pass (Knuth's algorithm S).
func (f frozen) selectionSample(n, window int64) draws {
	return func(random *rand.Rand) iter.Seq2[[]byte, []byte] {
		return func(yield func(name, value []byte) bool) {
			wanted, left := n, window
			for name, value := range f.allFrom(random.Uint64()) {
				if random.Int64N(left) < wanted {
					if wanted--; !yield(name, value) || wanted == 0 {
						return
					}
				}
				left--
			}
		}
	}
}

// poissonSample draws with replacement, for ever. It goes round the collection, takes each element
// as often as a Poisson process of a rate says, and shuffles as many as fit into memory.
func (f frozen) poissonSample(rate float64) draws {
	return func(random *rand.Rand) iter.Seq2[[]byte, []byte] {
		return func(yield func(name, value []byte) bool) {
			var taken [][2][]byte
			size, none, start := 0, math.Exp(-rate), random.Uint64()
			for met := true; met && f.rows.Err() == nil; {
				met = false
				for name, value := range f.allFrom(start) {
					met = true
					for p := random.Float64(); p > none; p *= random.Float64() {
						taken = append(taken, [2][]byte{bytes.Clone(name), bytes.Clone(value)})
						size += partBytes + len(name) + len(value)
					}
					if size < maxUnchunked {
						continue
					}
					random.Shuffle(len(taken), func(i, j int) { taken[i], taken[j] = taken[j], taken[i] })
					for _, e := range taken {
						if !yield(e[0], e[1]) {
							return
						}
					}
					clear(taken)
					taken, size = taken[:0], 0
				}
			}
		}
	}
}
