package replica

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// hashModel is what a hash should be, nil for none.
type hashModel map[string]string

// change draws one change of the hash, applies it to the model, and returns it.
func (m *hashModel) change(t *rapid.T, k wire.Key, log *[]string) Update {
	part := version.Projection{Kind: version.Hash}
	e := version.Edit{Kind: version.Hash}
	do := rapid.IntRange(0, 9).Draw(t, "do")
	*log = append(*log, fmt.Sprint(do))
	if do == 0 {
		*m = nil
		return Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Delete}}
	}
	if *m == nil || do == 1 {
		*m = hashModel{}
		e.Replace = do == 1
	}
	from, n := rapid.IntRange(0, 130).Draw(t, "from"), 1
	if do < 5 {
		n = rapid.IntRange(1, 130).Draw(t, "fields")
	}
	*log = append(*log, fmt.Sprint(from, "+", n))
	what := rapid.IntRange(0, 3).Draw(t, "what")
	for i := from; i < from+n; i++ {
		name := fmt.Sprint("field", i)
		c := version.FieldChange{Name: []byte(name)}
		switch {
		case what == 0 && !e.Replace:
			delete(*m, name)
		case what == 1 && !e.Replace:
			old, _ := strconv.ParseInt((*m)[name], 10, 64)
			c.Add, c.By = true, 7
			(*m)[name] = fmt.Sprint(old + 7)
		default:
			value := fmt.Sprint(1_000_000_000+i, strings.Repeat("0", rapid.IntRange(0, 1).Draw(t, "long")*8))
			value = strings.ReplaceAll(value, " ", "")
			c.Value = []byte(value)
			(*m)[name] = value
		}
		e.Changes, part.Names = append(e.Changes, c), append(part.Names, c.Name)
	}
	if len(*m) == 0 {
		*m = nil
	}
	*log = append(*log, fmt.Sprintf("what %d replace %v", what, e.Replace))
	return Update{Key: k, Projection: part, Operation: &always{Kind: Edit, Edit: &e}}
}

func (m hashModel) check(t *rapid.T, g *rig, k wire.Key, log []string) {
	whole, err := g.Get(k)
	if err != nil {
		t.Fatal(log, err)
	}
	got := hashModel{}
	v, ok := whole.View(g.now())
	for name, value := range v.All() {
		got[string(name)] = string(value)
	}
	if ok != (m != nil) || !maps.Equal(got, m) {
		t.Fatalf("%v\nthere is %v with %v, should be %v", log, ok, got, m)
	}
	names := []string{"field0", "field1", "field64", "field129"}
	part := version.Projection{Kind: version.Hash}
	for _, name := range names {
		part.Names = append(part.Names, []byte(name))
	}
	c, err := g.GetProjection(k, part)
	if err != nil {
		t.Fatal(log, err)
	}
	v, ok = c.View(g.now())
	if ok != (m != nil) || v.Len() != len(m) {
		t.Fatalf("%v\nthe head says %v, %d fields, not %d", log, ok, v.Len(), len(m))
	}
	for _, name := range names {
		value, ok := v.Get([]byte(name))
		if want, exists := m[name]; ok != exists || string(value) != want {
			t.Fatalf("%v\n%s is %q, not %q", log, name, value, want)
		}
	}
}

// A hash matches its model however its changes are batched, whether it is split or not, and
// after any restart. So does another replica that gets the deltas, or the whole cell.
func TestLargeHashes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fs, other := vfs.NewMem(), startRig(t, storage.Options{}, Options{Lanes: 1})
		defer other.close()
		o := Options{Lanes: 1, CacheBytes: int64(rapid.SampledFrom([]int{1, 4 << 20}).Draw(t, "cache")), Knobs: knobs.Default()}
		o.Knobs.PendingRows = rapid.SampledFrom([]int{1, 20, 4096}).Draw(t, "pending rows")
		g := startRig(t, storage.Options{FS: fs}, o)
		defer func() { g.close() }()
		var m hashModel
		var log []string
		defer func() { t.Log(log) }()
		k := keyOf(1)
		for range rapid.IntRange(1, 12).Draw(t, "batches") {
			var ops []Update
			for range rapid.IntRange(1, 4).Draw(t, "ops") {
				ops = append(ops, m.change(t, k, &log))
			}
			log = append(log, "|")
			ops, err := g.update(ops...)
			if err != nil {
				t.Fatal(err)
			}
			for i := range ops {
				if ops[i].Err != nil {
					t.Fatal(log, ops[i].Err)
				}
			}
			m.check(t, g, k, log)
			if rapid.IntRange(0, 3).Draw(t, "lost") > 0 {
				for i := range ops {
					if err := other.apply(wire.KeyedCell{Key: k, Cell: ops[i].Delta.Cell()}); err != nil {
						t.Fatal(log, err)
					}
				}
			} else if c := g.get(k); c != nil {
				if err := other.apply(wire.KeyedCell{Key: k, Cell: c}); err != nil {
					t.Fatal(log, err)
				}
			}
			if a, b := g.get(k), other.get(k); a.Digest() != b.Digest() {
				t.Fatalf("%v\nthe other one differs:\n%+v\n%+v", log, a.Collection, b.Collection)
			}
			m.check(t, other, k, log)
			if rapid.IntRange(0, 4).Draw(t, "start") == 0 {
				log = append(log, "start")
				g.close()
				g = startRig(t, storage.Options{FS: fs}, o)
				m.check(t, g, k, log)
			}
		}
	})
}
