package replica

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// longMember returns members that differ only behind the part of a row that Pebble's key has.
func longMember(i int) []byte { return fmt.Appendf(nil, "%s%02d", strings.Repeat("m", 100_000), i) }

func setMember(k wire.Key, name, score []byte) Update {
	return Update{
		Key: k, Projection: version.Projection{Kind: version.SortedSet, Names: [][]byte{name}},
		Operation: &always{Kind: Edit, Edit: &version.Edit{Kind: version.SortedSet, Changes: []version.FieldChange{{Name: name, Value: score}}}},
	}
}

// Long members with one score are in the order of their names, also on a replica that has
// pulled them. The head, which every write stores, stays small although the first member is
// long.
func TestLongMembers(t *testing.T) {
	t.Parallel()
	const n = 12
	k, from, to := keyOf(1), startRig(t, storage.Options{}, Options{}), startRig(t, storage.Options{}, Options{})
	defer from.close()
	defer to.close()
	for i := range n + 1 {
		if _, err := from.update(setMember(k, longMember(i*5%(n+1)), []byte("-1"))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := from.update(setMember(k, longMember(n), nil), addMembers(k, 100)); err != nil {
		t.Fatal(err)
	}
	if err := to.PullCollection(t.Context(), k, pagesOf(from, k, 250_000, func() {})); err != nil {
		t.Fatal(err)
	}
	for _, g := range []*rig{from, to} {
		if head, err := g.Head(k); err != nil || celltest.Head(head).NumMembers() != n+100 || len(head.Bytes()) > 2*version.MaxFirstPosition {
			t.Fatalf("the head has %d bytes: %v", len(head.Bytes()), err)
		}
		for i := range n {
			c, err := g.GetProjection(k, version.Projection{Ranks: []version.Ranks{{From: i, To: i}}, RankOf: longMember(i)})
			if err != nil {
				t.Fatal(err)
			}
			v, _ := c.View(g.now())
			members := v.Members()
			if rank, _ := members.Rank(longMember(i)); rank != i || !bytes.Equal(members.At(i).Name, longMember(i)) {
				t.Errorf("member %d has the rank %d, or another one has its rank", i, rank)
			}
		}
	}
}
