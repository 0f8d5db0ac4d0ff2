package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// rig is a running replica over a store of its own.
type rig struct {
	*Replica
	t     rapid.TB
	store *storage.Store
	stop  context.CancelFunc
	done  sync.WaitGroup
}

// startRig opens a store, in memory unless so says otherwise, and runs a
// replica over it. The caller closes it.
func startRig(t rapid.TB, so storage.Options, o Options) *rig {
	t.Helper()
	if so.Dir == "" {
		so.Dir = "data"
	}
	if so.FS == nil {
		so.FS = vfs.NewMem()
	}
	if so.MemTableBytes == 0 {
		so.MemTableBytes = 256 << 10
	}
	store, err := storage.Open(so)
	if err != nil {
		t.Fatal(err)
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = 4 << 20
	}
	o.Store = store
	g := &rig{Replica: New(o), t: t, store: store}
	g.run()
	return g
}

func (g *rig) run() {
	var ctx context.Context
	ctx, g.stop = context.WithCancel(context.Background())
	g.done.Go(func() { _ = g.Run(ctx) })
	g.done.Go(func() { _ = g.store.Run(ctx) })
}

// pause replaces the running replica by a new one. Work for it is queued until resume is
// called, and is then done at once.
func (g *rig) pause(o Options) (resume func()) {
	g.halt()
	o.Store = g.store
	g.Replica = New(o)
	return g.run
}

// halt ends the replica without closing the store.
func (g *rig) halt() {
	g.stop()
	g.done.Wait()
	if n := g.cache.Stats().Open; n != 0 {
		g.t.Fatalf("%d gates of the cache were left open", n)
	}
	g.checkTree()
	g.checkOrders()
}

func (g *rig) close() {
	g.t.Helper()
	g.halt()
	if err := g.store.Close(); err != nil {
		g.t.Fatal(err)
	}
}

// update runs ops as one batch and waits until they are durable.
func (g *rig) update(ops ...Update) ([]Update, error) {
	b, wait := waited(ops)
	g.Update(b)
	return b.Ops, wait()
}

// errNotApplied marks a batch that was refused whole.
var errNotApplied = errors.New("not applied")

// waited returns a batch and a function that waits for its end. It checks that the callbacks
// come once and in order.
func waited(ops []Update) (*UpdateBatch, func() error) {
	applied, ended := false, make(chan error, 1)
	b := &UpdateBatch{Ops: ops}
	b.Applied = func() {
		if applied {
			panic("applied twice")
		}
		applied = true
	}
	b.Durable = func(err error) {
		switch {
		case !applied && err == nil:
			err = errors.New("durable but not applied")
		case !applied:
			err = fmt.Errorf("%w: %w", errNotApplied, err)
		}
		ended <- err
		close(ended) // a second call panics
	}
	return b, func() error { return <-ended }
}

// apply merges cells and waits.
func (g *rig) apply(cells ...wire.KeyedCell) error {
	done := make(chan error, 1)
	g.Apply(&ApplyBatch{Cells: cells, Done: func(err error) { done <- err; close(done) }})
	return <-done
}

func (g *rig) get(k wire.Key) *version.Cell {
	g.t.Helper()
	c, err := g.Get(k)
	if err != nil {
		g.t.Fatal(err)
	}
	return c
}

func (g *rig) value(k wire.Key) string {
	g.t.Helper()
	s, ok := g.get(k).Winner(g.now())
	if !ok {
		return "(nil)"
	}
	return string(s.Value)
}

func keyOf(i int) wire.Key {
	return wire.Key{Slot: uint16(i*37) % storage.Slots, Key: fmt.Appendf(nil, "key:%d", i)}
}

func put(k wire.Key, value string) Update {
	return Update{Key: k, Operation: &always{Kind: Put, Value: []byte(value)}, Bytes: len(value)}
}

func incr(k wire.Key, by int64) Update {
	return Update{Key: k, Operation: &always{Kind: Incr, By: by}}
}

// covers reports whether a holds everything that b does.
func covers(a, b *version.Cell) bool {
	return celltest.Merge(a, b).Digest() == a.Digest()
}

// foreign is the replica of one cell at another node.
type foreign struct {
	cell  *version.Cell
	actor vclock.Actor
	clock *hlc.Clock
	max   int // pairs in a clock
}

func newForeign(id uint64, clockMax int) *foreign {
	return &foreign{actor: vclock.Actor{ID: id}, clock: hlc.NewClock(nil), max: clockMax}
}

func (f *foreign) mint() version.Mint {
	return version.Mint{Actor: f.actor, Time: f.clock.Now(), Now: f.clock.WallMillis(), ClockMax: f.max}
}

func (f *foreign) put(t rapid.TB, value string) {
	next, _, _, err := f.cell.Put(f.mint(), version.Write{Value: []byte(value)})
	if err != nil {
		t.Fatal(err)
	}
	f.cell = next
}

func (f *foreign) incr(t rapid.TB, by int64) {
	next, _, _, err := f.cell.Increment(f.mint(), by)
	if err != nil {
		t.Fatal(err)
	}
	f.cell = next
}

// eachMode runs fn once for each durability mode.
func eachMode(t *testing.T, fn func(t *testing.T, mode storage.Durability)) {
	for _, mode := range []storage.Durability{storage.Always, storage.One, storage.Interval} {
		t.Run(mode.String(), func(t *testing.T) { fn(t, mode) })
	}
}

// decide is an operation that makes one change, which depends on the cell and the time.
type decide func(cur *version.Cell, now int64) (Change, error)

func (d decide) Run(tx *CellTx) error {
	c, err := d(tx.Cell(), tx.Now())
	if err != nil || c.Kind == 0 { // it leaves the cell as it is
		return err
	}
	return tx.Change(c)
}

// appendHint appends a KindHint request to dst.
func appendHint(dst []byte, owner string, must bool, cells []wire.KeyedCell) []byte {
	return wire.AppendHinted(dst, owner, must, wire.AppendApply(nil, cells))
}

// randomCell builds a cell by a few random writes of random actors.
func randomCell(t *rapid.T) *version.Cell {
	var c *version.Cell
	for i := range rapid.IntRange(1, 4).Draw(t, "writes") {
		m := version.Mint{
			Actor: vclock.Actor{ID: rapid.Uint64Range(1, 3).Draw(t, "actor")},
			Time:  hlc.TimestampAt(int64(1000 + i)),
			Now:   1000,
		}
		var next *version.Cell
		var err error
		if rapid.Bool().Draw(t, "incr") {
			next, _, _, err = c.Increment(m, rapid.Int64Range(-3, 3).Draw(t, "by"))
		}
		if next == nil || err != nil {
			w := version.Write{Value: rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "value")}
			if rapid.Bool().Draw(t, "sibling") {
				w.Context = &version.Context{}
			}
			if next, _, _, err = c.Put(m, w); err != nil {
				t.Fatal(err)
			}
		}
		c = next
	}
	return c
}

// idle is an operation that leaves its cell as it is.
var idle = decide(func(*version.Cell, int64) (Change, error) { return Change{}, nil })

// always is an operation that makes the same change whatever the cell is.
type always Change

func (c *always) Run(tx *CellTx) error { return tx.Change(Change(*c)) }

// changeOf returns the change of an update whose operation is always, to be looked at or altered.
func changeOf(u Update) *Change { return (*Change)(u.Operation.(*always)) }

// checkUntil is rapid.Check, repeated until shown returns true: a short run may not reach the
// case that the test is about.
func checkUntil(t *testing.T, shown func() bool, property func(*rapid.T)) {
	t.Helper()
	for round := range 20 {
		rapid.Check(t, func(t *rapid.T) {
			for range round { // with a fixed seed, each round would otherwise repeat the first one's cases
				rapid.Uint64().Draw(t, "skipped")
			}
			property(t)
		})
		if shown() || t.Failed() {
			return
		}
	}
	t.Error("the test shows nothing")
}
