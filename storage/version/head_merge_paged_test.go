package version

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// describeRead returns what a client reads of a cell, whose fields walk yields.
func describeRead(c *Cell, now int64, walk WalkFunc, back bool) string {
	v, ok := c.View(now)
	if !ok {
		s, ok := c.Winner(now)
		return fmt.Sprintf("%q %t", s.Value, ok && s.Version.Kind() == String)
	}
	text := fmt.Sprintf("%v until %d:", v.Kind, v.Expiry())
	walk([]byte{byte(v.Kind)}, []byte{byte(v.Kind) + 1}, back, func(f *Field) bool {
		if value, ok := v.ValueOf(f); ok {
			text += fmt.Sprintf(" %q=%q until %d", f.Name, value, v.ExpiryOf(f))
		}
		return true
	})
	return text
}

func TestPagedMergeReadsAsMergeDoes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := newFieldWorld(t)
		if len(w.network) == 0 {
			t.Skip("nothing was written")
		}
		message := func() *Cell { return w.network[rapid.IntRange(0, len(w.network)-1).Draw(t, "message")].cell }
		var whole *Cell
		var copies []Copy
		for range rapid.IntRange(1, 4).Draw(t, "copies") {
			c := Copy{Cell: message()}
			if rapid.Bool().Draw(t, "a replica") {
				var stored splitCell
				for range rapid.IntRange(1, 8).Draw(t, "merges") {
					stored.merge(message())
				}
				rows := &Cell{Collection: &Collection{Fields: Sorted(slices.Collect(maps.Values(stored.fields)))}}
				c, whole = Copy{stored.head, rows.walkOwnFields}, mergeAny(whole, stored.whole()).State()
			} else {
				whole = mergeAny(whole, c.Cell).State()
			}
			if c.Cell != nil {
				copies = append(copies, c)
			}
		}
		if len(copies) == 0 {
			t.Skip("all copies are empty")
		}
		now, back := rapid.Int64Range(0, 200).Draw(t, "now"), rapid.Bool().Draw(t, "back")
		m := NewPagedMerge(copies)
		got, want := describeRead(m.Sample(now), now, m.Walk, back), describeRead(whole, now, whole.walkOwnFields, back)
		if v, ok := whole.View(now); ok {
			sampled, _ := m.Sample(now).View(now)
			got, want = fmt.Sprint(got, sampled.ContiguousDots()), fmt.Sprint(want, v.ContiguousDots())
		}
		if got != want {
			t.Fatalf("%s\ngot  %s\nwant %s", strings.Join(w.log, "\n"), got, want)
		}
	})
}
