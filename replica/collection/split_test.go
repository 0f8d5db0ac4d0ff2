package collection

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

func TestGrowingCollectionIsSplitEarlier(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind                      version.Kind
		length, members, perWrite int
		split                     bool
	}{
		{version.SortedSet, 20, growingFields - 1, 1, false},
		{version.SortedSet, 20, growingFields, 1, true},
		{version.SortedSet, 20, splitFields, splitFields, false},
		{version.SortedSet, 20, 2 * splitFields, 2 * splitFields, true},
		{version.Hash, 1024, 7, 1, false},
		{version.Hash, 1024, 8, 1, true},
		{version.Hash, 1024, 50, 50, false},
	} {
		var set *version.Cell
		for n := 0; n < c.members; {
			e := version.Edit{Kind: c.kind}
			for ; len(e.Changes) < c.perWrite; n++ {
				e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Appendf(nil, "member:%0*d", c.length, n), Value: []byte("1")})
			}
			var err error
			if set, _, _, err = set.Edit(version.Mint{Actor: vclock.Actor{ID: 1, Inc: 1}, Time: hlc.Timestamp(n), Now: 1}, e); err != nil {
				t.Fatal(err)
			}
		}
		if got := ShouldSplit(set, knobs.Default().SplitBytes); got != c.split {
			t.Errorf("%d members of %d bytes, %d per write: ShouldSplit is %v", c.members, len(set.Bytes()), c.perWrite, got)
		}
	}
}
