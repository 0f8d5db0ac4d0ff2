package merkle

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// LiveBytes leaves out expired keys of all databases: those that were stored before the histogram
// was filled, and those written later; also after a restart.
func TestLiveBytesFollowExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		so := storage.Options{FS: vfs.NewMem()}
		g := start(t, so, 2)
		defer func() { g.close() }()
		ends := map[place]time.Time{}
		put := func(key int, ttl time.Duration) {
			at := placeOf(key)
			at.db = uint8(key % 3)
			ends[at] = time.Now().Add(ttl)
			must(t, g.write(write{at, nil}, write{at, &version.Write{Value: make([]byte, 100), Expiry: ends[at].UnixMilli()}}))
		}
		check := func(after time.Duration) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			want := int64(0)
			for at, end := range ends {
				if end.After(time.Now()) {
					want += int64(KeyOverhead + len(fmt.Sprint("k", at.key)) + 100)
				}
			}
			if got, exact := g.LiveBytes(time.Now().UnixMilli()); got != want || !exact {
				t.Fatalf("%d bytes (exact: %v), want %d", got, exact, want)
			}
		}
		for key := range 30 {
			put(key, time.Duration(key+1)*time.Second)
		}
		time.Sleep(3 * time.Second)
		g.TrackExpiredBytes(true)
		check(0)
		put(1, time.Minute) // had expired
		put(20, time.Second)
		put(40, time.Second)
		check(5 * time.Second)

		g.close()
		g = start(t, so, 3)
		g.TrackExpiredBytes(true)
		check(5 * time.Second)
		w := g.Writer(0)
		g.lanes[0].Lock()
		w.Replace(0, g.Summary(0))
		w.Row()
		w.End(nil)
		g.lanes[0].Unlock()
		check(histogramCheck + time.Second)

		g.TrackExpiredBytes(false)
		synctest.Wait()
		if got, exact := g.LiveBytes(time.Now().UnixMilli()); exact || got != g.StoredBytes() {
			t.Errorf("without tracking: %d bytes, exact: %v", got, exact)
		}
	})
}

func TestHistogramIsRenewedBeforeItsSpanEnds(t *testing.T) {
	t.Parallel()
	h, span := &expiryHistogram{begin: 1000}, histogramSpan.Milliseconds()
	h.add(keySize{1, 500})
	h.add(keySize{10, 1001})
	h.add(keySize{100, 1000 + span})
	h.add(keySize{1000, version.Forever})
	for now, want := range map[int64]int64{1000: 1, 1249: 1, 1250: 11, 10 * span: 11} {
		if got := h.expiredBy(now); got != want {
			t.Errorf("at %d: %d bytes have expired, want %d", now, got, want)
		}
	}
	if h.needsRenewal(1000+span/2) || !h.needsRenewal(1001+span/2) || !h.needsRenewal(999) {
		t.Error("it is not renewed exactly when it is half over, or the clock was set back")
	}
}
