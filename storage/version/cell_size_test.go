package version

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A write needs space exactly if it brings a value or an increment. A write that is already
// known needs none.
func TestGrowsWith(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		c := w.replicas[0]
		if c.GrowsWith(c) {
			t.Fatal("a cell enlarges itself")
		}
		m := Mint{Actor: vclock.Actor{ID: 99}, Time: w.clock.Now(), Now: w.now}
		value := rapid.SliceOfN(rapid.Byte(), 30, 40).Draw(t, "value") // no other one is that long
		_, put, _, err := c.Put(m, Write{Value: value})
		if err != nil {
			t.Fatal(err)
		}
		with := mergeAny(c, put.Cell())
		_, del, _, errDel := with.Put(m, Write{Tombstone: true})
		_, expire, _, errExpire := with.Put(m, Write{Value: value, Expiry: 1 << 50})
		if errDel != nil || errExpire != nil {
			t.Fatal(errDel, errExpire)
		}
		if !c.GrowsWith(put.Cell()) || c.GrowsWith(del.Cell()) || with.GrowsWith(del.Cell()) || with.GrowsWith(expire.Cell()) || !c.GrowsWith(expire.Cell()) {
			t.Fatal(c.GrowsWith(put.Cell()), c.GrowsWith(del.Cell()), with.GrowsWith(del.Cell()), with.GrowsWith(expire.Cell()), c.GrowsWith(expire.Cell()))
		}
	})
}

// The same for the fields of a hash.
func TestFieldsGrowWith(t *testing.T) {
	m := Mint{Actor: vclock.Actor{ID: 9}, Time: 1 << 40, Now: 1}
	edit := func(c *Cell, changes ...FieldChange) (next, delta *Cell) {
		t.Helper()
		next, delta, _, err := asCells(c.Edit(m, Edit{Kind: Hash, Changes: changes}))
		if err != nil {
			t.Fatal(err)
		}
		return next, delta
	}
	a, add := edit(nil, FieldChange{Name: []byte("a"), Value: []byte("1")}, FieldChange{Name: []byte("b"), Value: []byte("2")})
	_, remove := edit(a, FieldChange{Name: []byte("a")})
	_, change := edit(a, FieldChange{Name: []byte("a"), Value: []byte("2")})
	if !(*Cell)(nil).GrowsWith(add) || a.GrowsWith(add) || a.GrowsWith(remove) || !a.GrowsWith(change) {
		t.Fatal((*Cell)(nil).GrowsWith(add), a.GrowsWith(add), a.GrowsWith(remove), a.GrowsWith(change))
	}
}
