package scriptstore

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func anyItems(t *rapid.T) (items []Item) {
	for time := range rapid.IntRange(1, 12).Draw(t, "items") {
		it := Item{Name: rapid.SampledFrom([]string{"a", "b", "c", Everything}).Draw(t, "name"), Deleted: rapid.Bool().Draw(t, "gone")}
		it.Time, it.By = 1+7*7, uint64(time) // often only the actor decides
		if rapid.Bool().Draw(t, "later") {
			it.Time += 7
		}
		if it.Deleted = it.Deleted || it.Name == Everything; !it.Deleted {
			it.Text = fmt.Sprint("text ", time)
		}
		items = append(items, it)
	}
	return items
}

// Merging is commutative, associative and idempotent: stores that have got the same items are
// equal.
func TestOrderDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		items := anyItems(t)
		one, _ := New(Libraries).With(items...)
		two := New(Libraries)
		for _, it := range rapid.Permutation(append(items, items...)).Draw(t, "order") {
			two, _ = two.With(it)
		}
		if !reflect.DeepEqual(one, two) {
			t.Fatalf("%+v\n%+v", one, two)
		}
		again, news := one.With(items...)
		if len(news) > 0 || again != one {
			t.Fatalf("%v is news", news)
		}
	})
}

// Two stores are equal once each has got what it is missing from the other.
func TestExchangeConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		items := anyItems(t)
		cut, other := rapid.IntRange(0, len(items)).Draw(t, "cut"), rapid.IntRange(0, len(items)).Draw(t, "other")
		one, _ := New(Scripts).With(items[:cut]...)
		two, _ := New(Scripts).With(items[other:]...)
		pull := func(to, from *Store) *Store {
			for to.Digest() != from.Digest() {
				lacks, err := from.MissingFrom(to.Summary(), rapid.IntRange(0, 4*itemCost).Draw(t, "limit"))
				if err != nil {
					t.Fatal(err)
				}
				if lacks, err = DecodeItems(AppendItems(nil, lacks...)); err != nil {
					t.Fatal(err)
				}
				var news []Item
				if to, news = to.With(lacks...); len(news) != len(lacks) {
					t.Fatalf("of %v only %v was lacking", lacks, news)
				}
				if len(news) == 0 {
					break
				}
			}
			return to
		}
		one = pull(one, two)
		two = pull(two, one)
		if !reflect.DeepEqual(one, two) || one.Digest() != two.Digest() {
			t.Fatalf("%+v\n%+v", one, two)
		}
	})
}

// Scripts are evicted beyond the limit, the oldest first. Libraries are not.
func TestEvictsTheOldest(t *testing.T) {
	for _, k := range []Kind{Scripts, Libraries} {
		s := New(k)
		for i := range 40 {
			it := Item{Name: fmt.Sprint(i), Text: strings.Repeat("x", 1<<20)}
			it.Time = 1 + 7
			it.By = uint64(i)
			s, _ = s.With(it)
		}
		_, first := s.Text("0")
		_, last := s.Text("39")
		if n := len(s.Texts()); first != (k == Libraries) || !last || k == Scripts && n != MaxEvictable>>20-1 {
			t.Errorf("kind %d: %d are left, the first %v, the last %v", k, n, first, last)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(AppendItems(nil, Item{Name: "a", Text: "b"}, Item{Deleted: true}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if items, err := DecodeItems(b); err == nil {
			again, err := DecodeItems(AppendItems(nil, items...))
			if err != nil || !reflect.DeepEqual(items, again) {
				t.Fatal(items, again, err)
			}
		}
		_, _ = New(Scripts).MissingFrom(b, 1)
	})
}
