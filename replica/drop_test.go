package replica

import (
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// A node increments a stray, hands it to the owners, drops it, and increments the key again
// without reading from them. The owners add up both contributions.
func TestCountAfterDrop(t *testing.T) {
	field := []byte("n")
	for what, count := range map[string]func(k wire.Key, by int64) Update{
		"a string": incr,
		"a hash": func(k wire.Key, by int64) Update {
			e := version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: field, Add: true, By: by}}}
			return Update{Key: k, Projection: version.Projection{Kind: version.Hash, Names: [][]byte{field}}, Operation: &always{Kind: Edit, Edit: &e}}
		},
	} {
		g, k := startRig(t, storage.Options{}, Options{}), keyOf(1)
		defer g.close()
		var owner *version.Cell
		for _, by := range []int64{100, 10, 1} {
			ops, err := g.update(count(k, by))
			if err != nil {
				t.Fatal(err)
			}
			owner = celltest.Merge(owner, ops[0].Delta.Cell())
			if by == 10 {
				if n, err := g.drop("", wire.KeyedCell{Key: k, Cell: g.get(k)}); n != 1 || err != nil {
					t.Fatal(n, err)
				}
			}
		}
		got, _ := owner.Winner(g.now())
		if v, ok := owner.View(g.now()); ok {
			got.Value, _ = v.Get(field)
		}
		if string(got.Value) != "111" {
			t.Errorf("%s: 100 + 10 + 1 = %s", what, got.Value)
		}
	}
}
