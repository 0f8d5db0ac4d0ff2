package storage

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// withoutSyncs returns the options of a store whose memtable, and so whose log, has room for many blocks.
func withoutSyncs(fs vfs.FS) Options {
	o := small(fs)
	o.Durability, o.MemTableBytes = Interval, 4<<20
	return o
}

// applyFlushed applies the model's batches from first to last, and flushes the log after each.
func applyFlushed(t *testing.T, s *Store, first, last int) {
	t.Helper()
	for n := first; n <= last; n++ {
		if err := s.Write(modelBatch(s, n)); err != nil {
			t.Fatal(err)
		}
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}

// A killed process leaves all that the kernel has.
func TestFlushOutlivesTheProcess(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := opened(t, withoutSyncs(fs))
	syncs := s.Metrics().Syncs
	applyFlushed(t, s, 1, 3)
	if got := s.Metrics().Syncs; got != syncs {
		t.Errorf("flushes have made %d syncs", got-syncs)
	}
	killed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	if n := checkPrefix(t, opened(t, withoutSyncs(killed))); n != 3 {
		t.Errorf("%d of 3 flushed batches are left", n)
	}
}

// A power failure may keep later pages of the log, and lose earlier ones that were only flushed.
// That is a torn tail, and no corruption.
func TestPowerFailureAfterFlushes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const synced, applied = 70, 100
		fs := vfs.NewCrashableMem()
		s := opened(t, withoutSyncs(fs))
		applyFlushed(t, s, 1, synced)
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
		applyFlushed(t, s, synced+1, applied)
		synctest.Wait()
		for seed := range uint64(10) {
			failed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 80, RNG: rand.New(rand.NewPCG(seed, 1))})
			if n := checkPrefix(t, opened(t, withoutSyncs(failed))); n < synced {
				t.Errorf("seed %d: %d of %d synced batches are left", seed, n, synced)
			}
		}
	})
}

// Damage in the synced part of a log is still told from a torn tail.
func TestDamageBeforeTheLastSyncIsFound(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := opened(t, withoutSyncs(fs))
	for _, key := range []string{"a", "b", "c"} {
		put(t, s, key, strings.Repeat("v", walBlockBytes), true)
		put(t, s, key, "v", true)
	}
	failed := fs.CrashClone(vfs.CrashCloneCfg{})
	log, err := failed.OpenReadWrite(s.guard.wal.Load().name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.WriteAt([]byte("damage"), 0); err != nil {
		t.Fatal(err)
	}
	log.Close()
	_, err = Open(withoutSyncs(failed))
	wantText(t, err, ErrDamaged.Error())
}

func TestSyncedCommitMayBeAwaitedAfterClose(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := open(t, withoutSyncs(fs))
	c, err := s.Apply(modelBatch(s, 1), true)
	if err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	if err := c.Wait(); err != nil {
		t.Fatal(err)
	}
	if n := checkPrefix(t, opened(t, withoutSyncs(fs.CrashClone(vfs.CrashCloneCfg{})))); n != 1 {
		t.Error("the batch is lost")
	}
}
