package merkle

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// randomRun is a tree under random work. It is stopped, crashed and started again with other
// numbers of lanes.
type randomRun struct {
	t  *rapid.T
	g  *rig
	fs *vfs.MemFS
	so storage.Options
}

func (l *randomRun) start() {
	l.so.FS = l.fs
	l.g = start(l.t, l.so, rapid.IntRange(1, 3).Draw(l.t, "lanes"))
}

func drawWrites(t *rapid.T) []write {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) write {
		i := rapid.IntRange(0, 9).Draw(t, "key")
		one := lasting(place{slot: uint16(i % 3), db: uint8(i / 3 % 3), key: i})
		switch rapid.IntRange(0, 3).Draw(t, "do") {
		case 1:
			one.w.Tombstone, one.w.Value = true, nil
		case 2:
			now := time.Now().UnixMilli()
			one.w.Expiry = rapid.SampledFrom([]int64{1, now + 1, now + 3, now + 1e6}).Draw(t, "expiry")
		case 3:
			one.w = nil
		}
		return one
	}), 1, 4).Draw(t, "writes")
}

func (l *randomRun) step() {
	t, g := l.t, l.g
	var beside sync.WaitGroup
	switch rapid.IntRange(0, 3).Draw(t, "beside") {
	case 1:
		beside.Go(func() { _ = g.checkpoint() })
	case 2:
		slot := rapid.Uint16Range(0, 2).Draw(t, "looked at")
		keys := g.ensureKeys(slot, rapid.Uint8Max(2).Draw(t, "database"))
		beside.Go(func() {
			if err := g.recountSlot(context.Background(), slot, keys); err != nil && !errors.Is(err, errRecountAborted) {
				t.Error(err)
			}
		})
	}
	for range 3 {
		if err := g.write(drawWrites(t)...); err != nil {
			t.Fatal(err)
		}
	}
	beside.Wait()
}

func (l *randomRun) stop() {
	clone := l.fs.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: rapid.SampledFrom([]int{0, 30, 100}).Draw(l.t, "percent"), RNG: rand.New(rand.NewPCG(1, 2)),
	})
	l.g.close()
	if rapid.Bool().Draw(l.t, "crash") {
		l.fs = clone
	}
}

// The tree matches the rows after any mix of writes, checkpoints and recounts at any moment,
// clean stops, crashes that lose unsynced writes, and changes in the number of lanes.
func TestTreeMatchesRows(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		l := &randomRun{t: t, fs: vfs.NewCrashableMem()}
		for range rapid.IntRange(1, 4).Draw(t, "lives") {
			l.start()
			for range rapid.IntRange(0, 5).Draw(t, "steps") {
				l.step()
			}
			l.stop()
		}
		l.start()
		l.g.check(true)
		l.g.close()
	})
}

// Leaves are computed in the same way by all versions of the program. If this changes, leavesFormat
// and the meaning of leaves on the wire must change too.
func TestLeafHash(t *testing.T) {
	t.Parallel()
	g := start(t, storage.Options{FS: vfs.NewMem()}, 1)
	defer g.close()
	cell, _, _, err := (*version.Cell)(nil).Put(
		version.Mint{Actor: vclock.Actor{ID: 7}, Time: hlc.TimestampAt(1000), Now: 1000}, version.Write{Value: []byte("v")})
	must(t, err)
	item := ItemOf(rowkey.AppendCell(nil, 12182, 0, []byte("foo")), cell)
	w := g.Writer(0)
	w.Add(12182, &item)
	w.End(nil)
	if got := fmt.Sprintf("%x", g.Leaves(12182)); got != "[0 0 0 0 0 0 0 1ac621be1312 0 0 0 0 0 0 0 0]" {
		t.Errorf("leaves %s", got)
	}
	if got := fmt.Sprintf("%x %x", g.SlotHash(12182), g.RangeHash(12000, 13000)); got != "33a05208ad01bc63 b3c7b37819eb1796" {
		t.Errorf("hashes %s", got)
	}
	w.Replace(12182, Summary{}) // it is in no row
	w.End(nil)
}
