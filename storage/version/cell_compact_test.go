package version

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Clients write through replicas that miss any deltas. In the end, exactly those values are left that no writer had seen.
func TestCompactionErasesNothing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var replicas [3]*Cell
		var marks [3]vclock.Dot
		var contexts [4]Context
		var last [4]string // each client's value
		var deltas []Mergeable
		for step := range 80 {
			at, client := rapid.IntRange(0, 2).Draw(t, "replica"), rapid.IntRange(0, 3).Draw(t, "client")
			if step > 0 {
				replicas[at] = replicas[at].Apply(deltas[step-rapid.IntRange(1, step).Draw(t, "arrives")])
			}
			marks[at].Actor.ID, marks[at].Counter = uint64(at+1), marks[at].Counter+rapid.Uint64Range(0, 1).Draw(t, "skipped")
			m := Mint{Actor: marks[at].Actor, HighWater: marks[at], FillGaps: true, Time: hlc.Timestamp(step + 1)}
			c, x, whole := replicas[at], contexts[client], false
			if c != nil {
				x, whole = c.CloseGaps(m, c.CoverDead(m, x, 2), 0, 2)
			}
			w := Write{Value: fmt.Append(nil, step), Context: &x, Tombstone: rapid.IntRange(0, 3).Draw(t, "deletes") == 3}
			next, delta, dot, err := c.Put(m, w)
			if err != nil {
				t.Fatal(err)
			}
			if whole {
				delta = Mergeable{next}
			}
			replicas[at], marks[at], deltas = next, dot, append(deltas, delta)
			if contexts[client], last[client] = x.With(dot, m.Time), string(w.Value); w.Tombstone {
				contexts[client], last[client] = Context{}, ""
			}
			var got []string
			for _, s := range MergeAll(deltas).Siblings(0) {
				got = append(got, string(s.Value))
			}
			want := slices.DeleteFunc(slices.Sorted(slices.Values(last[:])), func(v string) bool { return v == "" })
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("the siblings are %v, want %v", got, want)
			}
		}
	})
}
