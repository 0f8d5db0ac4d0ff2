package merkle

import (
	"strconv"
	"testing"
)

// The log stays within its bound, and yields the newest entries of a slot without a gap.
func TestLeafLogIsBounded(t *testing.T) {
	t.Parallel()
	const maxBytes, slots, writes = 32 << 10, 4, 10_000
	l := newLeafLog(maxBytes)
	tree := &Tree{logs: []*leafLog{l}}
	for i := range uint64(writes + 1) {
		s := &tree.slots[i%slots]
		s.newest = l.append(s.newest, strconv.AppendUint(nil, i, 10), i)
		s.newest = l.append(s.newest, make([]byte, l.chunkBytes), i) // too long
	}
	_, entries := tree.readLog(0)
	next, bytes := uint64(writes), 0
	for e := range entries {
		if e.delta != next || string(e.row) != strconv.FormatUint(next, 10) {
			t.Fatalf("entry %+v, want number %d", e, next)
		}
		next, bytes = next-slots, bytes+slots*(logHeaderBytes+len(e.row))
	}
	if held := len(l.chunks) * l.chunkBytes; held > maxBytes || bytes < maxBytes*9/10 {
		t.Errorf("the log takes %d bytes for %d bytes of entries", held, bytes)
	}
}
