package tally

import (
	"math/bits"
	"testing"

	"pgregory.net/rapid"
)

// drawJoint draws a slot that changes owners: the positions of two groups of three, and a tally
// over them.
func drawJoint(t *rapid.T) (y Tally, groups [2]uint64) {
	all := rapid.Permutation([]int{0, 1, 2, 3, 4, 5}).Draw(t, "positions")
	shared := rapid.IntRange(0, 3).Draw(t, "in both groups")
	for i := range 3 {
		groups[0] |= Bit(all[i])
		groups[1] |= Bit(all[i+3-shared])
	}
	need := rapid.IntRange(1, 3).Draw(t, "need")
	y = New(need, groups[0]|groups[1])
	y.Groups = &[]Group{{need, 3, groups[0]}, {need, 3, groups[1]}}
	return y, groups
}

// A joint quorum is met when both groups have a quorum. The tally says how many more nodes have
// to be asked for that.
func TestJointQuorumHoldsInEachGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, groups := drawJoint(t)
		for y.Outcome() == Pending {
			if y.Shortfall() == 0 {
				t.Fatalf("pending with %b good, and nobody to ask", y.Succeeded)
			}
			pos := bits.TrailingZeros64(y.open())
			y.MarkAsked(pos)
			y.RecordAnswer(pos, rapid.Bool().Draw(t, "ok"))
		}
		for _, g := range groups {
			acks, left := bits.OnesCount64(y.Succeeded&g), bits.OnesCount64(g&^y.Failed)
			if y.Outcome() == Met && acks < y.Need {
				t.Fatalf("enough with %d of %d in group %b", acks, y.Need, g)
			}
			if y.Outcome() == Missed && left >= y.Need && bits.OnesCount64((groups[0]|groups[1])&^g&^y.Failed) == 3 {
				t.Fatalf("failed, and both groups could answer")
			}
		}
	})
}

// A write succeeds with any W nodes, also while its slot changes owners (invariant: write
// availability): copies in one group make up for missing owners of the other.
func TestJointWriteNeedsNoMoreNodes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, groups := drawJoint(t)
		y.Loose = true
		up := rapid.Uint64Range(0, 1<<6-1).Draw(t, "up") & (groups[0] | groups[1])
		for pos := range 6 {
			if (groups[0]|groups[1])&Bit(pos) != 0 {
				y.RecordAnswer(pos, up&Bit(pos) != 0)
			}
		}
		if ok := bits.OnesCount64(up) >= y.Need; ok != (y.Outcome() == Met) {
			t.Fatalf("%d nodes for a quorum of %d: %v", bits.OnesCount64(up), y.Need, y.Outcome())
		}
	})
}
