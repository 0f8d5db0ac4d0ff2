package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file has the ranges by which commands select parts of a large collection, and the answers that a
// head then carries.

// Ranks is a range of indexes as clients give it: both ends are included, and negative indexes
// count from the end, which is -1.
type Ranks struct{ From, To int }

// Interval is N consecutive elements from index At on.
type Interval struct{ At, N int }

// fromStart resolves a possibly negative index into n elements.
func fromStart(rank, n int) int {
	if rank < 0 {
		return rank + n
	}
	return rank
}

// of clamps the range to n elements.
func (r Ranks) of(n int) Interval {
	from, to := max(fromStart(r.From, n), 0), min(fromStart(r.To, n), n-1)
	if from > to {
		return Interval{}
	}
	return Interval{from, to - from + 1}
}

// Intervals resolves ranges against n elements. The result is sorted and without overlaps.
func Intervals(ranks []Ranks, n int) (out []Interval) {
	for _, r := range ranks {
		if s := r.of(n); s.N > 0 {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Interval) int { return a.At - b.At })
	for i := 1; i < len(out); {
		if last := &out[i-1]; out[i].At <= last.At+last.N {
			last.N = max(last.N, out[i].At+out[i].N-last.At)
			out = slices.Delete(out, i, i+1)
		} else {
			i++
		}
	}
	return out
}

func count(all []Interval) (n int) {
	for _, s := range all {
		n += s.N
	}
	return n
}

// between returns the complement of some intervals among n elements.
func between(all []Interval, n int) (out []Interval) {
	at := 0
	for _, s := range append(slices.Clip(all), Interval{At: n}) {
		if s.At > at {
			out = append(out, Interval{at, s.At - at})
		}
		at = s.At + s.N
	}
	return out
}

// QueryResult holds the answers to a projection's queries on a large sorted set, stream or bitmap.
type QueryResult struct {
	Intervals []Interval         // of Projection.Ranks
	Members   []zset.Member      // in Intervals
	Ranges    []zset.RangeResult // one for each range of the projection
	Rank      int                // of Projection.RankOf; negative: no such member

	Counts        map[string][]KeyCount  // of the indexes that Projection.DryRun has counted, by their IDs
	Cardinalities map[string]Cardinality // likewise

	Substring Substring // of a bitmap: what Projection.Bytes selects
}

// KeyCount says how many fields have one key of an index, and names the first and the last of them.
type KeyCount struct {
	Key         []byte
	N           int
	First, Last []byte
}

// Cardinality is how many fields an index has with its Prefix, and how many distinct keys.
type Cardinality struct{ Fields, Keys int }

// of returns the result for a range.
func (f *QueryResult) of(a *zset.Range) *zset.RangeResult {
	for i := range f.Ranges {
		if f.Ranges[i].Range.Equal(a) {
			return &f.Ranges[i]
		}
	}
	return &zset.RangeResult{}
}

// Fields returns a blank field for each member in the result.
func (f *QueryResult) Fields() []Field {
	all := slices.Clip(f.Members)
	for i := range f.Ranges {
		all = append(all, f.Ranges[i].Members...)
	}
	fields := make([]Field, len(all))
	for i := range all {
		fields[i] = newField(SortedSet, all[i].Name)
	}
	return fields
}
