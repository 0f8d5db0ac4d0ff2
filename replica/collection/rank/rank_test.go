package rank

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

const markSpacing = 512

// Whatever is written during walks, the index's answers for the current state are right, and
// once it tracks a collection it always has that state.
func TestIndex(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		x := Index{MarkSpacing: markSpacing}
		name := []byte("list")
		place := func(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }
		states := [][][]byte{nil} // each sorted
		for range rapid.IntRange(0, 5000).Draw(t, "elements") {
			states[0] = append(states[0], place(10*len(states[0])))
		}
		x.Track(name, 0, len(states[0]))
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			now := len(states) - 1
			list := states[now]
			if rapid.Bool().Draw(t, "walk") { // through a state that may have changed meanwhile
				at := rapid.IntRange(0, now).Draw(t, "state")
				var marks []Mark
				for i := markSpacing; i < len(states[at]); i += markSpacing {
					marks = append(marks, Mark{states[at][i], i})
				}
				x.AddMarks(name, uint64(at), marks)
			} else {
				c, next := Change{Was: uint64(now), Now: uint64(now + 1)}, slices.Clone(list)
				for range rapid.IntRange(0, 600).Draw(t, "changes") {
					p := place(rapid.IntRange(0, 60000).Draw(t, "place"))
					at, found := slices.BinarySearchFunc(next, p, bytes.Compare)
					if _, was := slices.BinarySearchFunc(list, p, bytes.Compare); was != found {
						continue // once in a change
					}
					if found {
						next, c.Removed = slices.Delete(next, at, at+1), append(c.Removed, p)
					} else {
						next, c.Added = slices.Insert(next, at, p), append(c.Added, p)
					}
				}
				x.Change(name, c)
				states = append(states, next)
			}
			list = states[len(states)-1]
			rank := rapid.IntRange(0, max(0, len(list)-1)).Draw(t, "rank")
			from, before, ok := x.SeekRank(name, uint64(len(states)-1), rank)
			at, _ := slices.BinarySearchFunc(list, from, bytes.Compare)
			if !ok || before > rank || at != before {
				t.Fatalf("%d elements lie before %x, and not %d (%v); it is looked for element %d", at, from, before, ok, rank)
			}
			p := place(rapid.IntRange(0, 60000).Draw(t, "near"))
			from, before, ok = x.SeekPosition(name, uint64(len(states)-1), p)
			at, _ = slices.BinarySearchFunc(list, from, bytes.Compare)
			if !ok || bytes.Compare(from, p) > 0 || at != before {
				t.Fatalf("%d elements lie before %x, and not %d (%v); it is looked for %x", at, from, before, ok, p)
			}
		}
		if len(x.collections[string(name)].all) > x.blocks {
			t.Fatalf("%d blocks are counted, and there are more", x.blocks)
		}
	})
}

// A few large removals leave no copy of the collection in its change log.
func TestLogIsBoundedInBytes(t *testing.T) {
	const steps, perStep, size = 8, 400, 500
	x, name := &Index{MarkSpacing: 512}, []byte("z")
	x.Track(name, 0, steps*perStep+1)
	for state := range uint64(steps) {
		x.Change(name, Change{Was: state, Now: state + 1, Removed: slices.Repeat([][]byte{make([]byte, size)}, perStep)})
	}
	if n := len(x.collections["z"].log); n != 1 || x.IsBehind(name, steps-1) {
		t.Errorf("the log has %d changes of %d bytes each, want only the last", n, perStep*size)
	}
}
