package recent

import (
	"testing"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// hash is a large hash whose writes are logged.
type hash struct {
	row  []byte
	id   uint64
	head *version.Cell
}

func newHash(t *testing.T, name string, id uint64) *hash {
	h := &hash{row: []byte(name), id: id}
	head, _ := h.edit(t, 1).Now.Split(2)
	h.head = head.Cell()
	return h
}

// edit adds a field with a value of so many bytes.
func (h *hash) edit(t *testing.T, size int) Change {
	m := version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}
	name := []byte{byte(h.head.Highest(m.Actor)), byte(h.head.Highest(m.Actor) >> 8)}
	next, write, _, err := h.head.Edit(m, version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: name, Value: make([]byte, size)}}})
	if err != nil {
		t.Fatal(err)
	}
	if head, ok := next.AsHead(); ok {
		next = head.WithoutLoaded().Cell()
	}
	c := Change{Row: h.row, Hash: h.id, Was: h.head, Write: write.Cell(), Now: next}
	h.head = c.Now
	return c
}

// lacks returns how many fields the log returns for a replica that has head; -1: the log cannot
// tell.
func (h *hash) lacks(l *Log, head *version.Cell) int {
	writes, now, ok := l.Since(h.row, h.id, head.Observed())
	if !ok || now.Digest() != h.head.Digest() {
		return -1
	}
	return writes.NumFields()
}

// The log returns all writes since a state, or says that it cannot: never only some of them.
func TestGaps(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*testing.T, *Log, *hash){
		"a write that it was not told": func(t *testing.T, _ *Log, h *hash) { h.edit(t, 1) },
		"a write that is too long":     func(t *testing.T, l *Log, h *hash) { l.Add([]Change{h.edit(t, knobs.Default().RecentBytes)}) },
		"a change of another kind":     func(_ *testing.T, l *Log, h *hash) { l.Forget(h.id) },
		"another key with its hash":    func(t *testing.T, l *Log, h *hash) { l.Add([]Change{newHash(t, "b", h.id).edit(t, 1)}) },
		"many writes to another key": func(t *testing.T, l *Log, h *hash) {
			for other := newHash(t, "b", 2); l.droppedChunks == 0; {
				l.Add([]Change{other.edit(t, knobs.Default().RecentBytes/2)})
			}
			if len(l.newest) != 1 || l.bytes > l.MaxBytes {
				t.Errorf("it knows of %d keys in %d bytes", len(l.newest), l.bytes)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, h := &Log{MinBytes: knobs.Default().RecentBytes, MaxBytes: knobs.Default().RecentLogBytes}, newHash(t, "a", 1)
			first := h.head
			if l.Add([]Change{h.edit(t, 1), h.edit(t, 1)}); h.lacks(l, first) != 2 || h.lacks(l, h.head) != 0 {
				t.Fatalf("it tells %d of 2 writes, and %d of none", h.lacks(l, first), h.lacks(l, h.head))
			}
			between(t, l, h)
			later := h.head
			if l.Add([]Change{h.edit(t, 1)}); h.lacks(l, first) != -1 || h.lacks(l, later) != 1 {
				t.Errorf("it tells %d writes across the gap, and %d of 1 behind it", h.lacks(l, first), h.lacks(l, later))
			}
			if _, _, ok := l.Since([]byte("c"), h.id, later.Observed()); ok {
				t.Error("it tells the writes to another key with the same hash")
			}
		})
	}
}
