package replica

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// install has the replica prepare and commit the writes of a workspace's key, as its leader would.
func (g *rig) install(k *WorkKey) error {
	g.t.Helper()
	txn, ops := g.NewTxn(), []Update{}
	defer txn.Close(false)
	for _, delta := range k.Writes() {
		ops = append(ops, Update{Key: k.Key, Owner: true, Operation: &always{Kind: Install, Cell: delta, Minter: &k.Minter}})
	}
	b, wait := waited(ops)
	b.Txn = txn
	g.Update(b)
	if err := wait(); err != nil {
		g.t.Fatal(err)
	}
	if ops[0].Err != nil {
		return ops[0].Err
	}
	return commitAndWait(txn)
}

func setField(k wire.Key, name, value string) Update {
	edit := &version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: []byte(name), Value: []byte(value)}}}
	return Update{Key: k, Owner: true, Operation: &always{Kind: Edit, Edit: edit}, Projection: version.Projection{Kind: version.Hash, Names: [][]byte{[]byte(name)}}}
}

// A workspace blocks nobody and stores nothing, and notices a write to a key that it has used.
func TestWorkspaceIsPrivate(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	w := g.NewWorkspace(t.Context())
	defer w.Close()
	for _, k := range []wire.Key{keyOf(1), keyOf(2)} {
		if err := w.Run(g.Minter(), []Update{put(k, "private")}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := g.update(put(keyOf(1), "real")); err != nil || g.value(keyOf(1)) != "real" || g.get(keyOf(2)) != nil {
		t.Fatalf("beside the workspace (%v) the keys are %v and %v", err, g.get(keyOf(1)), g.get(keyOf(2)))
	}
	if err := w.Run(Minter{}, []Update{put(keyOf(2), "again")}); err != nil {
		t.Errorf("an unchanged key: %v", err)
	}
	if err := w.Run(Minter{}, []Update{put(keyOf(1), "again")}); err != ErrChanged {
		t.Errorf("a changed key: %v", err)
	}
}

// A key that is written again and again keeps about its net change.
func TestWorkspaceMergesDeltas(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	w := g.NewWorkspace(t.Context())
	defer w.Close()
	for i := range 10_000 {
		if err := w.Run(g.Minter(), []Update{setField(keyOf(1), string(rune('a'+i%20)), "value")}); err != nil {
			t.Fatal(err)
		}
	}
	if k := w.Keys[0]; len(k.deltas) > 8 || w.written > 8<<10 {
		t.Errorf("%d deltas of %d bytes", len(k.deltas), w.written)
	}
	if err := g.install(w.Keys[0]); err != nil || g.get(keyOf(1)).NumFields() != 20 {
		t.Errorf("the key is %v (%v)", g.get(keyOf(1)), err)
	}
}

// The rows of a large transaction take no more memory than it is charged for them.
func TestChangedFieldsTakeWhatIsCounted(t *testing.T) { // not parallel: it measures the heap
	const steps, atOnce = 20, 1000
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	w := g.NewWorkspace(t.Context())
	defer w.Close()
	heapAfterWrites := func(prefix string) int {
		for step := range steps {
			names := make([]string, atOnce)
			for i := range names {
				names[i] = fmt.Sprint(prefix, step*atOnce+i)
			}
			if err := w.Run(g.Minter(), []Update{editOf(keyOf(1), "1", names...)}); err != nil {
				t.Fatal(err)
			}
			w.Keys[0].deltas = nil // they count by their bytes
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // which empties the pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heapAfterWrites("a")
	if each := (heapAfterWrites("b") - before) / (steps * atOnce); each > budget.PerChangedElement {
		t.Errorf("a field takes %d bytes", each)
	}
}

// A replica installs no write whose dots it may have minted itself (invariant: unique dots).
func TestInstallChecksTheMinter(t *testing.T) {
	t.Parallel()
	k := keyOf(1)
	setMark := func(g *rig, counter uint64) {
		b := g.store.NewBatch()
		key := g.rowKey(new([]byte), nil, &k)
		b.SetCell(key.Row, g.get(k).Bytes(), storage.HighWater{Incarnation: g.store.Actor().Inc, Counter: counter})
		c, err := g.store.Apply(b, false)
		if err != nil || c.Wait() != nil {
			t.Fatal(err)
		}
		g.cache.Evict(key)
	}
	for name, meanwhile := range map[string]func(*rig){
		"nothing": nil,
		"a new incarnation": func(g *rig) {
			if _, err := g.store.NextIncarnation(); err != nil {
				t.Fatal(err)
			}
		},
		"a higher floor": func(g *rig) {
			b := g.store.NewBatch()
			b.SetFloor(k.Slot, 100)
			if c, err := g.store.Apply(b, false); err != nil || c.Wait() != nil {
				t.Fatal(err)
			}
		},
		"a mark that the cell does not show": func(g *rig) { setMark(g, 100) },
	} {
		g := startRig(t, storage.Options{}, Options{})
		if _, err := g.update(setField(k, "a", "1")); err != nil {
			t.Fatal(err)
		}
		w := g.NewWorkspace(t.Context())
		if err := w.Run(g.Minter(), []Update{setField(k, "b", "2")}); err != nil {
			t.Fatal(err)
		}
		var want error
		if meanwhile != nil {
			meanwhile(g)
			want = ErrChanged
		}
		if err := g.install(w.Keys[0]); err != want {
			t.Errorf("after %s: %v", name, err)
		}
		w.Close()
		g.close()
	}
}
