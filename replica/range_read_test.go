package replica

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// rangeWorld is a collection that two replicas write. Readers ask the first one the same few questions again and again.
type rangeWorld struct {
	*rapid.T
	kind      version.Kind
	g, other  *rig
	now       *atomic.Int64
	questions []version.Projection
	writes    int
}

// rangeKnobs split a collection of a hundred fields, and give its lists marks.
func rangeKnobs() (Options, *atomic.Int64) {
	o, now := manualClock()
	o.Knobs.SplitBytes, o.Knobs.MarkSpacing = 1<<10, 8
	return o, now
}

func (w *rangeWorld) one(name string, n int) int { return rapid.IntRange(0, n-1).Draw(w.T, name) }

// entryName is the name of a stream's entry, and serves for other fields too.
func entryName(i int) []byte { return fmt.Appendf([]byte{version.EntryName}, "%03d", i) }

// write draws a write. It may replace the collection, or give it or its fields an expiry.
func (w *rangeWorld) write() Update {
	w.writes++
	e, p := version.Edit{Kind: w.kind}, version.Projection{Kind: w.kind}
	from, n, what := w.one("from", 120), rapid.SampledFrom([]int{1, 5, 100}).Draw(w.T, "fields"), w.one("what", 8)
	value := fmt.Append(nil, 1000+w.writes)
	switch {
	case what == 0:
		e.Expires, e.Expiry = true, w.now.Load()+10
	case what == 1:
		e.Replace = true
	case what == 2:
		value = nil
	}
	switch {
	case w.kind == version.List && what > 1 && what < 5:
		ranks := []version.Ranks{{From: from, To: from + n/2}}
		return Update{Key: keyOf(1), Projection: version.Projection{Ranks: ranks}, Operation: &listWork{ranks: ranks, set: value}}
	case w.kind == version.List:
		e.Push, p.Head = &version.Push{Values: slices.Repeat([][]byte{value}, n), Left: from%2 == 0}, true
	default:
		for i := from; i < from+n; i++ {
			c := version.FieldChange{Name: entryName(i), Value: value}
			if w.kind == version.Hash && what == 3 {
				c.Expiry = w.now.Load() + 10
			} else if w.kind == version.Hash && what == 4 {
				c.Value, c.Add, c.By = nil, true, 1
			}
			e.Changes, p.Names = append(e.Changes, c), append(p.Names, c.Name)
		}
	}
	if e.Replace {
		p = version.Projection{}
	}
	return Update{Key: keyOf(1), Projection: p, Operation: &always{Kind: Edit, Edit: &e}}
}

// question draws a range. Many begin at the same field, so that one is a prefix of another.
func (w *rangeWorld) question() version.Projection {
	from, n, back := 40*w.one("from", 3), 1+w.one("fields", 80), w.one("back", 2) == 0
	p := version.Projection{Kind: w.kind, MaxHeld: rapid.SampledFrom([]int{0, 0, 10_000}).Draw(w.T, "held")}
	switch {
	case w.one("whole", 4) == 0:
	case w.kind == version.List && back:
		p.Ranks = []version.Ranks{{From: -from - n, To: -from - 1}}
	case w.kind == version.List:
		p.Ranks = []version.Ranks{{From: from, To: from + n - 1}}
	case w.kind == version.Stream:
		p.MaxHeld = 0 // entries in the end caches do not count, and only the cache's head has those
		p.DryRun = func(v version.View) {
			left := n
			v.Walk(entryName(from), entryName(999), back, func([]byte, version.Visible) bool {
				left--
				return left > 0
			})
		}
	default:
		p.From, p.Count = version.LastCursor/100*uint64(from), n
	}
	return p
}

// answerOf returns the fields that a reader is given.
func answerOf(r *collection.Reader, head version.Head, p version.Projection) string {
	c, err := r.LoadWithinLimit(keyOf(1), head, p)
	var b strings.Builder
	fmt.Fprintln(&b, err, c.Digest(), c.IsOverLimit())
	v, ok := c.View(r.Now())
	if ok && p.Ranks != nil && !c.IsOverLimit() {
		for _, s := range version.Intervals(p.Ranks, v.Len()) {
			for i := range s.N {
				name, value := v.At(s.At + i)
				fmt.Fprintf(&b, "%q %s\n", name, value)
			}
		}
		return b.String()
	}
	for name, value := range v.All() {
		fmt.Fprintf(&b, "%q %s\n", name, value)
	}
	return b.String()
}

// read asks each question with the cache and without it, and returns how many only the cache has answered without rows.
func (w *rangeWorld) read() (hits int) {
	cell, err := w.g.Head(keyOf(1))
	head, ok := cell.AsHead()
	if err != nil {
		w.Fatal(err)
	} else if !ok {
		return 0
	}
	uncached := *w.g.collections
	uncached.Runs = cache.New(-1)
	for _, p := range w.questions {
		want := answerOf(&uncached, head, p)
		first := w.g.rowsReadBy(func() { answerOf(w.g.collections, head, p) })
		for range w.one("repeats", 4) {
			var got string
			if w.g.rowsReadBy(func() { got = answerOf(w.g.collections, head, p) }) == 0 && first > 0 {
				hits++
			}
			if got != want {
				w.Fatalf("%+v gives\n%s\nand without the cache\n%s", p, got, want)
			}
		}
	}
	return hits
}

func (g *rig) rowsReadBy(read func()) int {
	before := g.store.Metrics().RowsRead
	read()
	return int(g.store.Metrics().RowsRead - before)
}

func (w *rangeWorld) update(g *rig) *version.Cell {
	ops, err := g.update(w.write())
	if err != nil || ops[0].Err != nil {
		w.Fatal(err, ops[0].Err)
	}
	return ops[0].Delta.Cell()
}

func (w *rangeWorld) merge(g *rig, c *version.Cell) {
	if c != nil {
		if err := g.apply(wire.KeyedCell{Key: keyOf(1), Cell: c}); err != nil {
			w.Fatal(err)
		}
	}
}

// Between any writes, merges and expiries, a range is read from the cache as it is from the store.
func TestCachedRangesEqualStoredOnes(t *testing.T) {
	t.Parallel()
	hits := 0
	checkUntil(t, func() bool { return hits > 0 }, func(t *rapid.T) {
		o, now := rangeKnobs()
		o.CacheBytes = rapid.SampledFrom([]int64{1 << 20, 64 << 20}).Draw(t, "cache")
		w := &rangeWorld{T: t, now: now, g: startRig(t, storage.Options{}, o), other: startRig(t, storage.Options{}, o)}
		defer w.g.close()
		defer w.other.close()
		w.kind = rapid.SampledFrom([]version.Kind{version.Hash, version.List, version.Stream}).Draw(t, "kind")
		for range 3 {
			w.questions = append(w.questions, w.question())
		}
		for range 4 + w.one("steps", 12) {
			now.Add(1)
			switch w.one("step", 7) {
			case 0:
				w.merge(w.g, w.update(w.other))
			case 1:
				w.update(w.other) // a later delta or the whole cell brings it
			case 2:
				w.merge(w.g, w.other.get(keyOf(1)))
				w.merge(w.other, w.g.get(keyOf(1)))
			case 3:
				now.Add(10)
			default:
				w.update(w.g)
			}
			hits += w.read()
		}
	})
}

// Only a walk that repeats in the same state is cached.
func TestRangesBetweenWritesAreNotCached(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{CacheBytes: 256 << 20})
	defer g.close()
	k := keyOf(1)
	readAll := func() {
		if _, err := g.GetProjection(k, version.Projection{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, value := range []string{"one", "two"} {
		if _, err := g.update(editOf(k, strings.Repeat(value, 50), manyNames(100)...)); err != nil {
			t.Fatal(err)
		}
		if first, second := g.rowsReadBy(readAll), g.rowsReadBy(readAll); first < 100 || second < 100 {
			t.Errorf("the first two reads after a write read %d and %d rows", first, second)
		}
		if !g.comesFromMemory(readAll) {
			t.Error("later reads go to the store too")
		}
	}
}

// comesFromMemory reports whether a read that is repeated comes to read no row. Background work may read some meanwhile.
func (g *rig) comesFromMemory(read func()) bool {
	for range 1000 {
		if g.rowsReadBy(read) == 0 {
			return true
		}
	}
	return false
}

// A sorted set that is read only by score gets marks too, and so its positions are cached.
func TestRangesByScoreAreCached(t *testing.T) {
	t.Parallel()
	o, _ := rangeKnobs()
	g := startRig(t, storage.Options{}, o)
	defer g.close()
	k := keyOf(1)
	if _, err := g.update(addMembers(k, 1000)); err != nil {
		t.Fatal(err)
	}
	middle := zset.Range{From: zset.Bound{Score: 500}, To: zset.Bound{None: true}, Limit: 3}
	if !g.comesFromMemory(func() {
		c, err := g.GetProjection(k, version.Projection{Ranges: []zset.Range{middle}})
		v, _ := c.View(g.now())
		if got := new(v.Members()).InRange(&middle); err != nil || len(got) != 3 || got[0].Score != 500 || got[2].Score != 502 {
			t.Fatalf("%v (%v)", got, err)
		}
	}) {
		t.Error("each read goes to the store")
	}
}
