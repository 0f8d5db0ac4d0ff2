package storage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/testenv"
)

// smallDisk has limited space, for written and for preallocated files.
type smallDisk struct {
	vfs.FS
	size        int           // 0: as that of a large disk
	removeDelay time.Duration // for a table or blob file, but not for the tiny one of a few deletes

	mu    sync.Mutex
	free  int
	taken map[string]int // by path

	compacted, mostCompacted int // bytes that compactions have written, less those of removed tables and blob files
}

// take allocates n bytes to a file.
func (d *smallDisk) take(path string, n int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n > d.free {
		return syscall.ENOSPC
	}
	d.free -= n
	d.taken[path] += n
	return nil
}

// watchCompactions begins a new count of what compactions take. It returns the free space, with the reserve.
func (d *smallDisk) watchCompactions() (free int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.compacted, d.mostCompacted = 0, 0
	for path, n := range d.taken {
		if strings.HasPrefix(d.PathBase(path), reserveFile) {
			free += n
		}
	}
	return free + d.free
}

// countCompacted adds n bytes to what compactions have taken, and returns the most that they have had at once.
func (d *smallDisk) countCompacted(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.compacted += n
	d.mostCompacted = max(d.mostCompacted, d.compacted)
	return d.mostCompacted
}

// leave has another program use up all but n bytes of the free space.
func (d *smallDisk) leave(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = n
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return vfs.DiskUsage{AvailBytes: uint64(d.free), TotalBytes: uint64(d.size)}, nil
}

func (d *smallDisk) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(path, c)
	return smallFile{f, d, path, c == compaction || c == blobRewrite}, err
}

func (d *smallDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.Remove(from); err != nil {
		return nil, err
	}
	return d.Create(to, c)
}

func (d *smallDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free += d.taken[to]
	d.taken[to] = d.taken[from]
	delete(d.taken, from)
	return d.FS.Rename(from, to)
}

func (d *smallDisk) Remove(path string) error {
	if info, err := d.FS.Stat(path); err == nil && holdsRows(path) && info.Size() > minTable/2 {
		time.Sleep(d.removeDelay)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free += d.taken[path]
	if holdsRows(path) {
		d.compacted -= d.taken[path]
	}
	delete(d.taken, path)
	return d.FS.Remove(path)
}

func (d *smallDisk) Stat(path string) (vfs.FileInfo, error) {
	info, err := d.FS.Stat(path)
	return d.info(path, info), err
}

func (d *smallDisk) info(path string, info vfs.FileInfo) vfs.FileInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	return smallInfo{info, d.taken[path]}
}

type smallFile struct {
	vfs.File
	d         *smallDisk
	path      string
	compacted bool // a compaction writes it
}

func (f smallFile) Preallocate(_, n int64) error { return f.d.take(f.path, int(n)) }

func (f smallFile) Write(p []byte) (int, error) {
	if err := f.d.take(f.path, len(p)); err != nil {
		return 0, err
	}
	if f.compacted {
		f.d.countCompacted(len(p))
	}
	return f.File.Write(p)
}

func (f smallFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return f.d.info(f.path, info), err
}

type smallInfo struct {
	vfs.FileInfo
	taken int
}

func (i smallInfo) Sys() any { return &syscall.Stat_t{Blocks: int64(i.taken+511) / 512} }

var _ os.FileInfo = smallInfo{}

// A program that fills the disk to the last byte, again and again, gets little of the reserve:
// deletes are stored, the store stops cleanly, and opens again. Once there is space, the
// reserve is refilled, and writes go on.
func TestReserveIsKept(t *testing.T) {
	t.Parallel()
	d := &smallDisk{FS: vfs.NewMem(), free: 200 << 20, taken: map[string]int{}}
	o := small(d)
	o.MinFreeBytes = 80 << 20
	s := open(t, o)
	remove := func() {
		t.Helper()
		b := s.NewBatch()
		b.Delete(row("k"))
		b.MarkFreesSpace()
		if c, err := s.Apply(b, true); err != nil || c.Wait() != nil {
			t.Fatalf("a delete answers %v", err)
		}
		if err := flushMemTable(s); err != nil {
			t.Fatal(err)
		}
	}
	put(t, s, "k", "v", true)
	for range 2 {
		d.leave(0)
		s.space.check()
		if err := tryPut(s, "k", "v", true); !errors.Is(err, ErrDiskFull) {
			t.Fatalf("a write answers %v", err)
		}
		remove()
	}
	d.leave(0)
	closeStore(t, s)
	d.leave(0)
	s = opened(t, o)
	remove()
	want(t, s, "k", "")
	d.leave(200 << 20)
	s.space.check()
	put(t, s, "k", "v", true)
	if held := s.space.reserve.held.Load(); held != 70<<20 {
		t.Errorf("%d bytes are held in reserve", held)
	}
}

// Writes are refused before they have taken much of the working space, which is never underestimated.
func TestWritesStopAtTheWorkingSpace(t *testing.T) {
	t.Parallel()
	const reserve, room = 6 << 20, 100 << 10
	d := &smallDisk{FS: vfs.NewMem(), free: 64 << 20, taken: map[string]int{}}
	o := small(d)
	o.MinFreeBytes = reserve
	s := opened(t, o)
	put(t, s, "k", "v", true)
	if err := flushMemTable(s); err != nil {
		t.Fatal(err)
	}
	s.space.check()
	working := s.space.working.Load()
	if needed := s.workingSpace(); working < needed {
		t.Errorf("%d bytes are kept for compactions, which need %d", working, needed)
	}
	d.leave(int(reserve + working + room - s.space.reserve.held.Load()))
	s.space.check()
	value, written := string(make([]byte, 1000)), 0
	for ; tryPut(s, fmt.Sprint("k", written), value, true) == nil; written += len(value) {
	}
	if written < room/2 || written > 2*room {
		t.Errorf("%d bytes were written where there was room for %d", written, room)
	}
}

// crowdedStore has 8 MB of rows, on a disk on which another program has left it only its reserve.
type crowdedStore struct {
	*Store
	disk *smallDisk
}

const crowdedRows, crowdedReserve = 2000, 6 << 20

func openCrowded(t *testing.T, removeDelay time.Duration) crowdedStore {
	const size = 64 << 20
	d := &smallDisk{FS: vfs.NewMem(), size: size, free: size, removeDelay: removeDelay, taken: map[string]int{}}
	o := small(d)
	o.MinFreeBytes = crowdedReserve
	s := opened(t, o)
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, DefaultBlobBytes-100)
	for i := range crowdedRows {
		random.Read(value)
		put(t, s, fmt.Sprintf("k%04d", i), string(value), false)
	}
	if err := s.compactRange(t.Context(), []byte{0}, []byte{0xff}); err != nil {
		t.Fatal(err)
	}
	engineOf(s).db.TestOnlyWaitForCleaning()
	d.leave(0)
	d.watchCompactions()
	return crowdedStore{s, d}
}

// deleteAndCompact deletes the nth of some scattered rows, and returns the error of compacting its table.
func (s crowdedStore) deleteAndCompact(t *testing.T, n int) error {
	t.Helper()
	s.space.check()
	b := s.NewBatch()
	b.Delete(row(fmt.Sprintf("k%04d", n*97%crowdedRows)))
	b.MarkFreesSpace()
	if c, err := s.Apply(b, true); err != nil || c.Wait() != nil {
		t.Fatalf("delete %d answers %v", n, err)
	}
	return s.compactRange(t.Context(), []byte{0}, []byte{0xff})
}

// A scan keeps the tables that compactions have replaced, so those return no space until it ends. However many
// follow each other, together they take only their half of the reserve, and deletes are still stored.
func TestCompactionsBesideAScanLeaveSpaceForDeletes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openCrowded(t, 0)
		scan, err := engineOf(s.Store).db.NewIter(nil)
		if err != nil {
			t.Fatal(err)
		}
		defer scan.Close()
		for n := 0; err == nil && n < crowdedRows; n++ {
			err = s.deleteAndCompact(t, n)
		}
		if most := s.disk.countCompacted(0); !isFull(err) || most > crowdedReserve/2 {
			t.Errorf("compactions have taken %d bytes, and ended with: %v", most, err)
		}
		if err := s.deleteAndCompact(t, 1); !isFull(err) {
			t.Errorf("a further compaction ends with: %v", err)
		}
	})
}

// Compactions can outrun the removal of the tables that they replace. They then wait for it, and do not fail.
func TestCompactionsAwaitRemovals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openCrowded(t, removalWait/10)
		for n := range 100 {
			if err := s.deleteAndCompact(t, n); err != nil {
				t.Fatalf("compaction %d: %v", n, err)
			}
		}
		if most := s.disk.countCompacted(0); most < crowdedReserve/3 {
			t.Errorf("compactions have taken only %d bytes, so none had to wait", most)
		}
	})
}

// The store fills a disk until it refuses rows, and another program may take the last bytes.
// Every delete is still stored, writes are accepted again, and no row is lost. Compactions
// never use more than half of the reserve. Deletes use the other half, so little of it may be left.
func TestFullDiskIsEmptied(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const inTables, inBlobFiles = DefaultBlobBytes - 100, 10_000
	for _, c := range []struct {
		others bool
		large  int
	}{{false, inTables}, {true, inTables}, {false, inBlobFiles}, {true, inBlobFiles}} {
		others, large := c.others, c.large
		t.Run(fmt.Sprint("others=", others, ",bytes=", large), func(t *testing.T) {
			t.Parallel()
			const size, reserve = 64 << 20, 6 << 20
			d := &smallDisk{FS: vfs.NewMem(), size: size, free: size, taken: map[string]int{}}
			o := small(d)
			o.MinFreeBytes, o.MemTableBytes = reserve, 0
			s := opened(t, o)
			var run sync.WaitGroup
			defer run.Wait()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			run.Go(func() { _ = s.Run(ctx) })
			random := rand.NewChaCha8([32]byte{})
			value := func(n int) string {
				v := make([]byte, n)
				random.Read(v)
				return string(v)
			}
			values := map[string]string{}
			for err := error(nil); err == nil; {
				k, v := fmt.Sprint("k", len(values)), value(large)
				if err = tryPut(s, k, v, false); err == nil {
					values[k] = v
				} else if !errors.Is(err, ErrDiskFull) {
					t.Fatal(err)
				}
			}
			if used := len(values) * large; used < size/2 {
				t.Errorf("the disk is full with %d MiB of rows", used>>20)
			}
			if others {
				// It takes the last free bytes, but not a part of the reserve that a compaction has just given back.
				engineOf(s).db.TestOnlyWaitForCleaning()
				s.space.check()
				d.leave(0)
			}
			n, free := 0, d.watchCompactions()
			for k, v := range values {
				if n++; n%2 == 0 {
					continue
				}
				values[k] = value(100) // as a tombstone
				b := s.NewBatch()
				b.Set(row(k), []byte(values[k]))
				b.Replaces(row(k), len(v))
				b.MarkFreesSpace()
				if c, err := s.Apply(b, n%10 == 1); err != nil || c.Wait() != nil {
					t.Fatalf("delete %d answers %v", n/2, err)
				}
			}
			const slack = reserve / reserveParts // a log may shrink meanwhile, and two compactions may write at once
			if most := d.countCompacted(0); most > max(reserve/2, free-reserve/2)+slack {
				t.Errorf("compactions have taken %d of the %d bytes that were free", most, free)
			}
			for begun := time.Now(); tryPut(s, "k0", values["k0"], true) != nil; time.Sleep(10 * time.Millisecond) {
				if time.Since(begun) > 20*time.Second {
					t.Fatalf("half of the rows are deleted, and still: %v", s.WriteError())
				}
			}
			for k, v := range values {
				want(t, s, k, v)
			}
		})
	}
}
