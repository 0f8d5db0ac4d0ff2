package loader

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
)

func TestSpoolReturnsTheValueInSmallPieces(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		v, limit := drawCollection(t), rapid.IntRange(1, 500).Draw(t, "limit")
		s := newSpool(limit)
		if err := s.add(v); err != nil {
			t.Fatal(err)
		}
		at := 0
		for piece, err := range s.pieces() {
			if err != nil {
				t.Fatal(err)
			}
			if size, _ := piece.Size(); size > limit && piece.Len() > 1 || !Equal(piece, v.Slice(at, at+piece.Len())) {
				t.Fatalf("the piece at %d has %d bytes: %v", at, size, piece)
			}
			at += piece.Len()
		}
		if at != v.Len() {
			t.Fatalf("%d of %d elements", at, v.Len())
		}
	})
}

func TestSpoolSpillsAndCanBeReadAgain(t *testing.T) {
	t.Parallel()
	s := newSpool(maxPieceBytes)
	defer s.close()
	var added Digest
	for i := range 100 {
		v := rdb.Value{Kind: rdb.List, Elements: [][]byte{bytes.Repeat([]byte{byte(i)}, 100_000)}}
		if err := s.add(v); err != nil {
			t.Fatal(err)
		}
		added.Add(v)
	}
	if s.memory.Len() > maxSpoolMemory {
		t.Errorf("%d bytes are in memory", s.memory.Len())
	}
	for range 2 {
		if read, err := s.digest(0); err != nil || read != added.Sum() {
			t.Error("the pieces differ from what was added:", err)
		}
	}
}

func TestTemporaryNameIsInTheSlot(t *testing.T) {
	t.Parallel()
	for slot := uint16(0); slot < ring.Slots; slot += 127 {
		if name := []byte(temporaryName(slot)); ring.Slot(name) != slot || !IsTemporary(name) {
			t.Errorf("%s is in slot %d, want %d", name, ring.Slot(name), slot)
		}
	}
}
