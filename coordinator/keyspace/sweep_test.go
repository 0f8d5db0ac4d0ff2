package keyspace

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
)

func TestHalves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var in []ring.Range
		for lo := 0; lo < ring.Slots; {
			hi := min(lo+rapid.IntRange(0, 9000).Draw(t, "length"), ring.Slots-1)
			in = append(in, ring.Range{Lo: uint16(lo), Hi: uint16(hi)})
			lo = hi + 2 + rapid.IntRange(0, 3000).Draw(t, "gap")
		}
		parts := halves(in)
		var length [2]int
		next := uint16(0)
		for i, part := range parts {
			for _, r := range part {
				if r.Lo > r.Hi || r.Lo < next && next > 0 {
					t.Fatal(in, parts)
				}
				next = r.Hi
				length[i] += r.Len()
			}
		}
		want := 0
		for _, r := range in {
			want += r.Len()
		}
		if length[0]+length[1] != want || length[1]-length[0] > 1 || length[0] > length[1] {
			t.Fatal(length, want)
		}
	})
}
