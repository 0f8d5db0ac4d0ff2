package replica

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// listWork is an operation on a list: it removes or sets the elements of some ranks, and pushes.
type listWork struct {
	ranks []version.Ranks // the elements that it needs
	set   []byte          // what they become; nil: they are removed
	push  *version.Push
	pivot bool // the push goes beside the first of them

	found []string
}

func (w *listWork) Run(tx *CellTx) error {
	e := version.Edit{Kind: version.List, Push: w.push}
	v, ok := tx.Cell().View(tx.Now())
	w.found = nil
	for _, s := range version.Intervals(w.ranks, v.Len()) {
		for i := s.At; ok && i < s.At+s.N; i++ {
			place, value := v.At(i)
			w.found = append(w.found, string(value))
			if w.pivot {
				w.push.Pivot = place
				break
			}
			e.Changes = append(e.Changes, version.FieldChange{Name: place, Value: w.set})
		}
	}
	if len(e.Changes) == 0 && e.Push == nil {
		return nil
	}
	return tx.Change(Change{Kind: Edit, Edit: &e})
}

// A large list is what Redis would have after the same commands: within groups, after restarts
// with an empty cache, and at any index.
func TestLargeList(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{CacheBytes: rapid.SampledFrom([]int64{0, 1}).Draw(t, "cache")})
		defer func() { g.close() }()
		k := keyOf(1)
		var want []string
		var values [][]byte
		for i := range rapid.IntRange(70, 200).Draw(t, "elements") {
			values = append(values, fmt.Appendf(nil, "element %0200d", i))
			want = append(want, string(values[i]))
		}
		if _, err := g.update(Update{Key: k, Operation: &listWork{push: &version.Push{Values: values}}}); err != nil {
			t.Fatal(err)
		}
		for step := range rapid.IntRange(1, 12).Draw(t, "groups") {
			var ops []Update
			var found [][]string // by each operation
			for i := range rapid.IntRange(1, 30).Draw(t, "ops") {
				w := &listWork{}
				value := []byte(fmt.Sprint(step, i))
				at := 0
				if len(want) > 0 {
					at = rapid.IntRange(0, len(want)-1).Draw(t, "at")
				}
				part := version.Projection{Head: true}
				switch kind := rapid.IntRange(0, 7).Draw(t, "kind"); {
				case kind == 0 || len(want) == 0:
					w.push, want = &version.Push{Values: [][]byte{value}}, append(want, string(value))
				case kind == 1:
					w.push, want = &version.Push{Values: [][]byte{value}, Left: true}, slices.Insert(want, 0, string(value))
				case kind < 4: // LPOP, with a count
					n := min(rapid.SampledFrom([]int{1, 1, 1, 5, 30}).Draw(t, "n"), len(want))
					w.ranks, found, want = []version.Ranks{{From: 0, To: n - 1}}, append(found, want[:n:n]), slices.Clone(want[n:])
				case kind < 6: // RPOP
					w.ranks, found, want = []version.Ranks{{From: -1, To: -1}}, append(found, []string{want[len(want)-1]}), slices.Clone(want[:len(want)-1])
				case kind == 6: // LSET
					w.ranks, w.set, found = []version.Ranks{{From: at, To: at}}, value, append(found, []string{want[at]})
					want = slices.Clone(want)
					want[at] = string(value)
				default: // LTRIM
					w.ranks = []version.Ranks{{From: 0, To: at - 1}, {From: at + 50, To: -1}}
					if at == 0 {
						w.ranks = w.ranks[1:]
					}
					end := min(at+50, len(want))
					found, want = append(found, slices.Concat(want[:at], want[end:])), slices.Clone(want[at:end])
				}
				if len(w.ranks) > 0 {
					part = version.Projection{Ranks: w.ranks}
				}
				ops = append(ops, Update{Key: k, Projection: part, Operation: w})
			}
			ops, err := g.update(ops...)
			if err != nil {
				t.Fatal(err)
			}
			for _, u := range ops {
				if w := u.Operation.(*listWork); u.Err != nil {
					t.Fatal(u.Err)
				} else if w.ranks != nil {
					if !slices.Equal(w.found, found[0]) {
						t.Fatalf("%+v found %d: %.300q, and should find %d: %.300q", w.ranks, len(w.found), w.found, len(found[0]), found[0])
					}
					found = found[1:]
				}
			}
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				g.pause(Options{})()
			}
			g.compareElements(t, k, want)
		}
	})
}

// compareElements reads the list as a whole, and by ranks.
func (g *rig) compareElements(t *rapid.T, k wire.Key, want []string) {
	v, _ := g.get(k).View(1)
	var all []string
	for _, value := range v.All() {
		all = append(all, string(value))
	}
	if !slices.Equal(all, want) {
		t.Fatalf("the list is %d: %.300q\nand should be %d: %.300q", len(all), all, len(want), want)
	}
	if len(want) == 0 {
		return
	}
	from := rapid.IntRange(0, len(want)-1).Draw(t, "from")
	to := rapid.IntRange(from, len(want)-1).Draw(t, "to")
	c, err := g.GetProjection(k, version.Projection{Ranks: []version.Ranks{{From: from, To: to}}})
	if err != nil {
		t.Fatal(err)
	}
	v, _ = c.View(1)
	for i := from; i <= to; i++ {
		if _, value := v.At(i); string(value) != want[i] {
			t.Fatalf("element %d of %d is %.300q, and should be %.300q", i, len(want), value, want[i])
		}
	}
}

// Elements in the middle of a long list are found without walking to them, also while others write to the list.
func TestMiddleOfLongList(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k, n := keyOf(1), 20_000
	var values [][]byte
	for i := range n {
		values = append(values, fmt.Append(nil, i))
	}
	if _, err := g.update(Update{Key: k, Operation: &listWork{push: &version.Push{Values: values}}}); err != nil {
		t.Fatal(err)
	}
	passed, done := 0, make(chan struct{}) // the list is a queue
	var reads atomic.Int32
	defer func() { <-done }()
	go func() {
		defer close(done)
		// The index learns from reads, so the queue goes on until a starved reader has had its turns.
		for (passed < 1000 || reads.Load() < 100) && !t.Failed() {
			_, err := g.update(
				Update{Key: k, Projection: version.Projection{Ranks: []version.Ranks{{From: 0, To: 0}}}, Operation: &listWork{ranks: []version.Ranks{{From: 0, To: 0}}}},
				Update{Key: k, Projection: version.Projection{Head: true}, Operation: &listWork{push: &version.Push{Values: [][]byte{fmt.Append(nil, n+passed)}}}})
			if passed++; err != nil {
				t.Error(err)
			}
		}
	}()
	three := func(i int) (values [3]int) {
		c, err := g.GetProjection(k, version.Projection{Ranks: []version.Ranks{{From: i, To: i + 2}}})
		if err != nil {
			t.Fatal(err)
		}
		v, _ := c.View(1)
		for j := range values {
			_, value := v.At(i + j)
			values[j], _ = strconv.Atoi(string(value))
		}
		return values
	}
	last := 0 // what the last reader has seen of the queue's progress
	for i, over := 0, false; !over; i++ {
		select {
		case <-done:
			over = true
		default:
		}
		rank := i * 7919 % (n - 2)
		got := three(rank)
		if got[1] != got[0]+1 || got[2] != got[0]+2 || got[0]-rank < last || over && got[0]-rank != passed {
			t.Fatalf("at element %d are %d, after the queue has moved by %d", rank, got, last)
		}
		last = got[0] - rank
		reads.Add(1)
	}
	head, err := g.Head(k)
	if err != nil {
		t.Fatal(err)
	}
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	from, before, ok := g.indexes.Ranks().SeekRank(collection.RowPrefix(row, celltest.Head(head).RowSet()), head.Digest(), n/2)
	if !ok || from == nil || n/2-before > 4*g.Knobs.MarkSpacing {
		t.Errorf("to element %d one would have to walk from element %d (%v)", n/2, before, ok)
	}
}

// A commit reaches the store before the cache. A reader may have seen it in a snapshot, so the next
// reader must not be answered from the cached head.
func TestReadsOfLongListAreMonotonic(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k := keyOf(1)
	key := g.cache.Key(rowkey.AppendCell(nil, k.Slot, k.DB, k.Key))
	if _, err := g.update(Update{Key: k, Operation: &listWork{push: &version.Push{Values: slices.Repeat([][]byte{[]byte("element")}, 2000)}}}); err != nil {
		t.Fatal(err)
	}
	before, _ := g.cache.PeekContent(key)
	if !before.Cell.IsHead() {
		t.Fatal("the cache has no head of the list")
	}
	first := []version.Ranks{{From: 0, To: 0}}
	if _, err := g.update(Update{Key: k, Projection: version.Projection{Ranks: first}, Operation: &listWork{ranks: first}}); err != nil {
		t.Fatal(err)
	}
	g.cache.BeginWrite(key) // put the cache back to where it is in the middle of that commit
	g.cache.EndWrite(key, before, true)
	g.cache.BeginWrite(key)
	defer g.cache.EndWrite(key, before, false)
	for _, p := range []version.Projection{{Head: true}, {Ranks: first}} {
		if c, err := g.GetProjection(k, p); err != nil || c.Digest() == before.Cell.Digest() {
			t.Errorf("%+v is answered from before the commit (%v)", p, err)
		}
	}
}

// processorTime returns this process's CPU time, which does not depend on the machine's load.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// benchUpdates runs updates in batches of 16.
func benchUpdates(b *testing.B, g *rig, next func(i int) Update) {
	ended := make(chan error, 1)
	u := &UpdateBatch{Ops: make([]Update, benchBatch), Durable: func(err error) { ended <- err }}
	i := 0
	b.ReportAllocs()
	began := processorTime()
	for b.Loop() {
		for n := range u.Ops {
			u.Ops[n] = next(i)
			i++
		}
		g.Update(u)
		if err := <-ended; err != nil {
			b.Fatal(err)
		}
	}
	perOp(b)
	b.ReportMetric(float64(processorTime()-began)/float64(b.N)/benchBatch, "cpu-ns/key")
}

// BenchmarkList pushes to lists of some lengths and pops from them, in batches of 16, beside INCR.
func BenchmarkList(b *testing.B) {
	const keys = 256
	b.Run("INCR", func(b *testing.B) {
		benchUpdates(b, benchRig(b, storage.Interval, cache.DefaultBytes), func(i int) Update { return incr(keyOf(i%keys), 1) })
	})
	value := make([]byte, 100)
	push := &listWork{push: &version.Push{Values: [][]byte{value}, Left: true}}
	pop := &listWork{ranks: []version.Ranks{{From: -1, To: -1}}}
	for _, n := range []int{10, 70, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			g := benchRig(b, storage.Interval, cache.DefaultBytes)
			values := make([][]byte, n)
			for i := range values {
				values[i] = value
			}
			for i := range keys {
				if _, err := g.update(Update{Key: keyOf(i), Operation: &listWork{push: &version.Push{Values: values}}}); err != nil {
					b.Fatal(err)
				}
			}
			benchUpdates(b, g, func(i int) Update {
				if k := keyOf(i % keys); i/keys%2 == 0 {
					return Update{Key: k, Projection: version.Projection{Head: true}, Operation: push}
				} else {
					return Update{Key: k, Projection: version.Projection{Ranks: pop.ranks}, Operation: pop}
				}
			})
		})
	}
}

// A large list that has expired is written again, and a sweep removes its old elements.
func TestListOfSeveralGenerations(t *testing.T) {
	t.Parallel()
	var now atomic.Int64
	now.Store(time.Now().UnixMilli())
	g := startRig(t, storage.Options{}, Options{Now: func() time.Time { return time.UnixMilli(now.Load()) }})
	defer g.close()
	k := keyOf(1)
	value := make([]byte, 200)
	push := func(n int, e *version.Edit) {
		values := make([][]byte, n)
		for i := range values {
			values[i] = value
		}
		e.Kind, e.Push = version.List, &version.Push{Values: values}
		if _, err := g.update(Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Edit, Edit: e}}); err != nil {
			t.Fatal(err)
		}
	}
	push(100, &version.Edit{Expires: true, Expiry: now.Load() + 1000})
	for life := range 3 {
		now.Add(2 * 3_600_000)
		for i := range 200 {
			push(1, &version.Edit{Expires: i == 0 && life < 2, Expiry: now.Load() + 3_600_000})
		}
		sweep := Update{Key: k, Projection: version.Projection{Kind: version.List}}
		e := &version.Edit{Kind: version.List, Sweep: new(version.CommonHistory([]*version.Cell{g.get(k)}))}
		for _, f := range g.get(k).Fields[1:] {
			e.Changes, sweep.Projection.Names = append(e.Changes, version.FieldChange{Name: f.Name[1:]}), append(sweep.Projection.Names, f.Name[1:])
		}
		if sweep.Operation = (&always{Kind: Edit, Edit: e}); life > 0 {
			if _, err := g.update(sweep); err != nil {
				t.Fatal(err)
			}
		}
		if v, _ := g.get(k).View(now.Load()); v.Len() != 200 {
			t.Fatalf("life %d has %d elements", life, v.Len())
		}
		first, err := g.GetProjection(k, version.Projection{Ranks: []version.Ranks{{From: 0, To: 0}}})
		if err != nil {
			t.Fatal(err)
		}
		v, _ := first.View(now.Load())
		if _, got := v.At(0); len(got) != len(value) {
			t.Fatalf("the first element has %d bytes", len(got))
		}
	}
	if n := g.get(k).NumFields(); n > 201 {
		t.Errorf("the list has 200 elements, and %d fields are left", n)
	}
}

// A read that misses the cache gets a list's length and its elements from one state, while others pop.
func TestUncachedListIsNeverTorn(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{CacheBytes: 1})
	defer g.close()
	k, first := keyOf(1), version.Projection{Ranks: []version.Ranks{{From: 0, To: 0}}}
	var values [][]byte
	for left := 1500; left > 0; left-- {
		values = append(values, fmt.Append(nil, left))
	}
	if _, err := g.update(Update{Key: k, Operation: &listWork{push: &version.Push{Values: values}}}); err != nil {
		t.Fatal(err)
	}
	var done atomic.Bool
	go func() {
		defer done.Store(true)
		for i := 1; i < len(values) && !t.Failed(); i++ {
			if _, err := g.update(Update{Key: k, Projection: first, Operation: &listWork{ranks: first.Ranks}}); err != nil {
				t.Error(err)
			}
		}
	}()
	for ; !done.Load(); runtime.Gosched() {
		cell, err := g.GetProjection(k, first)
		if list, ok := cell.View(1); !ok || err != nil {
			t.Error(cell, err)
		} else if _, value := list.At(0); string(value) != fmt.Sprint(list.Len()) {
			t.Errorf("the list has %d elements, and begins as one of %s", list.Len(), value)
		}
	}
}
