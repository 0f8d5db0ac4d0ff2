package replica

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// ranges counts the ranges of all clocks of a cell.
func ranges(c *version.Cell) (n int) {
	for i := range c.Versions {
		for _, p := range c.Versions[i].Clock() {
			n += len(p.Extra) + min(1, int(p.Base))
		}
	}
	return n
}

// calendar is a wall clock that a test sets.
type calendar struct{ ms atomic.Int64 }

func (c *calendar) Now() time.Time { return time.UnixMilli(c.ms.Load()) }

// limit is one window of a rate limiter: a few INCRs, and EXPIRE after the first.
func (g *rig) limit(t *testing.T, k wire.Key, window time.Duration) {
	t.Helper()
	expire := Update{Key: k, Operation: decide(func(cur *version.Cell, now int64) (Change, error) {
		s, _ := cur.Winner(now)
		return Change{Kind: Put, Value: s.Value, Expiry: now + window.Milliseconds()}, nil
	})}
	ops, err := g.update(incr(k, 1), expire, incr(k, 1), incr(k, 1))
	if err != nil || ops[0].Number != 1 || ops[3].Number != 3 {
		t.Fatalf("a window counts from %d to %d, %v", ops[0].Number, ops[3].Number, err)
	}
}

// TestClocksStaySmall: keys that are written, deleted, expired and collected in a slot leave
// no gaps in the clocks of its other keys, nor in their own.
func TestClocksStaySmall(t *testing.T) {
	const rounds, window, most = 2000, time.Second, 200
	var date calendar
	date.ms.Store(1e12)
	g := startRig(t, storage.Options{Durability: storage.Interval}, Options{Now: date.Now})
	defer g.close()
	key := func(name string) wire.Key { return wire.Key{Slot: 5, Key: []byte(name)} }
	empty := &version.Context{}
	for i := range rounds {
		session, blind := put(key("session"), "s"), put(key("blind"), "b")
		changeOf(session).Expiry = date.Now().Add(time.Hour).UnixMilli()
		ops, err := g.update(put(key("stays"), "v"), session, del(key("session")), put(key("collected"), "s"), del(key("collected")), blind)
		if err != nil {
			t.Fatal(err)
		}
		// A writer that reuses the context it was given, and never reads.
		seen := empty.With(ops[5].Dot, 0)
		changeOf(blind).Context = &seen
		if _, err := g.update(blind); err != nil {
			t.Fatal(err)
		}
		g.limit(t, key("limit"), window)
		g.limit(t, key("gone"), window)
		date.ms.Add((window + ClockMargin).Milliseconds())
		for _, name := range []string{"collected", "gone"} {
			if k := key(name); !g.collect(t, k, g.get(k).Digest()) {
				t.Fatalf("round %d: %s is not collected", i, name)
			}
		}
		for _, name := range []string{"stays", "session", "limit", "blind"} {
			if c := g.get(key(name)); len(c.Bytes()) > most || ranges(c) > 2 {
				t.Fatalf("round %d: %s takes %d bytes, with %d ranges", i, name, len(c.Bytes()), ranges(c))
			}
		}
	}
	if n := g.store.Floor(5); n < rounds {
		t.Errorf("the floor is %d: nothing was tested", n)
	}
}

// format2 is a data directory in the format without high-water marks, after a hundred rounds of
// what TestClocksStaySmall does.
func format2(t *testing.T) vfs.FS {
	t.Helper()
	fs := vfs.NewMem()
	if err := fs.MkdirAll("data", 0o755); err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("testdata/format2/*")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		f, err := fs.Create(fs.PathJoin("data", filepath.Base(path)), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.Write(content)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return fs
}

// TestOldGapsHeal: after the next write of an owner, the clocks of old data have one range
// for each actor. This is true even if the node has crashed since, or if another node wrote
// first.
func TestOldGapsHeal(t *testing.T) {
	stays, limit := wire.Key{Slot: 5, Key: []byte("stays")}, wire.Key{Slot: 5, Key: []byte("limit")}
	for _, crashed := range []bool{false, true} {
		for _, merged := range []bool{false, true} {
			t.Run(fmt.Sprintf("crashed=%v/merged=%v", crashed, merged), func(t *testing.T) {
				fs := format2(t)
				if crashed {
					if err := fs.Remove(fs.PathJoin("data", "CLEAN")); err != nil {
						t.Fatal(err)
					}
				}
				g := startRig(t, storage.Options{FS: fs}, Options{})
				defer func() { g.close() }()
				if g.value(stays) != "99" || ranges(g.get(stays)) != 100 || ranges(g.get(limit)) < 100 {
					t.Fatalf("not the data that is expected: %s, %d ranges", g.value(stays), ranges(g.get(stays)))
				}
				wrote, highest := g.store.LegacyActor(), g.get(stays).Highest(g.store.LegacyActor())
				if merged {
					f := newForeign(7, 0)
					f.cell = g.get(stays)
					f.put(t, "another's")
					if err := g.apply(wire.KeyedCell{Key: stays, Cell: f.cell}); err != nil {
						t.Fatal(err)
					}
					g.close()
					g = startRig(t, storage.Options{FS: fs}, Options{})
				}
				u, v := put(stays, "new"), incr(limit, 1)
				u.Owner, v.Owner = true, true
				ops, err := g.update(u, v, u)
				if err != nil || ops[1].Number != 1 {
					t.Fatal(ops[1].Number, err)
				}
				if d := ops[0].Dot; d.Actor == wrote && d.Counter <= highest {
					t.Errorf("dot %v after %d", d, highest)
				}
				for _, k := range []wire.Key{stays, limit} {
					c := g.get(k)
					if pairs := len(c.Versions[0].Clock()); ranges(c) > pairs || len(c.Bytes()) > 250 {
						t.Errorf("%s still takes %d bytes, with %d ranges of %d actors", k.Key, len(c.Bytes()), ranges(c), pairs)
					}
				}
			})
		}
	}
}

// TestOldContextsHeal: the clocks that DPUT writes have one range per actor too, if the reader
// got its context from an owner that holds the cell that was read.
func TestOldContextsHeal(t *testing.T) {
	g := startRig(t, storage.Options{FS: format2(t)}, Options{})
	defer g.close()
	k := wire.Key{Slot: 5, Key: []byte("stays")}
	old := g.get(k)
	f := newForeign(7, 0)
	f.cell = old
	f.put(t, "another's")
	if x := g.ReadContext(k, f.cell); len(x.Past[0].Extra)+len(x.Past[1].Extra) < 90 {
		t.Errorf("a reader has seen more than this node holds, which fills gaps all the same: %v", x.Past)
	}
	x := g.ReadContext(k, old)
	u := put(k, "merged")
	changeOf(u).Context, u.Owner = &x, true
	if _, err := g.update(u); err != nil {
		t.Fatal(err)
	}
	if c := g.get(k); len(c.Versions) != 1 || ranges(c) > 2 || string(c.Versions[0].Value) != "merged" {
		t.Errorf("%d versions, %d ranges", len(c.Versions), ranges(c))
	}
}

// ownership is the history of one key at a node that is sometimes an owner and sometimes not.
// There are two other owners, neither of which ever has all writes of the key.
type ownership struct {
	t      *rapid.T
	g      *rig
	fs     *vfs.MemFS
	so     storage.Options
	owner  bool
	others [2]*foreign
	seen   map[vclock.Dot]map[vclock.Dot]bool // by dot: itself, and what its writer had seen
	old    []version.Context                  // contexts of readers; see had
	had    []map[vclock.Dot]bool
	filled bool
}

func (o *ownership) of(c *version.Cell) map[vclock.Dot]bool {
	out := map[vclock.Dot]bool{}
	if c != nil {
		for i := range c.Versions {
			maps.Copy(out, o.seen[c.Versions[i].Dot])
		}
	}
	return out
}

// check fails if a clock holds a write that its writer has not seen.
func (o *ownership) check(what string, past vclock.DotSet, had map[vclock.Dot]bool) {
	o.t.Helper()
	for d := range o.seen {
		if past.Contains(d) && !had[d] {
			o.t.Fatalf("%s has %v in its past, which was not seen", what, d)
		}
	}
}

func (o *ownership) wrote(c *version.Cell, had map[vclock.Dot]bool) {
	v := &c.Versions[0]
	if o.seen[v.Dot] != nil {
		o.t.Fatalf("%v was minted twice", v.Dot)
	}
	o.check(v.Dot.String(), v.Past, had)
	had[v.Dot] = true
	o.seen[v.Dot] = had
}

func (o *ownership) write() {
	k := keyOf(1)
	u, had := put(k, "mine"), o.of(o.g.get(k))
	u.Owner = o.owner
	if n := len(o.old); n > 0 && rapid.IntRange(0, 3).Draw(o.t, "with a context") == 0 {
		at := rapid.IntRange(0, n-1).Draw(o.t, "which")
		changeOf(u).Context, had = &o.old[at], maps.Clone(o.had[at])
	}
	spread := rapid.IntRange(0, 3).Draw(o.t, "spread")
	b, wait := waited([]Update{u})
	applied := b.Applied
	b.Applied = func() { // before the disk has it for certain
		applied()
		if spread < len(o.others) {
			o.others[spread].cell = celltest.Merge(o.others[spread].cell, b.Ops[0].Delta.Cell())
		}
	}
	o.g.Update(b)
	if err := errors.Join(wait(), b.Ops[0].Err); err != nil {
		o.t.Fatal(err)
	}
	o.wrote(b.Ops[0].Delta.Cell(), had)
}

func (o *ownership) take(f *foreign) {
	if f.cell == nil {
		return
	}
	if err := o.g.apply(wire.KeyedCell{Key: keyOf(1), Cell: f.cell}); err != nil {
		o.t.Fatal(err)
	}
}

// leave gives the node's cell to all other owners, and then drops it.
func (o *ownership) leave() {
	o.owner = false
	c := o.g.get(keyOf(1))
	if c == nil {
		return
	}
	for _, f := range o.others {
		f.cell = celltest.Merge(f.cell, c)
	}
	if n, err := o.g.drop("", wire.KeyedCell{Key: keyOf(1), Cell: c}); n != 1 || err != nil {
		o.t.Fatal(n, err)
	}
}

func (o *ownership) step() {
	f := o.others[rapid.IntRange(0, 1).Draw(o.t, "other")]
	switch rapid.IntRange(0, 11).Draw(o.t, "do") {
	case 0, 1, 2:
		o.write()
	case 3: // another key of the slot is dropped
		k := wire.Key{Slot: keyOf(1).Slot, Key: []byte("neighbour")}
		var ops []Update
		for range len(o.seen) + rapid.IntRange(1, 3).Draw(o.t, "jump") {
			ops = append(ops, put(k, "x"))
		}
		if _, err := o.g.update(ops...); err != nil {
			o.t.Fatal(err)
		}
		if n, err := o.g.drop("", wire.KeyedCell{Key: k, Cell: o.g.get(k)}); n != 1 || err != nil {
			o.t.Fatal(n, err)
		}
	case 4:
		had := o.of(f.cell)
		f.put(o.t, "another's")
		o.wrote(version.NewCell([]version.Version{f.cell.Versions[at(f.cell, f.actor)]}, nil), had)
	case 5:
		o.take(f)
	case 6:
		f.cell = celltest.Merge(f.cell, o.g.get(keyOf(1)))
	case 7, 8:
		c := o.g.get(keyOf(1))
		x := c.Context()
		if o.owner {
			x = o.g.fillGaps(keyOf(1), c, x)
			o.filled = o.filled || x.Token(nil) != c.Context().Token(nil)
		}
		o.check("a reader", x.Past, o.of(c))
		o.old, o.had = append(o.old, x), append(o.had, o.of(c))
	case 9:
		if o.owner || rapid.Bool().Draw(o.t, "stay away") {
			o.leave()
		} else {
			o.take(f)
			o.owner = true
			if err := o.g.Sync(); err != nil { // as a real node does before it is ready
				o.t.Fatal(err)
			}
		}
	default:
		o.restart(rapid.Bool().Draw(o.t, "crash"))
	}
}

// at returns the index of the newest version of an actor.
func at(c *version.Cell, a vclock.Actor) (newest int) {
	for i := range c.Versions {
		if c.Versions[i].Dot.Actor == a {
			newest = i
		}
	}
	return newest
}

func (o *ownership) restart(crash bool) {
	if crash {
		clone := o.fs.CrashClone(vfs.CrashCloneCfg{})
		o.g.close()
		o.fs, o.so.FS = clone, clone
	} else {
		o.g.close()
	}
	o.g = startRig(o.t, o.so, Options{})
}

// TestOwnersKnowTheirCounters (invariants: convergent merge, unique dots): the counters that an owner adds to a clock
// belong to writes that the clock's writer has seen, or to no write.
func TestOwnersKnowTheirCounters(t *testing.T) {
	testenv.Medium(t)
	filled := false
	checkUntil(t, func() bool { return filled }, func(t *rapid.T) {
		fs := vfs.NewCrashableMem()
		o := &ownership{t: t, fs: fs, owner: true, seen: map[vclock.Dot]map[vclock.Dot]bool{},
			so:     storage.Options{FS: fs, Durability: storage.Durability(rapid.IntRange(0, 2).Draw(t, "mode"))},
			others: [2]*foreign{newForeign(7, 0), newForeign(8, rapid.SampledFrom([]int{0, 1}).Draw(t, "clock-max"))},
		}
		o.g = startRig(t, o.so, Options{})
		defer func() { o.g.close() }()
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			o.step()
		}
		filled = filled || o.filled
	})
}
