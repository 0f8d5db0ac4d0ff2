package tracking

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The table is a set of pairs of keys and clients, and tells of each pair that goes, once.
func TestTable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var table table
		cached := map[string][]reader{}
		most := rapid.IntRange(0, 5).Draw(t, "most")
		key := rapid.SampledFrom([]string{"", "a", "ab", "b", "c", "d", "e", "f"})
		client := rapid.Int64Range(1, 4)
		same := func(what, key string, got []reader) {
			want := cached[key]
			if !slices.Equal(got, want) {
				t.Fatalf("%s %q: told clients %v, not %v", what, key, got, want)
			}
			delete(cached, key)
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				k, c := key.Draw(t, "key"), client.Draw(t, "client")
				r := reader{c, rapid.Uint64().Draw(t, "batch")}
				if !slices.ContainsFunc(cached[k], func(known reader) bool { return known.Client == c }) {
					cached[k] = append(cached[k], r)
				}
				for _, d := range table.Add([]byte(k), r, most) {
					if d.Key == k {
						t.Fatalf("%q was given up for itself", k)
					}
					same("given up", d.Key, d.Readers)
				}
			},
			"trim": func(t *rapid.T) {
				most = rapid.IntRange(0, 5).Draw(t, "most")
				for _, d := range table.Trim(most) {
					same("trimmed", d.Key, d.Readers)
				}
			},
			"take":  func(t *rapid.T) { k := key.Draw(t, "key"); same("taken", k, table.TakeReaders([]byte(k))) },
			"clear": func(t *rapid.T) { table.Clear(); clear(cached) },
			"": func(t *rapid.T) {
				items := 0
				for _, all := range cached {
					items += len(all)
				}
				if keys, n, _ := table.Sizes(); keys != len(cached) || n != items || most > 0 && keys > most {
					t.Fatalf("%d keys of %d clients, not %d of %d", keys, n, len(cached), items)
				}
			},
		})
	})
}

func TestPrefixes(t *testing.T) {
	t.Parallel()
	var table table
	table.AddPrefix("a", 1)
	table.AddPrefix("a", 2)
	table.AddPrefix("a", 2)
	table.AddPrefix("", 3)
	table.AddPrefix("b", 1)
	of := func(key string) string {
		return fmt.Sprint(table.Prefixes(func(prefix string) bool { return strings.HasPrefix(key, prefix) }))
	}
	if got := of("ab"); got != "[{ [3]} {a [1 2]}]" {
		t.Error(got)
	}
	table.RemovePrefix("a", 1)
	table.RemovePrefix("", 3)
	table.RemovePrefix("", 3)
	if got := of("ab"); got != "[{a [2]}]" {
		t.Error(got)
	}
	if _, _, n := table.Sizes(); n != 2 {
		t.Errorf("%d prefixes", n)
	}
}
