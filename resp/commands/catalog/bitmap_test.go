package catalog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// bitmapOffsets are bits of a short string, of the first pages, and of pages beyond the longest plain bitmap.
var bitmapOffsets = []string{"0", "9", "8191", "8192", "131071", "131072", "140000", "140001", "300000"}

// drawHistory has three nodes write one key and merge each other's cells, and returns their cells. check gets each SETBIT's offset.
func drawHistory(t *rapid.T, empty *oneKey, writes []string, check func(offset string)) (cells [3]*version.Cell) {
	for step := range rapid.IntRange(1, 16).Draw(t, "steps") {
		node := rapid.IntRange(0, 2).Draw(t, "node")
		if rapid.IntRange(0, 3).Draw(t, "merges") == 0 {
			cells[node] = celltest.Merge(cells[node], cells[rapid.IntRange(0, 2).Draw(t, "from")])
			continue
		}
		k, offset := *empty, rapid.SampledFrom(bitmapOffsets).Draw(t, "offset")
		write := strings.ReplaceAll(rapid.SampledFrom(writes).Draw(t, "write"), "@", offset)
		k.cell = cells[node]
		if cells[node] = k.after(uint64(node), int64(1000+100*step), write).cell; strings.HasPrefix(write, "SETBIT") {
			check(offset)
		}
	}
	return cells
}

// Pages merge by the laws of all cells, also beside plain strings, other types, deletes and expiries.
func TestBitmapsConverge(t *testing.T) {
	t.Parallel()
	empty := newKey(t, 100, 1<<20)
	writes := []string{
		"SETBIT k @ 1", "SETBIT k @ 1", "SETBIT k @ 1", "SETBIT k @ 0", "BITFIELD k SET u1 @ 1", "SET k v#", "DEL k", "INCR k", "HSET k f #",
		"PEXPIRE k 250", "EXPIRE k #00", "PERSIST k",
	}
	rapid.Check(t, func(t *rapid.T) {
		cells := drawHistory(t, empty, writes, func(string) {})
		a, b, c := cells[0], cells[1], cells[2]
		all := celltest.Merge(celltest.Merge(a, b), c)
		for law, other := range map[string]*version.Cell{
			"commutative": celltest.Merge(c, celltest.Merge(b, a)),
			"associative": celltest.Merge(a, celltest.Merge(b, c)),
			"idempotent":  celltest.Merge(celltest.Merge(all, a), all),
		} {
			if !bytes.Equal(all.Bytes(), other.Bytes()) {
				t.Fatalf("the merge is not %s", law)
			}
		}
		merged, decoded := *empty, *empty
		if merged.cell, merged.now = all, 3000; all == nil {
			return
		}
		var err error
		if decoded.cell, err = version.DecodeCell(all.Bytes()); err != nil {
			t.Fatal(err)
		}
		const read = "TYPE k; STRLEN k; GET k"
		if merged.observe(read) != decoded.observe(read) {
			t.Fatal("the decoded cell reads differently")
		}
		if was := merged.text("GET", "k"); merged.text("EXPIRE", "k", "900") == ":1\r\n" && merged.text("GET", "k") != was {
			t.Fatal("EXPIRE has changed the string")
		}
	})
}

// Whichever nodes have stored the bitmap in pages, the merge has exactly the bits that were set.
func TestConcurrentBitsAreKept(t *testing.T) {
	t.Parallel()
	empty := newKey(t, 100, 1<<20)
	rapid.Check(t, func(t *rapid.T) {
		plain, merged := *empty, *empty
		cells := drawHistory(t, empty, []string{"SETBIT k @ 1", "SETBIT k @ 1; EXPIRE k #00"}, func(offset string) {
			plain.script("BITFIELD k SET u1 " + offset + " 1")
		})
		merged.cell, merged.now = celltest.Merge(celltest.Merge(cells[0], cells[1]), cells[2]), 3000
		const script = "GET k; STRLEN k; BITCOUNT k; GETBIT k 9; GETRANGE k 1000 17000; SETBIT k 150000 1; GET k"
		if merged.script(script) != plain.script(script) {
			t.Fatalf("the merge has %q bits, want %q", merged.script("BITCOUNT k"), plain.script("BITCOUNT k"))
		}
	})
}

// The second script is the later one. docs/guide/types.md has these rules.
func TestBitmapBesideOtherWrites(t *testing.T) {
	t.Parallel()
	const paged = "SETBIT k 1 1; SETBIT k 200000 1; SETBIT k 400000 1"
	for _, c := range []struct{ start, earlier, later, read, want string }{
		{paged, "SET k v", "SETBIT k 200001 1", "GET k", "$1 v"},
		{paged, "SETBIT k 200001 1", "SET k v", "GET k", "$1 v"},
		{paged, "APPEND k @", "SETBIT k 200001 1", "BITCOUNT k; STRLEN k", ":4 :50002"},
		{paged, "DEL k; HSET k f v", "SETBIT k 200001 1", "TYPE k", "+hash"},
		{paged, "DEL k", "SETBIT k 200001 1", "BITCOUNT k; STRLEN k; GETBIT k 200000", ":2 :25001 :1"},
		{paged, "SETBIT k 200001 1", "DEL k", "BITCOUNT k; STRLEN k", ":2 :25001"},
		{paged, "DEL k; SETBIT k 5 1", "SETBIT k 200001 1", "BITCOUNT k", ":3"},
		{paged, "DEL k", "EXPIRE k 900", "EXISTS k", ":0"},
		{paged, "SET k v", "EXPIRE k 900", "GET k; TTL k", "$1 v :-1"},
		{paged, "EXPIRE k 900", "EXPIRE k 100; SETBIT k 2 1", "BITCOUNT k; TTL k", ":4 :899"},
		{paged, "SETBIT k 1 0", "SETBIT k 200001 1", "GETBIT k 1", ":0"},
		{paged, "SETBIT k 1 0", "SETBIT k 2 1", "GETBIT k 1", ":1"},
		{"SET k @", "SET k v", "SETBIT k 200000 1", "BITCOUNT k", ":2"},
		{"SET k @", "SETBIT k 200000 1", "SET k v", "GET k", "$1 v"},
		{"", "SETBIT k 200000 1", "INCR k", "BITCOUNT k; STRLEN k", ":1 :25001"},
		{"", "SETBIT k 200000 1; PEXPIRE k 10", "SETBIT k 1 1", "GET k", "$1 @"},
	} {
		base := newKey(t, 100, 1<<20).after(0, 1000, c.start)
		k := base.after(0, 1100, c.earlier)
		k.cell, k.now = celltest.Merge(k.cell, base.after(1, 1200, c.later).cell), 2000
		if got := strings.Join(strings.Fields(k.script(c.read)), " "); got != c.want {
			t.Errorf("%q beside %q: %s gives %.80q, want %q", c.earlier, c.later, c.read, got, c.want)
		}
	}
}

func TestPagesNeedAllMembers(t *testing.T) {
	t.Parallel()
	k, gate := newKey(t, 10, 1<<20), &testGate{speaks: peer.VersionPagedBitmaps - 1}
	k.Gate = gate
	if k.script("SETBIT k 200000 1"); k.cell.IsCollection() || gate.required != 0 {
		t.Errorf("during the upgrade, the key is a %d, and version %d is required", k.cell.Kind(), gate.required)
	}
	gate.speaks++
	if k.script(fmt.Sprint("DEL k; SETBIT k ", 8*version.PageBytes-1, " 1")); k.cell.IsCollection() || gate.required != 0 {
		t.Errorf("a short bitmap is a %d, and version %d is required", k.cell.Kind(), gate.required)
	}
	if k.script("SETBIT k 200000 1"); !k.cell.IsPaged() || gate.required != peer.VersionPagedBitmaps {
		t.Errorf("after the upgrade, the key is a %d, and version %d is required", k.cell.Kind(), gate.required)
	}
}

// EXPIRE rewrites a string that hides a collection, and has to take the bits of all siblings along.
func TestExpireKeepsConcurrentBits(t *testing.T) {
	t.Parallel()
	empty := newKey(t, 100, 1<<20)
	k := empty.after(0, 1000, "HSET k f v")
	k.cell = celltest.Merge(k.cell, empty.after(1, 1100, "SETBIT k 0 1").cell)
	k.cell, k.now = celltest.Merge(k.cell, empty.after(2, 1200, "SETBIT k 9 1").cell), 2000
	if k.script("EXPIRE k 900"); k.text("BITCOUNT", "k") != ":2\r\n" {
		t.Errorf("BITCOUNT is %q", k.text("BITCOUNT", "k"))
	}
}

// The same holds for the elements of concurrent HyperLogLogs.
func TestExpireKeepsConcurrentElements(t *testing.T) {
	t.Parallel()
	empty := newKey(t, 100, 1<<20)
	k := empty.after(0, 1000, "HSET k f v")
	k.cell = celltest.Merge(k.cell, empty.after(1, 1100, "PFADD k a").cell)
	k.cell, k.now = celltest.Merge(k.cell, empty.after(2, 1200, "PFADD k b").cell), 2000
	if k.script("EXPIRE k 900"); k.text("PFADD", "k", "a", "b") != ":0\r\n" {
		t.Error("an element is lost")
	}
}
