package version

import (
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A cell includes what it has merged, and to merge a cell that it includes changes nothing that a client sees.
func TestIncludes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		replicas, network := make([]*Cell, 3), []*Cell{nil}
		for n := range rapid.IntRange(1, 25).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "at")
			if rapid.Bool().Draw(t, "writes") {
				next, delta := replicas[i].someWrite(t, Mint{Actor: actorOf(i), Time: hlc.Timestamp(n + 1), Now: 1})
				replicas[i], network = next, append(network, delta, next)
			} else {
				replicas[i] = mergeAny(replicas[i], network[rapid.IntRange(0, len(network)-1).Draw(t, "message")]).State()
			}
			for _, c := range network {
				state := replicas[i].Summarize().Cell()
				merged := mergeAny(c, replicas[i]).State()
				if !merged.Summarize().Cell().Includes(state) {
					t.Fatalf("%v\ndoes not include\n%v", merged, replicas[i])
				}
				if c.Includes(state) && !maps.Equal(c.State().shown(), merged.shown()) {
					t.Fatalf("%v\nclaims to include\n%v", c, replicas[i])
				}
			}
		}
	})
}
