package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// checkOrders checks that the order rows of all large collections match their fields.
func (g *rig) checkOrders() {
	g.t.Helper()
	if g.store.WriteError() != nil {
		return
	}
	want, got := map[string]bool{}, map[string]bool{}
	from, _ := rowkey.FieldSlotRows(0)
	_, to := rowkey.FieldSlotRows(storage.Slots - 1)
	var cell, name []byte
	var head *version.Cell
	err := g.store.Scan(context.Background(), from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		if rowkey.IsOrder(row) {
			got[string(row)] = true
			return true, nil
		}
		if damaged != nil || rowkey.IsPast(row) {
			return true, nil // other checks cover that
		}
		if name == nil || !bytes.HasPrefix(row, name) { // the next collection
			cell, _ = rowkey.CellOfField(row)
			name, head = bytes.Clone(row[:len(cell)+4]), nil
			if b, err := g.store.Get(cell); err == nil && b != nil {
				if head, err = storage.DecodeCell(cell, b, nil); err != nil {
					return false, err
				}
			}
		}
		if !head.IsHead() || !bytes.Equal(name, collection.RowPrefix(cell, celltest.Head(head).RowSet())) {
			return true, nil // it belongs to no head
		}
		f, err := collection.DecodeField(row, value, nil)
		if at := collection.OrderRow(cell, celltest.Head(head), version.FieldCell(f)); at != nil {
			want[string(at)] = true
			isMember := version.Kind(f.Name[0]) == version.SortedSet
			if place := at[len(name):]; isMember && bytes.Compare(place, celltest.Head(head).FirstPosition()) < 0 {
				g.t.Errorf("%q lies before the first member, which is said to be at %q", at, celltest.Head(head).FirstPosition())
			}
		}
		return true, err
	})
	if err != nil {
		g.t.Fatal(err)
	}
	if !maps.Equal(got, want) {
		for row := range got {
			if !want[row] {
				g.t.Errorf("%q is in the order, and shown by no member", row)
			}
		}
		for row := range want {
			if !got[row] {
				g.t.Errorf("%q is shown by a member, and not in the order", row)
			}
		}
	}
}

// asked is a set of queries on a sorted set, with their answers as text.
type asked struct {
	version.Projection
	whole bool // all of the set is read to answer them
	said  string
}

func (a *asked) Run(tx *CellTx) error {
	a.said = a.ask(tx.Cell(), tx.Now())
	return nil
}

// ask runs the queries on a cell.
func (a *asked) ask(c *version.Cell, now int64) string {
	v, ok := c.View(now)
	if !ok || v.Kind != version.SortedSet {
		v = version.View{} // as commands see it
	}
	m := v.Members()
	var s strings.Builder
	fmt.Fprint(&s, m.Len(), " members")
	for _, of := range version.Intervals(a.Ranks, m.Len()) {
		for i := of.At; i < of.At+of.N; i++ {
			fmt.Fprintf(&s, "; %d is %v", i, textOf(m.At(i)))
		}
	}
	if a.RankOf != nil {
		n, ok := m.Rank(a.RankOf)
		fmt.Fprintf(&s, "; %.20s has rank %d (%v)", a.RankOf, n, ok)
	}
	among := a.Ranges
	if a.Around != nil {
		if value, ok := v.Get(a.Around.Name); ok {
			score, _ := zset.ParseScore(value)
			among = a.Around.Ranges(score)
		}
	}
	for i := range among {
		if among[i].Count {
			fmt.Fprintf(&s, "; %s are %d", nameOf(&among[i]), m.Count(&among[i]))
			continue
		}
		fmt.Fprintf(&s, "; %s are", nameOf(&among[i]))
		for _, m := range m.InRange(&among[i]) {
			fmt.Fprint(&s, " ", textOf(m))
		}
	}
	return s.String()
}

func nameOf(a *zset.Range) string {
	b := *a
	b.From.Name, b.To.Name = nil, nil
	return fmt.Sprintf("among %+v", b)
}

func textOf(m zset.Member) string { return fmt.Sprintf("%.20s at %v", m.Name, m.Score) }

// scoreWorld is a sorted set on two replicas, which get each other's writes now and then.
type scoreWorld struct {
	*rapid.T
	now  atomic.Int64 // Unix ms
	fs   [2]*vfs.MemFS
	on   [2]*rig
	o    Options
	log  []string
	lost []*version.Cell // what the second replica has not got yet
}

func memberName(i int) []byte { return fmt.Appendf(nil, "member %03d %0120d", i, i) }

func (w *scoreWorld) one(name string, n int) int { return rapid.IntRange(0, n-1).Draw(w.T, name) }

func (w *scoreWorld) score() []byte {
	return []byte(rapid.SampledFrom([]string{"0", "1", "-1", "2.5", "inf", "-inf", "7", "-0", "1e20"}).Draw(w.T, "score"))
}

// change returns a random write.
func (w *scoreWorld) change() Update {
	e := version.Edit{Kind: version.SortedSet}
	u := Update{Key: keyOf(1), Projection: version.Projection{Kind: version.SortedSet}}
	do := w.one("do", 20)
	switch do {
	case 0:
		u.Projection.Head, u.Operation = true, &always{Kind: Delete}
		return u
	case 1:
		e.Replace = true
	case 2:
		e.Kind = version.Hash
	case 3, 4:
		e.Expires, e.Expiry = true, w.now.Load()+1+int64(w.one("expiry", 3))*5000
	}
	from, n := w.one("from", 150), 1+w.one("n", 3)
	if do == 1 || do > 15 {
		n = 70 + w.one("many", 60)
	}
	for i := from; i < from+n; i++ {
		c := version.FieldChange{Name: memberName(i)}
		switch {
		case do < 12:
			c.Value = w.score()
		case do == 12 || do == 13:
			c.Add, c.By = true, int64(w.one("by", 3))
		}
		if do > 15 {
			c.Value = []byte(fmt.Sprint(i % 7))
		}
		e.Changes, u.Projection.Names = append(e.Changes, c), append(u.Projection.Names, c.Name)
	}
	w.log = append(w.log, fmt.Sprintf("do %d from %d, %d", do, from, n))
	u.Operation = &always{Kind: Edit, Edit: &e}
	return u
}

// question returns some queries: once with their projection, and once on the whole set.
func (w *scoreWorld) question() (ask, whole Update) {
	var p version.Projection
	bound := func() zset.Bound {
		score, _ := zset.ParseScore(w.score())
		return zset.Bound{Score: score, Name: memberName(w.one("name", 150)), Open: w.one("open", 2) == 0, None: w.one("none", 5) == 0}
	}
	among := func() zset.Range {
		return zset.Range{From: bound(), To: bound(), Back: w.one("back", 2) == 0, Skip: w.one("skip", 3), Limit: w.one("most", 3), Count: w.one("count", 3) == 0}
	}
	switch w.one("question", 5) {
	case 0:
		p.Ranks = []version.Ranks{{From: w.one("first", 160) - 80, To: w.one("last", 160) - 80}}
	case 1:
		p.RankOf = memberName(w.one("rank of", 150))
	case 2:
		a := among()
		p.Around = &zset.RangesAround{Name: memberName(w.one("around", 150)), Ranges: func(score float64) []zset.Range {
			a.From = zset.Bound{Score: score}
			return []zset.Range{a}
		}}
	default:
		p.Ranges = []zset.Range{among(), among()}
	}
	return Update{Key: keyOf(1), Projection: p, Operation: &asked{Projection: p}}, Update{Key: keyOf(1), Operation: &asked{Projection: p, whole: true}}
}

// work runs a group of writes and queries on a replica.
func (w *scoreWorld) work(g *rig) (made []*version.Cell) {
	var ops []Update
	for range 1 + w.one("ops", 5) {
		ops = append(ops, w.change())
		if w.one("ask", 2) == 0 {
			ask, whole := w.question()
			ops = append(ops, ask, whole)
		}
	}
	ops, err := g.update(ops...)
	if err != nil {
		w.Fatal(w.log, err)
	}
	last := ""
	for i := range ops {
		if ops[i].Err != nil && ops[i].Operation.(*always).Edit == nil {
			w.Fatal(w.log, ops[i].Err)
		}
		if a, ok := ops[i].Operation.(*asked); ok && !a.whole {
			last = a.said
		} else if ok && a.said != last {
			w.Fatalf("%s\n%.2000s\nbut the whole set says\n%.2000s", strings.Join(w.log, "\n"), last, a.said)
		}
		if ops[i].Delta.Cell() != nil {
			made = append(made, ops[i].Delta.Cell())
		}
	}
	return made
}

// read compares what readers find with what the whole set says.
func (w *scoreWorld) read(g *rig) {
	ask, _ := w.question()
	a := ask.Operation.(*asked)
	c, err := g.GetProjection(ask.Key, ask.Projection)
	if err != nil {
		w.Fatal(w.log, err)
	}
	if got, want := a.ask(c, w.now.Load()), a.ask(g.get(ask.Key), w.now.Load()); got != want {
		w.Fatalf("%s\na reader finds\n%.2000s\nand the whole set says\n%.2000s", strings.Join(w.log, "\n"), got, want)
	}
}

func (w *scoreWorld) start(i int) {
	w.on[i] = startRig(w.T, storage.Options{FS: w.fs[i]}, w.o)
}

// A sorted set's order rows match its visible members, whatever is written, merged, lost in a
// crash, or expires. Queries through the order give the same answers as on the whole set.
func TestOrderOfMembers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &scoreWorld{T: t}
		w.now.Store(1_000_000)
		w.o = Options{Lanes: 1, CacheBytes: int64(rapid.SampledFrom([]int{1, 4 << 20}).Draw(t, "cache")), Now: func() time.Time { return time.UnixMilli(w.now.Load()) }}
		for i := range w.on {
			w.fs[i] = vfs.NewCrashableMem()
			w.start(i)
			defer func() { w.on[i].close() }()
		}
		for range 1 + w.one("steps", 12) {
			side := w.one("side", 2)
			made := w.work(w.on[side])
			if w.one("lost", 2) == 0 {
				w.lost = append(w.lost, made...)
			} else {
				for _, c := range made {
					w.merge(w.on[1-side], c)
				}
			}
			switch w.one("then", 8) {
			case 0:
				w.now.Add(int64(w.one("time", 3)) * 10_000)
			case 1:
				w.now.Add(2 * 3_600_000) // so that edits remove the expired fields
			case 2:
				w.log = append(w.log, "the other one gets everything")
				w.merge(w.on[1-side], w.on[side].get(keyOf(1)))
			case 3:
				w.log = append(w.log, "crash")
				rng := rand.New(rand.NewPCG(1, 2))
				after := w.fs[side].CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: w.one("kept", 101), RNG: rng})
				w.on[side].close()
				w.fs[side] = after
				w.now.Add(100) // a start takes a while: no write of before is dated later than one after it
				w.start(side)
			case 4:
				for _, c := range w.lost {
					w.merge(w.on[side], c)
				}
			}
			w.on[side].checkOrders()
			w.read(w.on[side])
			w.read(w.on[1-side])
		}
	})
}

func (w *scoreWorld) merge(g *rig, c *version.Cell) {
	if c == nil {
		return
	}
	for i := range c.Versions {
		g.clock.Observe(c.Versions[i].Time) // each message brings its sender's clock
	}
	if err := g.apply(wire.KeyedCell{Key: keyOf(1), Cell: c}); err != nil {
		w.Fatal(w.log, err)
	}
}

// A pulled sorted set has its order rows, and a scrub rebuilds an order that is wrong.
func TestOrderIsRebuilt(t *testing.T) {
	t.Parallel()
	theirs, mine := startRig(t, storage.Options{}, Options{}), startRig(t, storage.Options{}, Options{})
	defer mine.close()
	defer theirs.close()
	k := keyOf(1)
	e := &version.Edit{Kind: version.SortedSet}
	for i := range 200 {
		e.Changes = append(e.Changes, version.FieldChange{Name: memberName(i), Value: fmt.Append(nil, i%50)})
	}
	if _, err := theirs.update(Update{Key: k, Operation: &always{Kind: Edit, Edit: e}}); err != nil {
		t.Fatal(err)
	}
	if err := mine.PullCollection(t.Context(), k, pagesOf(theirs, k, 2000, func() {})); err != nil {
		t.Fatal(err)
	}
	mine.checkOrders()
	ask := &asked{Projection: version.Projection{Ranks: []version.Ranks{{From: 0, To: -1}}}}
	said := func() string {
		c, err := mine.GetProjection(k, ask.Projection)
		if err != nil {
			return err.Error()
		}
		return ask.ask(c, mine.now())
	}
	want := ask.ask(theirs.get(k), mine.now())
	if now := said(); now != want {
		t.Fatalf("there is\n%s\nand should be\n%s", now, want)
	}
	head, err := mine.Head(k)
	if err != nil {
		t.Fatal(err)
	}
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	some := zset.Range{From: zset.Bound{Score: 3}, To: zset.Bound{Score: 9}}
	from, to := some.Positions(zset.Member{})
	b := mine.store.NewBatch()
	b.DeleteRange(rowkey.AppendField(nil, row, celltest.Head(head).RowSet(), from), rowkey.AppendField(nil, row, celltest.Head(head).RowSet(), to))
	if err := mine.store.Write(b); err != nil {
		t.Fatal(err)
	}
	mine.indexes.Ranks().Forget(collection.OrderPrefix(row, celltest.Head(head).RowSet())) // the index caches the positions
	if _, err := mine.GetProjection(k, ask.Projection); !errors.Is(err, storage.ErrDamaged) {
		t.Fatalf("members are missing, and a reader gets %v", err)
	}
	mine.scrub(k.Slot)
	mine.scrub(k.Slot) // after the lane has stored it
	if now := said(); now != want {
		t.Errorf("after the scrub there is\n%s\nand should be\n%s", now, want)
	}
}
