package writeback

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"
)

// testingT is what *testing.T and *rapid.T have in common.
type testingT interface {
	Helper()
	Fatal(args ...any)
	Cleanup(func())
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

func newBuffer(t testingT, drainBytes int) *Buffer { return newBufferOn(t, vfs.NewMem(), drainBytes) }

func newBufferOn(t testingT, disk vfs.FS, drainBytes int) *Buffer {
	db, err := pebble.Open("", &pebble.Options{FS: disk, Logger: quietLogger{pebble.DefaultLogger}})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return New(db, drainBytes)
}

func must(t testingT, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setRows writes one batch that gives each key the value.
func setRows(b *Buffer, value []byte, keys ...string) error {
	batch := b.db.NewBatch()
	defer batch.Close()
	for _, key := range keys {
		_ = batch.Set([]byte(key), value, nil)
	}
	return b.Write(batch)
}

// walk returns the rows within the iterator's bounds as "key=value", in key order.
func walk(t testingT, it *Iter, back bool) (rows []string) {
	first := it.First
	if back {
		first = it.Last
	}
	for ok := first(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		must(t, err)
		rows = append(rows, fmt.Sprintf("%s=%s", it.Key(), value))
	}
	must(t, it.Error())
	if back {
		slices.Reverse(rows)
	}
	return rows
}

// Keys differ within their first 8 bytes or only after them, and some only by trailing zeros.
var keyGen = rapid.Custom(func(t *rapid.T) string {
	stem := rapid.SampledFrom([]string{"a", "b", "same prefix"}).Draw(t, "stem")
	return stem + rapid.SampledFrom([]string{"", "\x00", "1", "2", "3"}).Draw(t, "end")
})

// checkRanges compares the rows of two random ranges with the model.
func checkRanges(t *rapid.T, newIter func(lower, upper []byte) (*Iter, error), model map[string]string) {
	it, err := newIter(nil, nil)
	must(t, err)
	defer func() { must(t, it.Close()) }()
	for range 2 {
		from, to := keyGen.Draw(t, "from"), keyGen.Draw(t, "to")
		var upper []byte
		if from <= to {
			upper = []byte(to)
		}
		var want []string
		for _, key := range slices.Sorted(maps.Keys(model)) {
			if key >= from && (upper == nil || key < to) {
				want = append(want, key+"="+model[key])
			}
		}
		it.SetBounds([]byte(from), upper)
		if got := walk(t, it, rapid.Bool().Draw(t, "back")); !slices.Equal(got, want) {
			t.Fatalf("[%q, %q) has %q, want %q", from, upper, got, want)
		}
	}
}

// Whatever is buffered or drained, reads and snapshots see the rows of a map.
func TestReadsMatchModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		b, model := newBuffer(t, 256), map[string]string{}
		snapshot, err := b.NewSnapshot()
		must(t, err)
		defer func() { must(t, snapshot.Close()) }()
		var frozen map[string]string
		change := func(batch *pebble.Batch) {
			switch key, kind := keyGen.Draw(t, "key"), rapid.IntRange(0, 20).Draw(t, "kind"); {
			case kind < 15:
				model[key] = strings.Repeat(fmt.Sprint(kind), kind)
				_ = batch.Set([]byte(key), []byte(model[key]), nil)
			case kind < 20:
				delete(model, key)
				_ = batch.Delete([]byte(key), nil)
			default:
				maps.DeleteFunc(model, func(k, _ string) bool { return k >= key && k < key+"2" })
				_ = batch.DeleteRange([]byte(key), []byte(key+"2"), nil)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				batch := b.db.NewBatch()
				for range rapid.IntRange(0, 6).Draw(t, "rows") {
					change(batch)
				}
				must(t, errors.Join(b.Write(batch), batch.Close()))
			},
			"drain": func(t *rapid.T) { must(t, b.Drain()) },
			"snapshot": func(t *rapid.T) {
				must(t, snapshot.Close())
				snapshot, err = b.NewSnapshot()
				must(t, err)
				frozen = maps.Clone(model)
			},
			"": func(t *rapid.T) {
				checkRanges(t, b.NewIter, model)
				checkRanges(t, snapshot.NewIter, frozen)
				key := keyGen.Draw(t, "key")
				want, exists := model[key]
				if got, buffered := b.Get([]byte(key)); buffered && (string(got) != want || exists != (got != nil)) {
					t.Fatalf("%q is %q, want %q (exists: %v)", key, got, want, exists)
				}
			},
		})
	})
}

func TestOverwrittenRowReachesPebbleOnce(t *testing.T) {
	t.Parallel()
	b := newBuffer(t, 1<<20)
	for n := range 100 {
		must(t, setRows(b, fmt.Append(nil, n), "counter"))
	}
	must(t, b.Drain())
	it, err := b.NewIter(nil, nil)
	must(t, err)
	defer it.Close()
	if rows := walk(t, it, false); !slices.Equal(rows, []string{"counter=99"}) {
		t.Fatalf("rows: %q", rows)
	}
	if n := it.base.Stats().InternalStats.PointCount; n != 1 {
		t.Fatalf("Pebble has %d versions of the row", n)
	}
}

func TestBufferIsBounded(t *testing.T) {
	t.Parallel()
	for name, value := range map[string][]byte{"rows": nil, "bytes": make([]byte, 1000)} {
		b := newBuffer(t, 1<<20)
		for range 3 * drainRows {
			must(t, setRows(b, value, "k"))
			if rows, bytes := len(b.log.entries), len(b.log.data); rows >= maxRows || bytes >= 2<<20 {
				t.Fatalf("%s: %d rows of %d bytes are buffered", name, rows, bytes)
			}
		}
	}
}

func TestScanOfBusyRangeRequestsDrain(t *testing.T) {
	t.Parallel()
	b := newBuffer(t, 1<<20)
	for range maxCandidates + 1 {
		must(t, setRows(b, nil, "busy"))
	}
	for due, from := range []string{"idle", "busy"} {
		it, err := b.NewIter([]byte(from), nil)
		must(t, err)
		it.First()
		must(t, it.Close())
		if len(b.Due()) != due {
			t.Fatalf("%d drains are due after a scan from %q, want %d", len(b.Due()), from, due)
		}
	}
}

// A drain and a direct write between a reader's two steps must not leave it with stale buffered
// rows on top of newer ones.
func TestViewIsRetakenAfterDrain(t *testing.T) {
	t.Parallel()
	b := newBuffer(t, 64)
	must(t, setRows(b, []byte("old"), "a"))
	overtake := sync.OnceFunc(func() { must(t, setRows(b, make([]byte, 64), "a", "b")) })
	snapshot, v, err := openWithView(b, func() (*pebble.Snapshot, error) {
		overtake()
		return b.db.NewSnapshot(), nil
	})
	must(t, err)
	defer snapshot.Close()
	if len(v.entries) > 0 {
		t.Fatal("the view still has the old row")
	}
}

// Readers and writers go on while a drain waits for the disk, here to sync the log that it has filled.
func TestNobodyWaitsForStalledDrain(t *testing.T) {
	t.Parallel()
	var hang atomic.Bool
	stalled, resume := make(chan struct{}), make(chan struct{})
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && hang.CompareAndSwap(true, false) {
			close(stalled)
			<-resume
		}
		return nil
	}))
	b := newBufferOn(t, disk, 1<<20)
	must(t, setRows(b, make([]byte, 256<<10), "large")) // more than the first memtable holds
	hang.Store(true)
	drained := make(chan error)
	go func() { drained <- b.Drain() }()
	<-stalled

	must(t, setRows(b, nil, "small"))
	it, err := b.NewIter(nil, nil)
	must(t, err)
	rows := walk(t, it, false)
	_, buffered := b.Get([]byte("large"))
	close(resume)
	must(t, errors.Join(it.Close(), <-drained))
	if len(rows) != 2 || !buffered {
		t.Fatalf("%d rows are visible; Get finds the draining one: %v", len(rows), buffered)
	}
}

// While a writer and a drainer run, every scan sees whole batches, and none older than the last.
func TestScansSeeWholeBatches(t *testing.T) {
	t.Parallel()
	const batches = 5000
	b := newBuffer(t, 256)
	var work sync.WaitGroup
	defer work.Wait()
	done := make(chan struct{})
	work.Go(func() {
		defer close(done)
		for n := range uint64(batches) {
			value := binary.BigEndian.AppendUint64(nil, n)
			if n%7 == 0 {
				value = append(value, make([]byte, 128)...) // too large to be buffered
			}
			if err := setRows(b, value, "a", "b"); err != nil {
				t.Error(err)
			}
		}
	})
	work.Go(func() {
		for !isClosed(done) {
			if err := b.Drain(); err != nil {
				t.Error(err)
			}
		}
	})
	for last := ""; !isClosed(done); {
		it, err := b.NewIter(nil, nil)
		must(t, err)
		rows := walk(t, it, false)
		must(t, it.Close())
		if last == "" && rows == nil {
			continue
		}
		if len(rows) != 2 || rows[0][1:] != rows[1][1:] || rows[0] < last {
			t.Fatalf("a scan sees %q after %q", rows, last)
		}
		last = rows[0]
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
