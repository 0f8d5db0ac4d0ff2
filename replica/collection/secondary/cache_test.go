package secondary

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
)

var (
	row     = []byte("row")
	byValue = version.Index{Prefix: []byte("p"), Key: func(value []byte) []byte { return value }}
)

// state is the model of a collection: values by the names of their fields.
type state struct {
	digest uint64
	fields map[string]string
}

func (s state) build() *Snapshot {
	built := NewSnapshot(byValue, s.digest)
	for name, value := range s.fields {
		if name[0] == 'p' {
			built.Add([]byte(name), []byte(value))
		}
	}
	return built
}

// set returns the next state, and the write that leads to it. The value "-" removes the field.
func (s state) set(digest, stored uint64, name, value string) (state, *Write) {
	next, f := state{digest, maps.Clone(s.fields)}, FieldWrite{Name: []byte(name)}
	if old, ok := s.fields[name]; ok {
		f.Old = []byte(old)
	}
	if delete(next.fields, name); value != "-" {
		next.fields[name], f.New = value, []byte(value)
	}
	return next, &Write{From: s.digest, To: digest, Stored: stored, Fields: []FieldWrite{f}}
}

func (s state) check(t rapid.TB, got *Snapshot) {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.fields)) {
		if name[0] == 'p' {
			names[s.fields[name]] = append(names[s.fields[name]], name)
		}
	}
	var want []version.KeyCount
	for _, key := range slices.Sorted(maps.Keys(names)) {
		all := names[key]
		want = append(want, version.KeyCount{Key: []byte(key), N: len(all), First: []byte(all[0]), Last: []byte(all[len(all)-1])})
		later := all[len(all)/2:]
		if got := slices.Collect(got.Names([]byte(key), []byte(later[0]))); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", later) {
			t.Fatalf("the names of %q are %q, want %q", key, got, later)
		}
	}
	if fmt.Sprint(got.Counts()) != fmt.Sprint(want) {
		t.Fatalf("the counts are %v, want %v", got.Counts(), want)
	}
	if got.bytes != s.build().bytes {
		t.Fatalf("it counts %d bytes, want %d", got.bytes, s.build().bytes)
	}
}

// Whatever is written, committed or rolled back, a snapshot is that of the state that was asked
// for, and never changes. Once it was built, the committed state and the pending one always
// have theirs.
func TestSnapshotsFollowWrites(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var c Cache
		stored := state{1, map[string]string{}}
		pending, digests := stored, uint64(1)
		c.Get(row, byValue, stored.digest)
		c.Put(row, stored.build())
		held := map[*Snapshot]state{}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				var w *Write
				digests++
				name, value := rapid.StringMatching(`[ppq][a-f]?`).Draw(t, "name"), rapid.SampledFrom([]string{"-", "", "a", "a\x00", "b"}).Draw(t, "value")
				pending, w = pending.set(digests, stored.digest, name, value)
				c.Advance(row, w)
			},
			"commit":    func(*rapid.T) { stored = pending },
			"roll back": func(*rapid.T) { pending = stored },
			"": func(t *rapid.T) {
				for _, s := range []state{stored, pending} {
					got := c.Get(row, byValue, s.digest)
					if got == nil {
						t.Fatalf("state %d has no snapshot", s.digest)
					}
					held[got] = s
				}
			},
		})
		for got, s := range held {
			s.check(t, got)
		}
	})
}

func TestWritesDuringBuildAreReplayed(t *testing.T) {
	t.Parallel()
	var c Cache
	first := state{1, map[string]string{"pa": "x"}}
	if c.Tracks(row) || c.Get(row, byValue, first.digest) != nil || !c.Tracks(row) {
		t.Fatal("the first lookup does not begin to follow the row")
	}
	now := first
	for i := range uint64(100) {
		var w *Write
		now, w = now.set(i+2, now.digest, fmt.Sprint("p", i%7), fmt.Sprint(i%3))
		c.Advance(row, w)
	}
	c.Put(row, first.build())
	got := c.Get(row, byValue, now.digest)
	if got == nil {
		t.Fatal("the index has not caught up")
	}
	now.check(t, got)
}

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	c := Cache{limit: 20 * indexBytes}
	s := state{1, map[string]string{"pa": "x"}}
	for i := range 100 {
		c.Get(fmt.Append(nil, i), byValue, s.digest)
		if c.Put(fmt.Append(nil, i), s.build()); c.bytes > c.limit {
			t.Fatalf("%d bytes are kept", c.bytes)
		}
	}
	for i := range 100 {
		c.Forget(fmt.Append(nil, i))
	}
	if c.bytes != 0 || c.inUse.Load() {
		t.Fatalf("%d bytes are left of no index", c.bytes)
	}
}

func TestUnreadIndexIsDropped(t *testing.T) {
	t.Parallel()
	var c Cache
	c.Get(row, byValue, 0)
	c.Put(row, NewSnapshot(byValue, 0))
	for i := range uint64(maxUnread + 1) {
		c.Advance(row, &Write{From: i, To: i + 1, Stored: i})
	}
	if c.Tracks(row) {
		t.Fatal("writes still pay for an index that nobody reads")
	}
}

// For the race detector: readers use their snapshots while a lane derives new ones from them.
func TestReadersBesideWriter(t *testing.T) {
	t.Parallel()
	var c Cache
	now := state{1, map[string]string{}}
	c.Get(row, byValue, now.digest)
	c.Put(row, now.build())
	var readers sync.WaitGroup
	for i := range uint64(200) {
		s, got := now, c.Get(row, byValue, now.digest)
		readers.Go(func() {
			if n := len(slices.Collect(got.Names([]byte("x"), byValue.Prefix))); n != len(s.fields) {
				t.Errorf("%d names, want %d", n, len(s.fields))
			}
		})
		var w *Write
		now, w = now.set(i+2, now.digest, fmt.Sprint("p", i), "x")
		c.Advance(row, w)
	}
	readers.Wait()
}
