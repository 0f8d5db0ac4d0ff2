package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

const expiryEpoch = 1_000_000 // Unix ms at which the clocks of these tests start

// manualClock returns options with a clock that only the test moves.
func manualClock() (Options, *atomic.Int64) {
	now := new(atomic.Int64)
	now.Store(expiryEpoch)
	return Options{Lanes: 1, Knobs: tablesFrom(1), Now: func() time.Time { return time.UnixMilli(now.Load()) }}, now
}

// changeFields returns the write that makes a change to each of n fields, from the field with the
// number from on.
func changeFields(k wire.Key, from, n int, change func(i int) version.FieldChange) Update {
	e, p := version.Edit{Kind: version.Hash}, version.Projection{Kind: version.Hash}
	for i := from; i < from+n; i++ {
		c := change(i)
		c.Name = fmt.Appendf(nil, "a field with a long name, so that few make a large hash: %d", i)
		e.Changes, p.Names = append(e.Changes, c), append(p.Names, c.Name)
	}
	return Update{Key: k, Projection: p, Operation: &always{Kind: Edit, Edit: &e}}
}

func expiringAt(at func(i int) int64) func(int) version.FieldChange {
	return func(i int) version.FieldChange { return version.FieldChange{Value: []byte("1"), Expiry: at(i)} }
}

// removeExpired returns the write that removes at most limit expired fields of a large hash.
func removeExpired(k wire.Key, limit int) Update {
	return Update{Key: k, Projection: version.Projection{Head: true, Expired: limit}, Operation: decide(func(c *version.Cell, now int64) (Change, error) {
		e := version.Edit{Kind: version.Hash, OnlyExpired: true}
		for name := range c.ExpiredFields(now) {
			e.Changes = append(e.Changes, version.FieldChange{Name: name})
		}
		if len(e.Changes) == 0 {
			return Change{}, nil
		}
		return Change{Kind: Edit, Edit: &e}, nil
	})}
}

// hashFacts is what a head has to know as well as the whole hash does.
type hashFacts struct {
	length   int
	exists   bool
	expiries version.FieldExpiries
}

func factsOf(c *version.Cell, now int64) hashFacts {
	f := hashFacts{exists: c.End() > now, expiries: c.FieldExpiries()}
	if v, ok := c.View(now); ok {
		f.length = v.Len()
	}
	return f
}

func (f *hashFacts) Run(tx *CellTx) error {
	*f = factsOf(tx.Cell(), tx.Now())
	return nil
}

var counted = version.Projection{Head: true, Counted: true}

// checkExpiries compares all that a replica derives from a hash's expiries with the whole hash.
func (g *rig) checkExpiries(k wire.Key) {
	g.t.Helper()
	now := g.now()
	want := factsOf(g.get(k), now)
	head, err := g.GetProjection(k, counted)
	if got := factsOf(head, now); err != nil || got != want {
		g.t.Fatalf("a reader finds %+v (%v), and the whole hash says %+v", got, err, want)
	}
	s, err := g.Snapshot(k)
	if err != nil {
		g.t.Fatal(err)
	}
	defer s.Close()
	if got := factsOf(s.CountedHead(now), now); s.Err() != nil || got != want {
		g.t.Fatalf("a snapshot finds %+v (%v), and the whole hash says %+v", got, s.Err(), want)
	}
	g.checkOrders()
	g.checkKeyCount(k)
	if ok, err := g.Expiring().Check(context.Background(), k.Slot); err != nil || !ok {
		g.t.Fatalf("the index of expiring hashes does not match the cells (%v)", err)
	}
	if first := want.expiries.Earliest; first > 0 && !g.Expiring().IsDue(k.Slot, first) {
		g.t.Fatalf("the slot is not due when its first field expires")
	}
}

// checkKeyCount compares the Merkle tree's count of a slot with its only key, unless that has expired.
func (g *rig) checkKeyCount(k wire.Key) {
	g.t.Helper()
	var want wire.KeyCount
	want.AddCell(g.get(k), g.now())
	if got, sure := g.Keys(k.Slot, k.DB, g.now(), g.now()); (sure || want.Live > 0) && got != want {
		g.t.Fatalf("the slot counts %+v, and the whole hash says %+v", got, want)
	}
}

// drawFieldWrite draws a write to a hash whose fields may expire.
func drawFieldWrite(t *rapid.T, k wire.Key, now int64) Update {
	from, n := rapid.IntRange(0, 150).Draw(t, "from"), rapid.SampledFrom([]int{1, 1, 30, 150}).Draw(t, "fields")
	at, step := now+rapid.Int64Range(1, 200).Draw(t, "ttl"), rapid.Int64Range(0, 1).Draw(t, "step")
	switch rapid.IntRange(0, 11).Draw(t, "write") {
	case 0:
		return Update{Key: k, Projection: version.Projection{Head: true}, Operation: &always{Kind: Delete}}
	case 1:
		return changeFields(k, from, n, expiringAt(func(int) int64 { return 0 }))
	case 2, 3:
		return changeFields(k, from, n, func(int) version.FieldChange { return version.FieldChange{} })
	case 4:
		return changeFields(k, from, n, func(int) version.FieldChange { return version.FieldChange{Add: true, By: 1} })
	case 5, 6:
		return removeExpired(k, n)
	case 7: // the key's own expiry
		u := changeFields(k, from, 1, expiringAt(func(int) int64 { return at }))
		changeOf(u).Edit.Expires, changeOf(u).Edit.Expiry = true, at+100
		return u
	}
	return changeFields(k, from, n, expiringAt(func(i int) int64 { return at + step*int64(i-from) }))
}

// The length and the end of a hash with expiring fields are exact, however its writes are batched,
// after a crash, and on a replica that gets the hash by any of the ways in which cells travel.
func TestExpiringFields(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o, now := manualClock()
		fs, k := vfs.NewCrashableMem(), keyOf(1)
		g, other := startRig(t, storage.Options{FS: fs}, o), startRig(t, storage.Options{}, o)
		defer other.close()
		defer func() { g.close() }()
		for range rapid.IntRange(1, 6).Draw(t, "batches") {
			var ops []Update
			for range rapid.IntRange(1, 4).Draw(t, "writes") {
				ops = append(ops, drawFieldWrite(t, k, now.Load()))
			}
			var fromHead, fromAll hashFacts
			ops, err := g.update(append(ops, Update{Key: k, Projection: counted, Operation: &fromHead}, Update{Key: k, Operation: &fromAll})...)
			if err != nil || fromHead != fromAll {
				t.Fatalf("a writer finds %+v (%v), and the whole hash says %+v", fromHead, err, fromAll)
			}
			sendHash(t, g, other, k, ops)
			if rapid.IntRange(0, 5).Draw(t, "crash") == 0 {
				fs = fs.CrashClone(vfs.CrashCloneCfg{})
				g.close()
				g = startRig(t, storage.Options{FS: fs}, o)
			}
			now.Add(rapid.Int64Range(0, 150).Draw(t, "pause"))
			g.checkExpiries(k)
			other.checkExpiries(k)
		}
	})
}

// sendHash gives another replica a hash's last writes, or its state, or nothing.
func sendHash(t *rapid.T, from, to *rig, k wire.Key, ops []Update) {
	var err error
	switch head, _ := from.Head(k); rapid.IntRange(0, 4).Draw(t, "way") {
	case 0:
		err = to.Ingest(from.handOver(k.Slot, k.Slot, nil), time.Now())
	case 1:
		if head.IsHead() {
			err = to.PullCollection(context.Background(), k, pagesOf(from, k, 2000, func() {}))
		}
	case 2, 3:
		for i := 0; i < len(ops) && err == nil; i++ {
			if ops[i].Delta.Cell() != nil {
				err = to.apply(wire.KeyedCell{Key: k, Cell: ops[i].Delta.Cell()})
			}
		}
	}
	if err != nil && err != ErrGenerations {
		t.Fatal(err)
	}
}

// countedRows counts the rows that a loader reads from the store.
type countedRows struct {
	collection.StoredRows
	n int
}

func (c *countedRows) Walk(from, to []byte, back bool, fn storage.Visit) error {
	return c.StoredRows.Walk(from, to, back, func(row, value []byte, damaged error) (bool, error) {
		c.n++
		return fn(row, value, damaged)
	})
}

func (g *rig) countingLoader(k wire.Key, head *version.Cell) (*collection.Loader, *countedRows) {
	row, rows := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), &countedRows{StoredRows: collection.StoredRows{From: g.store}}
	return &collection.Loader{Row: row, Head: celltest.Head(head), Stored: head, Rows: rows, Indexes: &g.indexes, Knobs: &g.Knobs, Now: g.now()}, rows
}

// loadCounting returns a key's head with a projection loaded, and how many rows were walked for that.
func (g *rig) loadCounting(k wire.Key, p version.Projection) (*version.Cell, int) {
	g.t.Helper()
	head, err := g.Head(k)
	if err != nil {
		g.t.Fatal(err)
	}
	l, rows := g.countingLoader(k, head)
	if head, err = l.Load(p); err != nil {
		g.t.Fatal(err)
	}
	return head, rows.n
}

// Only the first count of a large hash's fields walks past the expired ones. After that, neither the
// length nor a batch of expired fields costs more than two blocks of the rank index.
func TestCostOfExpiredFields(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const fields = 20_000
	most := 2 * (knobs.Default().MarkSpacing + 1)
	for name, step := range map[string]int64{"one by one": 1, "at once": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, now := manualClock()
			g, k := startRig(t, storage.Options{}, o), keyOf(1)
			defer g.close()
			_, err := g.update(changeFields(k, 0, fields, expiringAt(func(i int) int64 { return expiryEpoch + 1 + step*int64(i) })),
				changeFields(k, fields, 1, expiringAt(func(int) int64 { return expiryEpoch + 2*fields })))
			if err != nil {
				t.Fatal(err)
			}
			if _, rows := g.loadCounting(k, counted); rows > 0 {
				t.Errorf("no field has expired, and the length takes %d rows", rows)
			}
			now.Add(fields / 2)
			g.loadCounting(k, counted)
			for range 10 {
				now.Add(100)
				head, rows := g.loadCounting(k, counted)
				want := 1 + int(step*(expiryEpoch+fields-now.Load()))
				if got := factsOf(head, now.Load()).length; got != want || rows > most {
					t.Fatalf("the length is %d after %d rows, want %d after at most %d", got, rows, want, most)
				}
				head, rows = g.loadCounting(k, version.Projection{Head: true, Expired: 200})
				if n := len(slices.Collect(head.ExpiredFields(now.Load()))); n != 200 || rows > most {
					t.Fatalf("%d expired fields take %d rows, want 200 in at most %d", n, rows, most)
				}
				if _, err := g.update(removeExpired(k, 200)); err != nil {
					t.Fatal(err)
				}
			}
			head, _ := g.loadCounting(k, version.Projection{Kind: version.Hash, Count: 16, MinVisible: 1})
			if v, _ := head.View(now.Load()); v.Loaded().Len() == 0 || len(celltest.Head(head).Loaded()) > 16 {
				t.Errorf("a sample has %d fields, of which %d are visible", len(celltest.Head(head).Loaded()), v.Loaded().Len())
			}
		})
	}
}

// A count that is cut short leaves its progress in the rank index, where any other reader finds it.
func TestCountsShareTheirWalk(t *testing.T) {
	t.Parallel()
	const fields, step = 10_000, 2048
	o, now := manualClock()
	g, k := startRig(t, storage.Options{}, o), keyOf(1)
	defer g.close()
	if _, err := g.update(changeFields(k, 0, fields+1, expiringAt(func(i int) int64 { return expiryEpoch + 1 + int64(i) }))); err != nil {
		t.Fatal(err)
	}
	now.Add(fields)
	head, _ := g.Head(k)
	for range 2 * fields / step {
		l, rows := g.countingLoader(k, head)
		l.MaxCounted = step
		got, err := l.Load(counted)
		if rows.n > step+g.Knobs.MarkSpacing+1 {
			t.Fatalf("a step of %d reads %d rows", step, rows.n)
		}
		if errors.Is(err, collection.ErrPartlyCounted) {
			continue
		}
		if n := factsOf(got, now.Load()).length; err != nil || n != 1 {
			t.Fatalf("the length is %d (%v), want 1", n, err)
		}
		return
	}
	t.Error("each step begins anew")
}

// The field from which a peer learns the key's type is found without a walk past the expired ones.
func TestPeerSampleAmongExpiredFields(t *testing.T) {
	t.Parallel()
	const fields = 10_000
	o, now := manualClock()
	g, k := startRig(t, storage.Options{}, o), keyOf(1)
	defer g.close()
	_, err := g.update(changeFields(k, 0, fields, expiringAt(func(int) int64 { return expiryEpoch + 1 })),
		changeFields(k, fields, 1, expiringAt(func(int) int64 { return expiryEpoch + 2 })))
	if err != nil {
		t.Fatal(err)
	}
	g.halt() // background work would add to the store's count of rows
	now.Add(1)
	head, _ := g.Head(k)
	before := g.store.Metrics().RowsRead
	got, _, err := g.collections.LoadForPeer(k, celltest.Head(head), [][]byte{[]byte("absent")})
	rows := g.store.Metrics().RowsRead - before
	if v, _ := got.View(now.Load()); err != nil || v.Loaded().Len() != 1 || rows > fields/4 {
		t.Errorf("%d visible fields after %d rows (%v)", v.Loaded().Len(), rows, err)
	}
}

// A scrub restores the rows by which expired fields are found, and a dropped hash leaves none.
func TestScrubRestoresExpiryRows(t *testing.T) {
	t.Parallel()
	o, now := manualClock()
	g, k := startRig(t, storage.Options{}, o), keyOf(1)
	defer g.close()
	if _, err := g.update(changeFields(k, 0, 200, expiringAt(func(i int) int64 { return expiryEpoch + 1 + int64(i) }))); err != nil {
		t.Fatal(err)
	}
	head, _ := g.Head(k)
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	b := g.store.NewBatch()
	b.DeleteRange(rowkey.OrderRows(row, celltest.Head(head).RowSet()))
	b.Delete(rowkey.Expiring(row, expiryEpoch+1))
	b.Set(rowkey.Expiring(row, expiryEpoch+7), nil)
	if err := g.store.Write(b); err != nil {
		t.Fatal(err)
	}
	g.scrub(k.Slot)
	g.scrub(k.Slot) // after the lane has stored the hash
	now.Add(100)
	g.checkExpiries(k)
	if err := g.ClearRange(context.Background(), k.Slot, k.Slot); err != nil {
		t.Fatal(err)
	}
	g.checkExpiries(k)
}
