package collection

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/storage/version"
)

func TestGrowingSortedSetIsSplitEarlier(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members, perWrite int
		split             bool
	}{
		{growingFields - 1, 1, false},
		{growingFields, 1, true},
		{splitFields, splitFields, false},
		{2 * splitFields, 2 * splitFields, true},
	} {
		var set *version.Cell
		for n := 0; n < c.members; {
			e := version.Edit{Kind: version.SortedSet}
			for ; len(e.Changes) < c.perWrite; n++ {
				e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Appendf(nil, "member:%020d", n), Value: []byte("1")})
			}
			var err error
			if set, _, _, err = set.Edit(version.Mint{Actor: version.Actor{ID: 1, Inc: 1}, Time: version.Timestamp(n), Now: 1}, e); err != nil {
				t.Fatal(err)
			}
		}
		if got := ShouldSplit(set); got != c.split {
			t.Errorf("%d members of %d bytes, %d per write: ShouldSplit is %v", c.members, len(set.Bytes()), c.perWrite, got)
		}
	}
}
