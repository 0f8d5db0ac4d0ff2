package overlay

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
)

// table is sorted rows, which counts how many of them are read.
type table struct {
	rows []string
	read int
}

func rowOf(n int) string { return fmt.Sprintf("%06d", n) }

func (t *table) rank(row string) int {
	n, _ := slices.BinarySearch(t.rows, row)
	return n
}

func (t *table) between(from, to string) []string {
	return t.rows[t.rank(from):max(t.rank(from), t.rank(to))]
}

func (t *table) walk(from, to []byte, back bool, fn storage.Visit) error {
	rows := slices.All(t.between(string(from), string(to)))
	if back {
		rows = slices.Backward(t.between(string(from), string(to)))
	}
	for _, row := range rows {
		t.read++
		if more, err := fn([]byte(row), []byte("stored"), nil); err != nil || !more {
			return err
		}
	}
	return nil
}

func (t *table) Rank(row []byte) (int, error) { return t.rank(string(row)), nil }

func (t *table) Select(n int) ([]byte, error) {
	if n >= len(t.rows) {
		return nil, nil
	}
	return []byte(t.rows[n]), nil
}

// first returns the first n rows of a walk, each with its value.
func first(walk Walker, from, to string, back bool, n int) (rows []string) {
	_ = walk([]byte(from), []byte(to), back, func(row, value []byte, _ error) (bool, error) {
		rows = append(rows, string(row)+"="+string(value))
		return len(rows) < n, nil
	})
	return rows
}

// Walks and ranks of the merged view are those of a table to which the changes were applied.
func TestMergedView(t *testing.T) {
	t.Parallel()
	const rows = 600
	rapid.Check(t, func(t *rapid.T) {
		var o Overlay
		stored, values := &table{}, map[string]string{}
		for n, step := 0, rapid.SampledFrom([]int{1, 3, rows}).Draw(t, "step"); n < rows; n += step {
			stored.rows, values[rowOf(n)] = append(stored.rows, rowOf(n)), "stored"
		}
		some := rapid.IntRange(0, rows)
		low, high := rowOf(50), rowOf(550)
		for round := range 30 {
			present := rapid.Bool().Draw(t, "present")
			for n, end := some.Draw(t, "from"), rapid.SampledFrom([]int{1, 20, 150}).Draw(t, "run"); end > 0; n, end = n+1, end-1 {
				_, was := values[rowOf(n)]
				o.Put(Change{Row: []byte(rowOf(n)), Value: fmt.Append(nil, round), Present: present, Stored: was})
				if values[rowOf(n)] = fmt.Sprint(round); !present {
					delete(values, rowOf(n))
				}
			}
			merged := &table{rows: slices.Sorted(maps.Keys(values))}
			from, to, back, n := rowOf(some.Draw(t, "from")), rowOf(some.Draw(t, "to")), rapid.Bool().Draw(t, "back"), 1+some.Draw(t, "n")
			want := first(merged.walk, from, to, back, n)
			for i, row := range want {
				want[i] = row[:7] + values[row[:6]]
			}
			if got := first(o.Over(stored.walk), from, to, back, n); !slices.Equal(got, want) {
				t.Fatalf("the walk shows %v, want %v", got, want)
			}
			inside := &table{rows: merged.between(low, high)}
			ranks := o.Ranks(&table{rows: stored.between(low, high)}, []byte(low), []byte(high))
			row, _ := inside.Select(n - 1)
			if got, _ := ranks.Select(n - 1); string(got) != string(row) {
				t.Fatalf("row %d is %q, want %q", n-1, got, row)
			}
			if got, _ := ranks.Rank(row); row != nil && got != n-1 {
				t.Fatalf("the rank of %s is %d, want %d", row, got, n-1)
			}
		}
	})
}

// A loop that deletes the first row that it finds does not pass its earlier deletions again.
func TestWalksSkipDeletions(t *testing.T) {
	t.Parallel()
	const rows = 5000
	for _, back := range []bool{false, true} {
		var o Overlay
		stored := &table{}
		for n := range 2 * rows {
			stored.rows = append(stored.rows, rowOf(n))
		}
		for range rows {
			row := first(o.Over(stored.walk), rowOf(rows/2), rowOf(rows/2+rows), back, 1)[0][:6]
			o.Put(Change{Row: []byte(row), Stored: true})
		}
		if stored.read > 3*rows {
			t.Errorf("back %v: %d pops read %d rows", back, rows, stored.read)
		}
	}
}
