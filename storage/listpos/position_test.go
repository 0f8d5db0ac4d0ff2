package listpos

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// Elements that several writers push and insert, with clocks that may stand still or go back,
// stay where they were put.
func TestOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var list [][]byte
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			time, maker := rapid.Uint64Range(1, 5).Draw(t, "time"), rapid.Uint64Range(0, 3).Draw(t, "maker")
			at := rapid.IntRange(0, len(list)).Draw(t, "at")
			var p []byte
			switch {
			case at == len(list) && at > 0:
				p = Right(list[at-1], time, maker)
			case at == len(list):
				p = Right(nil, time, maker)
			case at == 0:
				p = Left(list[0], time, maker)
			default:
				p = Between(list[at-1], list[at], rapid.Bool().Draw(t, "newer"), maker)
			}
			list = slices.Insert(list, at, p)
			if !slices.IsSortedFunc(list, bytes.Compare) || slices.ContainsFunc(list[at+1:], func(q []byte) bool { return bytes.Equal(p, q) }) {
				t.Fatalf("%x is not at %d of %x", p, at, list)
			}
		}
	})
}

// However often and wherever elements are inserted, positions stay short.
func TestLength(t *testing.T) {
	t.Parallel()
	type element struct {
		place []byte
		time  int
	}
	for _, c := range []struct {
		name    string
		n       int
		at      func(n, last int) (after int) // the neighbour on the left
		longest int
	}{
		{"after the newest", 20_000, func(_, last int) int { return last }, 3 * size},
		{"before the newest", 20_000, func(_, last int) int { return last - 1 }, 3 * size},
		{"after the first", 20_000, func(int, int) int { return 0 }, 3 * size},
		{"before the last", 20_000, func(n, _ int) int { return n - 2 }, 3 * size},
		{"anywhere", 20_000, func(n, _ int) int { return rand.IntN(n - 1) }, 10 * size},
		{"before and after the newest by turns", 2_000, func(n, last int) int { return last - n%2 }, 2_000 * size / 25},
	} {
		t.Run(c.name, func(t *testing.T) {
			first := Right(nil, 1000, 7)
			list := []element{{first, 0}, {Right(first, 1000, 8), 1}}
			longest, last := 0, 0
			for i := range c.n {
				at := max(0, min(c.at(len(list), last), len(list)-2))
				a, b := list[at], list[at+1]
				p := Between(a.place, b.place, b.time > a.time, uint64(i%3))
				if bytes.Compare(a.place, p) >= 0 || bytes.Compare(p, b.place) >= 0 {
					t.Fatalf("%x is not between %x and %x", p, a.place, b.place)
				}
				list, last = slices.Insert(list, at+1, element{p, i + 2}), at+1
				longest = max(longest, len(p))
			}
			if longest > c.longest {
				t.Errorf("the longest place has %d bytes, more than %d", longest, c.longest)
			}
		})
	}
}
