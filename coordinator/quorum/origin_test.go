package quorum

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Replicas set, increment and merge a key in any order. A remembered cell is covered exactly if
// merging it changes nothing, also if it was remembered without its value.
func TestRecentCellsCoverOnlyWhatAddsNothing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var recent recentCells
		var replicas [3]*version.Cell
		node := rapid.IntRange(0, len(replicas)-1)
		values := rapid.SampledFrom([][]byte{[]byte("7"), bytes.Repeat([]byte("x"), 2*maxRecentBytes)})
		for step := range rapid.IntRange(1, 12).Draw(t, "steps") {
			at := node.Draw(t, "node")
			cell, actor := replicas[at], vclock.Actor{ID: uint64(at + 1)}
			mint := version.Mint{Actor: actor, Floor: cell.Highest(actor), Time: hlc.TimestampAt(int64(step + 1))}
			switch rapid.SampledFrom([]string{"SET", "INCR", "merge"}).Draw(t, "step") {
			case "SET":
				var err error
				if cell, _, _, err = cell.Put(mint, version.Write{Value: values.Draw(t, "value")}); err != nil {
					t.Fatal(err)
				}
			case "INCR":
				if next, _, _, err := cell.Increment(mint, 1); err == nil { // else it is no number
					cell = next
				}
			default:
				cell = celltest.Merge(cell, replicas[node.Draw(t, "from")])
			}
			if replicas[at] = cell; cell == nil {
				continue
			}
			recent.add(cell)
			for _, own := range replicas {
				want := celltest.Merge(own, cell).Digest() == own.Digest()
				if got := recent.isCovered(cell.Digest(), own); got != want {
					t.Fatalf("%v covers %v: %t, want %t", own, cell, got, want)
				}
				if recent.isCovered(cell.Digest()+maxRecentCells, own) {
					t.Fatal("an unknown digest is covered")
				}
			}
		}
	})
}
