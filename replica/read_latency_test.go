package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/storage"
)

// TestReadP99: ReadP99 measures reads of the store, but not those of the cache.
func TestReadP99(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer func() { g.close() }()
		if _, err := g.update(put(keyOf(1), "v"), put(keyOf(2), "v")); err != nil {
			t.Fatal(err)
		}
		g.pause(Options{})()
		if _, err := g.update(put(keyOf(1), "w")); err != nil {
			t.Fatal(err)
		}
		if g.ReadP99() == 0 {
			t.Error("the lane's read was not seen")
		}
		time.Sleep(time.Minute)
		_ = g.get(keyOf(1))
		if p := g.ReadP99(); p != 0 {
			t.Errorf("%v without a read of the store", p)
		}
		_ = g.get(keyOf(2))
		if g.ReadP99() == 0 {
			t.Error("a read was not seen")
		}
	})
}
