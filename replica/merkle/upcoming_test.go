package merkle

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Recounts of a full slot stay exact while keys are written, renewed and dropped, and most need no scan.
func TestRecountsFromUpcoming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, rounds = 10 * ScanShare, 150
		g, random := start(t, storage.Options{FS: vfs.NewMem()}, 1), rand.New(rand.NewPCG(1, 2))
		defer g.close()
		expiring := func(key int, within int64) write {
			return write{place{key: key}, &version.Write{Value: []byte("v"), Expiry: time.Now().UnixMilli() + random.Int64N(within)}}
		}
		for key := range keys {
			must(t, g.write(expiring(key, keys)))
		}
		listed := 0
		for range rounds {
			time.Sleep(time.Millisecond)
			if u := g.upcoming[0][0]; u != nil && u.horizon > time.Now().UnixMilli() {
				listed++
			}
			var recount sync.WaitGroup
			recount.Go(func() { must(t, g.recountSlot(t.Context(), 0, g.keysOf(0, 0))) })
			must(t, g.write(expiring(random.IntN(4), 5), expiring(random.IntN(keys), keys), write{at: place{key: random.IntN(4)}}))
			recount.Wait()
			g.checkKeys()
		}
		if listed < rounds*2/3 {
			t.Errorf("only %d of %d recounts have needed no scan", listed, rounds)
		}
	})
}
