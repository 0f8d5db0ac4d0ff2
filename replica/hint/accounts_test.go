package hint

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
)

// TestTooManyOwners: a peer that invents names of owners cannot fill the memory.
func TestTooManyOwners(t *testing.T) {
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	a, lost, err := Open(store, 0, 0, slog.New(slog.DiscardHandler))
	if err != nil || lost > 0 {
		t.Fatal(lost, err)
	}
	for i := range maxOwners {
		if a.Owner(fmt.Sprint(i)) == nil {
			t.Fatalf("owner %d is refused", i)
		}
	}
	if a.Owner("more") != nil || a.Owner("0") == nil {
		t.Error("no bound, or an owner is forgotten")
	}
	if !slices.IsSortedFunc(a.All(), func(a, b *Owner) int { return cmp.Compare(a.name, b.name) }) {
		t.Error("not sorted")
	}
}

// A damaged list of marked owners stops no node, and its intact part still counts.
func TestDamagedMarks(t *testing.T) {
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	if err := store.PutMeta(metaFull, []byte("\x02\x02n2\x7fn3")); err != nil {
		t.Fatal(err)
	}
	a, _, err := Open(store, 0, 0, slog.New(slog.DiscardHandler))
	if s := a.Stats(); err != nil || len(s) != 1 || s[0].Owner != "n2" || !s[0].Full {
		t.Errorf("%+v, %v", s, err)
	}
}
