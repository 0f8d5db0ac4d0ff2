package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// addMembers adds the members 0 to n-1 to a sorted set, in a random order.
func addMembers(k wire.Key, n int) Update {
	e := &version.Edit{Kind: version.SortedSet}
	for i := range n {
		e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Append(nil, i), Value: fmt.Append(nil, i*7919%n)})
	}
	return Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Edit, Edit: e}}
}

// setScore sets a member's score, or removes it, if that is negative.
func setScore(k wire.Key, i, score int) Update {
	c := version.FieldChange{Name: fmt.Append(nil, i), Value: fmt.Append(nil, score)}
	if score < 0 {
		c.Value = nil
	}
	return Update{
		Key: k, Projection: version.Projection{Kind: version.SortedSet, Names: [][]byte{c.Name}},
		Operation: &always{Kind: Edit, Edit: &version.Edit{Kind: version.SortedSet, Changes: []version.FieldChange{c}}},
	}
}

// In a set of thousands of members, ranks and members by their ranks are found with the index, also in groups that have
// changed the set.
func TestRanksOfMembers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &scoreWorld{T: t}
		w.now.Store(1_000_000)
		w.o = Options{Lanes: 1, Now: func() time.Time { return time.UnixMilli(w.now.Load()) }}
		w.fs[0] = vfs.NewCrashableMem()
		w.start(0)
		g := w.on[0]
		defer g.close()
		n := 2100 + w.one("members", 900)
		if _, err := g.update(addMembers(keyOf(1), n)); err != nil {
			t.Fatal(err)
		}
		question := func() version.Projection {
			at, score := w.one("at", n), float64(w.one("from", n))
			from, to := zset.Bound{Score: score}, zset.Bound{Score: score + float64(w.one("width", n))}
			switch w.one("question", 4) {
			case 0:
				return version.Projection{Ranks: []version.Ranks{{From: at, To: at + 9}}}
			case 1:
				return version.Projection{RankOf: fmt.Append(nil, at)}
			case 2:
				return version.Projection{Ranges: []zset.Range{{From: from, To: to, Count: true}}}
			}
			return version.Projection{Ranges: []zset.Range{{From: from, To: to, Back: w.one("back", 2) == 0, Skip: w.one("skip", n), Limit: 5}}}
		}
		for range 1 + w.one("groups", 4) {
			var ops []Update
			for range w.one("changes", 40) {
				ops = append(ops, setScore(keyOf(1), w.one("member", n), w.one("score", n)-n/10))
			}
			p := question()
			ops = append(ops, Update{Key: keyOf(1), Projection: p, Operation: &asked{Projection: p}}, Update{Key: keyOf(1), Operation: &asked{Projection: p}})
			ops, err := g.update(ops...)
			if err != nil {
				t.Fatal(err)
			}
			last := ops[len(ops)-2:]
			if a, b := last[0].Operation.(*asked).said, last[1].Operation.(*asked).said; a != b {
				t.Fatalf("a writer finds\n%s\nand the whole set says\n%s", a, b)
			}
			whole := g.get(keyOf(1))
			for range 3 {
				a := &asked{Projection: question()}
				c, err := g.GetProjection(keyOf(1), a.Projection)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := a.ask(c, w.now.Load()), a.ask(whole, w.now.Load()); got != want {
					t.Fatalf("a reader finds\n%s\nand the whole set says\n%s", got, want)
				}
			}
		}
	})
}

// A writer finds the members that earlier operations of its group have put before the first
// one, also if the index caches the positions.
func TestFirstMembersOfGroup(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k := keyOf(1)
	if _, err := g.update(addMembers(k, 3000)); err != nil {
		t.Fatal(err)
	}
	first := version.Projection{Ranks: []version.Ranks{{From: 0, To: 2}}}
	for i := range 10 {
		for range 3 {
			if _, err := g.GetProjection(k, first); err != nil {
				t.Fatal(err)
			}
		}
		e := &version.Edit{Kind: version.SortedSet}
		for j := range 1 + i%3 {
			e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Appendf(nil, "new %d %d", i, j), Value: fmt.Append(nil, -i*10-j)})
		}
		ops, err := g.update(
			Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Edit, Edit: e}},
			Update{Key: k, Projection: first, Operation: &asked{Projection: first}}, Update{Key: k, Operation: &asked{Projection: first}})
		if err != nil {
			t.Fatal(err)
		}
		if a, b := ops[1].Operation.(*asked).said, ops[2].Operation.(*asked).said; a != b {
			t.Errorf("a writer finds\n%s\nand the whole set says\n%s", a, b)
		}
	}
}

// Readers see the members of one state, and never an earlier state than before, while others
// write. The set is a queue: each new member removes the first one.
func TestMembersWhileWritten(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, n := range []int{500, 5000} {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		k := keyOf(1)
		e := &version.Edit{Kind: version.SortedSet}
		for i := range n {
			e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Appendf(nil, "job %020d", i), Value: fmt.Append(nil, i)})
		}
		if _, err := g.update(Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Edit, Edit: e}}); err != nil {
			t.Fatal(err)
		}
		passed, done := 2000, make(chan struct{})
		go func() {
			defer close(done)
			for i := range passed {
				next := &version.Edit{Kind: version.SortedSet, Changes: []version.FieldChange{
					{Name: fmt.Appendf(nil, "job %020d", i)},
					{Name: fmt.Appendf(nil, "job %020d", n+i), Value: fmt.Append(nil, n+i)},
				}}
				part := version.Projection{Kind: version.SortedSet, Names: [][]byte{next.Changes[0].Name, next.Changes[1].Name}}
				if _, err := g.update(Update{Key: k, Projection: part, Operation: &always{Kind: Edit, Edit: next}}); err != nil {
					t.Error(err)
				}
			}
		}()
		first := 0 // member, when the last reader looked
		for i, over := 0, false; !over; i++ {
			select {
			case <-done:
				over = true
			default:
			}
			read := func(p version.Projection) version.Members {
				c, err := g.GetProjection(k, p)
				if err != nil {
					t.Fatal(err)
				}
				v, _ := c.View(g.now())
				return v.Members()
			}
			at := i * 7919 % (n - 2)
			m := read(version.Projection{Ranks: []version.Ranks{{From: at, To: at + 2}}})
			now := int(m.At(at).Score) - at
			if now < first || over && now != passed || int(m.At(at+2).Score) != now+at+2 {
				t.Fatalf("of %d members from %d on, numbers %d and %d have the scores %v and %v", n, first, at, at+2, m.At(at).Score, m.At(at+2).Score)
			}
			some := now + i*31%n
			name := fmt.Appendf(nil, "job %020d", some)
			m = read(version.Projection{RankOf: name})
			rank, ok := m.Rank(name)
			if first = some - rank; ok && first < now || !ok && (over || some >= passed) {
				t.Fatalf("of %d members from %d on, %d has number %d (%v)", n, now, some, rank, ok)
			}
			if !ok {
				first = now
			}
		}
		head, err := g.Head(k)
		if err != nil {
			t.Fatal(err)
		}
		if m, ok := zset.ParsePosition(celltest.Head(head).FirstPosition()); !ok || int(m.Score) < passed-collection.FirstPositionEvery {
			t.Errorf("the first member is said to be at %x, after %d have gone", celltest.Head(head).FirstPosition(), passed)
		}
	}
}

// BenchmarkSortedSet sets scores in sets of some sizes, in batches of 16, beside INCR.
func BenchmarkSortedSet(b *testing.B) {
	const keys = 256
	b.Run("INCR", func(b *testing.B) {
		benchUpdates(b, benchRig(b, storage.Interval, cache.DefaultBytes), func(i int) Update { return incr(keyOf(i%keys), 1) })
	})
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			g := benchRig(b, storage.Interval, cache.DefaultBytes)
			for i := range keys {
				if _, err := g.update(addMembers(keyOf(i), n)); err != nil {
					b.Fatal(err)
				}
			}
			benchUpdates(b, g, func(i int) Update { return setScore(keyOf(i%keys), i*7919%n, i%1000) })
		})
	}
}

// BenchmarkMembers looks for members of a large set, while its scores change, beside GET of one that is in no cache.
func BenchmarkMembers(b *testing.B) {
	for _, n := range []int{1000, 1_000_000} {
		for _, busy := range []bool{false, true} {
			g := benchRig(b, storage.Interval, cache.DefaultBytes)
			k := keyOf(1)
			if _, err := g.update(addMembers(k, n)); err != nil {
				b.Fatal(err)
			}
			done, ended := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(ended)
				for i := 0; busy; i++ {
					select {
					case <-done:
						return
					default:
					}
					if _, err := g.update(setScore(k, i*7919%n, i%n)); err != nil {
						b.Error(err)
					}
				}
			}()
			for _, q := range []struct {
				name string
				part func(i int) version.Projection
			}{
				{"ZRANGE", func(i int) version.Projection {
					return version.Projection{Ranks: []version.Ranks{{From: i, To: i + 9}}}
				}},
				{"ZREVRANGE 0 9", func(int) version.Projection { return version.Projection{Ranks: []version.Ranks{{From: -10, To: -1}}} }},
				{"ZRANK", func(i int) version.Projection { return version.Projection{RankOf: fmt.Append(nil, i)} }},
				{"ZRANGEBYSCORE", func(i int) version.Projection {
					return version.Projection{Ranges: []zset.Range{{From: zset.Bound{Score: float64(i)}, To: zset.Bound{None: true}, Limit: 1}}}
				}},
				{"ZCOUNT", func(i int) version.Projection {
					return version.Projection{Ranges: []zset.Range{{From: zset.Bound{Score: float64(i)}, To: zset.Bound{None: true}, Count: true}}}
				}},
			} {
				b.Run(fmt.Sprint(n, " busy=", busy, " ", q.name), func(b *testing.B) {
					i := 0
					began := processorTime()
					for b.Loop() {
						if _, err := g.GetProjection(k, q.part(i*7919%n)); err != nil {
							b.Fatal(err)
						}
						i++
					}
					b.ReportMetric(float64(processorTime()-began)/float64(b.N), "cpu-ns/op")
				})
			}
			close(done)
			<-ended
		}
	}
}
