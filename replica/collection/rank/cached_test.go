package rank

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// cacheWorld is a collection that changes, with readers that cache the positions that they had
// to read.
type cacheWorld struct {
	*rapid.T
	x      Index
	states [][][]byte // each sorted
	late   []func()   // reads whose results have not reached the index yet
}

var heldName = []byte("set")

func (w *cacheWorld) one(name string, n int) int { return rapid.IntRange(0, n-1).Draw(w.T, name) }

func (w *cacheWorld) place(name string) []byte {
	return binary.BigEndian.AppendUint16(nil, uint16(w.one(name, 12000)))
}

// between returns the positions of a state in [from, to).
func between(all [][]byte, from, to []byte) [][]byte {
	end := len(all)
	if to != nil {
		end = positions(all).before(to)
	}
	return all[min(positions(all).before(from), end):end]
}

func (w *cacheWorld) change() {
	now := len(w.states) - 1
	c, next := Change{Was: uint64(now), Now: uint64(now + 1)}, slices.Clone(w.states[now])
	if w.one("queue", 3) == 0 {
		end := positions(next).before(w.place("up to"))
		c.Removed, next = slices.Clone(next[:end]), next[end:]
	}
	for range w.one("changes", 300) {
		p := w.place("place")
		at, found := slices.BinarySearchFunc(next, p, bytes.Compare)
		if _, was := slices.BinarySearchFunc(w.states[now], p, bytes.Compare); was != found {
			continue // once in a change
		}
		if found {
			next, c.Removed = slices.Delete(next, at, at+1), append(c.Removed, p)
		} else {
			next, c.Added = slices.Insert(next, at, p), append(c.Added, p)
		}
	}
	w.x.Change(heldName, c)
	w.states = append(w.states, next)
}

// read reads a few positions as a replica does: it reads the gaps, and fills them now or later.
func (w *cacheWorld) read(back bool) {
	now := len(w.states) - 1
	all, from, to := w.states[now], w.place("from"), w.place("to")
	want := slices.Clone(between(all, from, to))
	next := w.x.Next
	if back {
		next = w.x.Prev
		slices.Reverse(want)
	}
	want = want[:min(len(want), 10)]
	for range 20 {
		got, gap, ok := next(heldName, uint64(now), from, to, make([][]byte, 0, 10))
		if !ok {
			w.Fatal("the index has forgotten the collection")
		}
		if !slices.EqualFunc(got, want[:min(len(got), len(want))], bytes.Equal) || gap == nil && len(got) != len(want) {
			w.Fatalf("from %x to %x, back %v, are %x, and not %x", from, to, back, got, want)
		}
		if gap == nil {
			return
		}
		some := slices.Clone(between(all, gap.From, gap.To))
		if len(some) != gap.N || positions(all).before(gap.From) != gap.Before {
			w.Fatalf("between %x and %x are %d places behind %d, and not %d behind %d",
				gap.From, gap.To, len(some), positions(all).before(gap.From), gap.N, gap.Before)
		}
		hold := func() { w.x.FillGap(heldName, uint64(now), gap, some) }
		if w.one("late", 4) == 0 {
			w.late = append(w.late, hold)
			return
		}
		hold()
	}
	w.Fatal("it does not hold what it is given")
}

// The cached positions are those of the current collection, whatever is written while readers
// fill gaps.
func TestCachedPositions(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &cacheWorld{T: t, x: Index{MarkSpacing: markSpacing}, states: [][][]byte{nil}}
		for i := range w.one("places", 4000) {
			w.states[0] = append(w.states[0], binary.BigEndian.AppendUint16(nil, uint16(3*i)))
		}
		w.x.cacheLimit = rapid.SampledFrom([]int{0, 20_000, 60_000}).Draw(t, "most")
		w.x.Track(heldName, 0, len(w.states[0]))
		for range 1 + w.one("steps", 40) {
			now := len(w.states) - 1
			switch w.one("step", 6) {
			case 0:
				w.change()
			case 1:
				if all := w.states[now]; len(all) > markSpacing {
					at := w.one("mark", len(all))
					w.x.AddMarks(heldName, uint64(now), []Mark{{all[at], at}})
				}
			case 2:
				for _, hold := range w.late {
					hold()
				}
				w.late = nil
			default:
				w.read(w.one("back", 2) == 0)
			}
			w.check()
		}
	})
}

// check checks the index's ranks and positions, and its count of cached bytes.
func (w *cacheWorld) check() {
	now := len(w.states) - 1
	all, p := w.states[now], w.place("near")
	from, before, ok := w.x.SeekPosition(heldName, uint64(now), p)
	if !ok || bytes.Compare(from, p) > 0 || positions(all).before(from) != before {
		w.Fatalf("%d places lie before %x, and not %d (%v)", positions(all).before(from), from, before, ok)
	}
	rank := w.one("rank", max(1, len(all)))
	if from, before, ok = w.x.SeekRank(heldName, uint64(now), rank); !ok || before > rank || positions(all).before(from) != before {
		w.Fatalf("%d places lie before %x, and not %d (%v)", positions(all).before(from), from, before, ok)
	}
	bytes, blocks := 0, w.x.collections[string(heldName)].all
	for _, b := range blocks {
		for _, place := range b.cached {
			bytes += len(place) + positionOverhead
		}
	}
	if bytes != w.x.cachedBytes || len(blocks) != w.x.blocks {
		w.Fatal(fmt.Sprintf("%d bytes in %d blocks are counted, and not %d in %d", w.x.cachedBytes, w.x.blocks, bytes, len(blocks)))
	}
}

// The index counts a long position, but keeps no copy of it.
func TestLongPositionsAreNotCached(t *testing.T) {
	t.Parallel()
	x := Index{MarkSpacing: markSpacing}
	x.Track(heldName, 1, 1)
	x.FillGap(heldName, 1, &Gap{N: 1}, [][]byte{[]byte("a")})
	x.Change(heldName, Change{Was: 1, Now: 2, Added: [][]byte{bytes.Repeat([]byte("b"), 1<<20)}})
	if b := x.collections[string(heldName)]; b.n != 2 || b.all[0].n != 2 || x.cachedBytes != 0 || len(b.log) != 0 {
		t.Errorf("%d places, %d bytes held, %d changes logged", b.n, x.cachedBytes, len(b.log))
	}
}

// A large gap goes to one reader, once its misses have cost as much as counting it, and only while the cache has room.
func TestGapIsClaimedAfterManyMisses(t *testing.T) {
	t.Parallel()
	claims := func(positions, misses, cachedBytes int) (n int) {
		x := Index{MarkSpacing: markSpacing}
		x.Track(heldName, 1, positions)
		x.cachedBytes = cachedBytes
		for range misses {
			if _, gap, _ := x.Next(heldName, 1, nil, nil, nil); x.ClaimGap(heldName, gap) {
				n++
			}
		}
		return n
	}
	const n = 20 * markSpacing
	for _, c := range []struct{ positions, misses, cached, want int }{
		{n, n/rowsPerMiss - 1, 0, 0},
		{n, 2*n/rowsPerMiss - 1, 0, 1},
		{n, n / rowsPerMiss, maxCachedBytes, 0},
		{maxDividedGap + 1, maxDividedGap, 0, 0},
	} {
		if got := claims(c.positions, c.misses, c.cached); got != c.want {
			t.Errorf("%+v: %d claims", c, got)
		}
	}
}
