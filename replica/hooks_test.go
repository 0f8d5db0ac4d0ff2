package replica

import (
	"bytes"
	"slices"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// The key hook is called for every stored key, from any source, once readers see it.
func TestKeyHook(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{Lanes: 2, Knobs: tablesFrom(1)})
	defer g.close()
	var mu sync.Mutex
	var heard []uint16
	watch := func(key wire.Key) {
		mu.Lock()
		defer mu.Unlock()
		heard = append(heard, key.Slot)
	}
	hears := func(what string, slots ...uint16) {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(heard)
		if !slices.Equal(slices.Compact(heard), slots) {
			t.Errorf("%s: heard of slots %v, want %v", what, heard, slots)
		}
		heard = nil
	}
	a, b := keyOf(1), keyOf(2)
	a.Slot, b.Slot = 1, 2
	if _, err := g.update(put(a, "v")); err != nil {
		t.Fatal(err)
	}
	hears("nobody watches")
	g.OnKeyChange(watch)
	ups, err := g.update(put(a, "v"), put(b, "v"))
	if err != nil {
		t.Fatal(err)
	}
	hears("writes", 1, 2)
	for _, owner := range []string{"", "n9"} {
		c := keyOf(3)
		c.Slot = 3
		done := make(chan error, 1)
		g.Apply(&ApplyBatch{For: owner, Cells: []wire.KeyedCell{{Key: c, Cell: ups[0].Next}}, Done: func(err error) { done <- err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		hears("a cell from elsewhere, for "+owner, 3)
	}
	g.OnKeyChange(nil)
	if _, err := g.update(put(a, "w")); err != nil {
		t.Fatal(err)
	}
	hears("nobody watches any more")
}

// The change hook is called for every stored key, and the writer is answered only after the
// hook's channel is closed.
func TestChangeHook(t *testing.T) {
	t.Parallel()
	for _, mode := range []storage.Durability{storage.Interval, storage.One, storage.Always} {
		g := startRig(t, storage.Options{Durability: mode}, Options{Lanes: 1, Knobs: tablesFrom(1)})
		news, heard := make(chan wire.ChangeBatch, 10), make(chan struct{})
		g.OnChanges(func(n *wire.ChangeBatch) <-chan struct{} {
			n = &wire.ChangeBatch{Changes: slices.Clone(n.Changes)}
			for i := range n.Changes {
				n.Changes[i].Key.Key = bytes.Clone(n.Changes[i].Key.Key)
			}
			news <- *n
			return heard
		})
		is := func(what string, want ...wire.Change) {
			t.Helper()
			if n := <-news; !slices.EqualFunc(n.Changes, want, func(a, b wire.Change) bool {
				return string(a.Key.Key) == string(b.Key.Key) && a.Key.Slot == b.Key.Slot && a.End == version.Forever && a.By == b.By &&
					a.Source == b.Source && a.From == 0 && a.To != 0
			}) {
				t.Errorf("%v, %s: %+v, want %+v", mode, what, n.Changes, want)
			}
		}
		a, b := put(keyOf(1), "v"), put(keyOf(2), "v")
		a.By = 7
		again := put(keyOf(2), "w")
		again.By = 7
		answered := make(chan error, 1)
		batch := &UpdateBatch{Ops: []Update{a, b, again}, Durable: func(err error) { answered <- err }}
		g.Update(batch)
		is("writes", wire.Change{Key: keyOf(1), By: 7, Source: wire.Origin}, wire.Change{Key: keyOf(2), Source: wire.Origin})
		select {
		case <-answered:
			t.Errorf("%v: the write is answered before others have heard of it", mode)
		default:
		}
		close(heard)
		if err := <-answered; err != nil {
			t.Fatal(err)
		}
		if batch.Ops[0].Announced != heard {
			t.Errorf("%v: the writer cannot wait for those who hear of it", mode)
		}
		cell := batch.Ops[0].Next
		for owner, source := range map[string]wire.Source{"": wire.Replicated, "n9": wire.Hint} {
			done := make(chan error, 1)
			g.Apply(&ApplyBatch{For: owner, Cells: []wire.KeyedCell{{Key: keyOf(3), Cell: cell}}, Done: func(err error) { done <- err }})
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			is("a cell from elsewhere, for "+owner, wire.Change{Key: keyOf(3), Source: source})
		}
		g.close()
	}
}
