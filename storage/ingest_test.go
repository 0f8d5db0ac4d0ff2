package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// tableOf returns a finished table with n rows, from name000 on.
func tableOf(s *Store, name string, n int) (*Table, error) {
	t, err := s.NewTable()
	if err != nil {
		return nil, err
	}
	for i := range n {
		r := rowkey.AppendCell(nil, 9, 0, fmt.Appendf(nil, "%s%03d", name, i))
		if err := t.Set(r, AppendChecksummed(nil, r, []byte(name))); err != nil {
			t.Drop()
			return nil, err
		}
	}
	if err := t.Finish(); err != nil {
		t.Drop()
		return nil, err
	}
	return t, nil
}

// among is the suffix of a key that sorts between those of a table. It pads the key to the
// length from which row derives the slot.
const among = "mong"

// countIngested returns how many rows of a name there are, and checks their values.
func countIngested(t testing.TB, s *Store, name string) (n int) {
	t.Helper()
	err := s.Scan(t.Context(), rowkey.AppendSlotStart(nil, 9), rowkey.AppendSlotStart(nil, 10), 0, func(r, value []byte, damaged error) (bool, error) {
		_, _, key, err := rowkey.ParseCell(r)
		if strings.HasPrefix(string(key), name) && !strings.HasSuffix(string(key), among) {
			if n++; string(value) != name {
				t.Errorf("%s holds %q", key, value)
			}
		}
		return true, errors.Join(err, damaged)
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// leftover returns the files of tables that are still there under their temporary names.
func leftover(t testing.TB, fs vfs.FS) (names []string) {
	t.Helper()
	all, err := fs.List(testDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range all {
		if strings.HasPrefix(name, "temporary.") {
			names = append(names, name)
		}
	}
	return names
}

// Tables that are ingested together are atomic under a crash at any operation. If their rows
// survive, so does everything applied before them. After Ingest has returned, they always
// survive.
func TestCrashWhileTablesGoIn(t *testing.T) {
	t.Parallel()
	const rows, rounds = 20, 3
	for done, at := false, 0; !done; at += 1 + at/20 {
		rng := rand.New(rand.NewPCG(uint64(at), 4))
		mem := vfs.NewCrashableMem()
		var mu sync.Mutex
		var crashed *vfs.MemFS
		ops, in, inAtCrash := 0, 0, 0
		s := open(t, small(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				if ops == at {
					crashed, inAtCrash = crash(mem, rng), in
				}
				ops++
			}
			return nil
		}))))
		for n := range rounds {
			put(t, s, fmt.Sprint("before", n), "v", false) // in the log, and not synced
			if n%2 == 1 {                                  // then the tables wait for the log's rows in memory
				put(t, s, fmt.Sprintf("a%d005%s", n, among), "v", false)
			}
			a, errA := tableOf(s, fmt.Sprint("a", n), rows)
			b, errB := tableOf(s, fmt.Sprint("b", n), rows)
			dropped, errC := tableOf(s, "dropped", rows)
			if err := errors.Join(errA, errB, errC); err != nil {
				t.Fatal(err)
			}
			dropped.Drop()
			if err := s.Ingest([]*Table{b, a}); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			in = n + 1
			mu.Unlock()
		}
		if left := leftover(t, mem); len(left) > 0 {
			t.Fatalf("%v are still there", left)
		}
		closeStore(t, s)
		if done = crashed == nil; done {
			crashed, inAtCrash = mem, in
		}
		s = open(t, small(crashed))
		for n := range rounds {
			a, b := countIngested(t, s, fmt.Sprint("a", n)), countIngested(t, s, fmt.Sprint("b", n))
			if a != b || a != 0 && a != rows || n < inAtCrash && a == 0 {
				t.Fatalf("crash at operation %d, %d rounds were in: of round %d there are %d and %d rows", at, inAtCrash, n, a, b)
			}
			if a > 0 {
				want(t, s, fmt.Sprint("before", n), "v")
				if n%2 == 1 {
					want(t, s, fmt.Sprintf("a%d005%s", n, among), "v")
				}
			}
		}
		if left := leftover(t, crashed); len(left) > 0 || countIngested(t, s, "dropped") > 0 {
			t.Fatalf("a crash at operation %d leaves %v", at, left)
		}
		closeStore(t, s)
	}
}

// Whichever operation fails, once or from then on: Ingest never reports success wrongly, and
// nothing hangs.
func TestFailuresDuringIngest(t *testing.T) {
	t.Parallel()
	for at, reached := int64(0), true; reached; at += 1 + at/10 {
		for _, forever := range []bool{false, true} {
			mem := vfs.NewCrashableMem()
			faulty := &faultyFS{at: at, forever: forever, err: errIO}
			s, err := Open(small(faulty.wrap(mem)))
			if err != nil {
				continue
			}
			put := tryPut(s, "k", "v", false)
			table, err := tableOf(s, "a", 20)
			if err == nil {
				err = s.Ingest([]*Table{table})
			}
			crashed := mem.CrashClone(vfs.CrashCloneCfg{})
			_ = s.Close()
			if reached = faulty.hits.Load() > 0; reached && err != nil && !errors.Is(err, ErrFailed) {
				t.Errorf("operation %d: %v", at, err)
			}
			again := open(t, small(crashed))
			if n := countIngested(t, again, "a"); err == nil && n != 20 || n != 0 && n != 20 {
				t.Errorf("operation %d, forever %v: %v, and there are %d rows", at, forever, err, n)
			}
			if err == nil && put == nil {
				want(t, again, "k", "v")
			}
			closeStore(t, again)
		}
	}
}

// Ingest is refused on a full disk, and the store continues.
func TestIngestOnFullDisk(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1, TotalBytes: 2, UsedBytes: 1})
	o := small(mem)
	s := opened(t, o)
	table, err := tableOf(s, "a", 1)
	if err != nil {
		t.Fatal(err)
	}
	s.space.minFree = 2
	s.space.check()
	if err := s.Ingest([]*Table{table}); !errors.Is(err, ErrDiskFull) {
		t.Errorf("Ingest: %v", err)
	}
	if _, err := s.NewTable(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("NewTable: %v", err)
	}
	if left := leftover(t, mem); len(left) > 0 || countIngested(t, s, "a") > 0 || s.fault.err() != nil {
		t.Errorf("%v are left, %v", left, s.fault.err())
	}
}
