package merkle

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// A slot's summary has the bytes of its keys and values. A key expires without a write, so it stays
// in that sum until it is collected. While a bound is set, a histogram of bytes by time of expiry
// tells how much of the sum has expired. A scan fills the histogram, and the lanes keep it exact.

const (
	// expiryBucket is how long an expired key may still count as live.
	expiryBucket = 250 * time.Millisecond
	// histogramSpan is how far ahead a histogram reaches. After half of it, a new one is filled.
	histogramSpan = 4 * time.Hour
	// histogramCheck is how often the maintainer compares the clock with the histogram's span.
	histogramCheck = 10 * time.Second
)

// KeyOverhead is what each key counts besides its name and values: about the size of its row's
// metadata. It is a constant so that a key counts the same on every node, whatever its history.
const KeyOverhead = 40

// DataBytes returns what a cell counts against max-data until it expires: its key, its values and
// [KeyOverhead]. A tombstone counts nothing. c may be a head, but must have its values.
func DataBytes(row []byte, c *version.Cell) int64 { return sizeOf(row, c).bytes }

// keySize is the bytes of a key and its values, and when the key ends ([version.Cell.End]).
type keySize struct{ bytes, end int64 }

func sizeOf(row []byte, c *version.Cell) keySize {
	end := c.End()
	if end == 0 {
		return keySize{}
	}
	return keySize{int64(KeyOverhead + rowkey.KeyLen(row) + c.DataBytes()), end}
}

// expiryHistogram sums bytes by the time at which they expire. Additions commute, so the scan and
// the lanes need no order between them.
type expiryHistogram struct {
	begin   int64 // Unix ms. Bucket i has expired at begin + i × expiryBucket.
	buckets [histogramSpan / expiryBucket]atomic.Int64
	void    atomic.Bool // a slot's summary was replaced, which the histogram has not followed
}

func (h *expiryHistogram) add(k keySize) {
	if width := expiryBucket.Milliseconds(); k.end <= h.begin+int64(len(h.buckets)-1)*width {
		h.buckets[max(0, (k.end-h.begin+width-1)/width)].Add(k.bytes)
	}
}

func (h *expiryHistogram) expiredBy(now int64) (bytes int64) {
	for i := range min(max(0, now-h.begin)/expiryBucket.Milliseconds()+1, int64(len(h.buckets))) {
		bytes += h.buckets[i].Load()
	}
	return bytes
}

// needsRenewal reports whether the histogram is void, half over, or ahead of a clock that was set back.
func (h *expiryHistogram) needsRenewal(now int64) bool {
	return h.void.Load() || now < h.begin || now-h.begin > histogramSpan.Milliseconds()/2
}

// dataBytes is the bytes of all slots.
type dataBytes struct {
	stored atomic.Int64

	tracking  atomic.Bool
	toggled   chan struct{}                   // holds a token after tracking has changed
	histogram atomic.Pointer[expiryHistogram] // nil unless it is complete
}

// LiveBytes returns the [DataBytes] of this replica's own cells at the Unix time now, in ms. Unless
// exact is true, that includes expired keys: see [Tree.TrackExpiredBytes].
func (t *Tree) LiveBytes(now int64) (bytes int64, exact bool) {
	h := t.data.histogram.Load()
	if h == nil {
		return t.data.stored.Load(), false
	}
	expired := h.expiredBy(now)
	return max(0, t.data.stored.Load()-expired), true
}

// SlotBytes returns the [DataBytes] of a slot's cells, including expired keys.
func (t *Tree) SlotBytes(slot uint16) int64 { return t.slots[slot].bytes.Load() }

// StoredBytes returns the sum of all [Tree.SlotBytes].
func (t *Tree) StoredBytes() int64 { return t.data.stored.Load() }

// TrackExpiredBytes says whether [Tree.LiveBytes] has to be exact. It becomes so after a scan of
// the slots in which keys may expire.
func (t *Tree) TrackExpiredBytes(on bool) {
	if t.data.tracking.Swap(on) != on {
		wakeup.Signal(t.data.toggled)
	}
}

func (t *Tree) setBytes(slot uint16, bytes int64) {
	t.data.stored.Add(bytes - t.slots[slot].bytes.Swap(bytes))
}

// resize replaces a key's size in a slot's change.
func (w *Writer) resize(n *slotChange, before, after keySize) {
	n.Bytes += after.bytes - before.bytes
	if len(w.histograms) > 0 {
		w.resized = append(w.resized, keySize{-before.bytes, before.end}, after)
	}
}

// publishBytes adds a batch's growth to the total, and its sizes to the histograms.
func (w *Writer) publishBytes(growth int64) {
	for _, h := range w.histograms {
		for _, k := range w.resized {
			h.add(k)
		}
	}
	if growth != 0 {
		w.tree.data.stored.Add(growth)
	}
}

// runHistograms keeps a histogram while expired bytes are tracked, until ctx ends.
func (k *Maintainer) runHistograms(ctx context.Context) {
	for {
		var check <-chan time.Time
		tracking, h := k.data.tracking.Load(), k.data.histogram.Load()
		if tracking {
			check = time.After(histogramCheck)
		}
		switch {
		case tracking && (h == nil || h.needsRenewal(k.o.Now())):
			if next, err := k.fillHistogram(ctx); err == nil {
				h = next
			} else if ctx.Err() == nil {
				k.o.Log.Warn("cannot recount expired keys", "err", err)
			}
			k.useHistogram(h)
		case !tracking && h != nil:
			k.useHistogram(nil)
		}
		select {
		case <-check:
		case <-k.data.toggled:
		case <-ctx.Done():
			return
		}
	}
}

// useHistogram publishes a histogram, which may be nil, and detaches all others from the lanes.
func (k *Maintainer) useHistogram(h *expiryHistogram) {
	k.data.histogram.Store(h)
	for _, w := range k.writers {
		_ = k.o.InLane(w.lane, func() error { // fails only if the lane has stopped
			w.histograms = slices.DeleteFunc(w.histograms, func(other *expiryHistogram) bool { return other != h })
			return nil
		})
	}
}

// fillHistogram returns a new histogram, which the lanes already update.
func (k *Maintainer) fillHistogram(ctx context.Context) (*expiryHistogram, error) {
	h := &expiryHistogram{begin: k.o.Now()}
	for _, w := range k.writers {
		if err := k.scanLane(ctx, w, h); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// scanLane adds a snapshot of a lane's slots to a histogram. The lane adds all later changes.
func (k *Maintainer) scanLane(ctx context.Context, w *Writer, h *expiryHistogram) error {
	var snapshot *storage.Snapshot
	var slots []uint16
	err := k.o.InLane(w.lane, func() (err error) {
		for slot := int(w.lane); slot < storage.Slots; slot += len(k.writers) {
			if s := &k.slots[slot]; s.collectable.Load() > 0 && s.bytes.Load() > 0 {
				slots = append(slots, uint16(slot))
			}
		}
		w.histograms = append(w.histograms, h)
		snapshot, err = k.o.Store.Snapshot()
		return err
	})
	if err != nil {
		return err
	}
	for i := 0; i < len(slots) && err == nil; i++ {
		from, to := rowkey.SlotRows(slots[i], slots[i])
		err = snapshot.ScanOutlines(ctx, from, to, func(row, value []byte, damaged error) (bool, error) {
			if _, cell, err := storage.DecodeRow(row, value, damaged); err == nil {
				h.add(sizeOf(row, cell))
			} else {
				k.o.Damaged(err)
			}
			return true, nil
		})
	}
	return errors.Join(err, snapshot.Close())
}
