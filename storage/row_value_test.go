package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/storagetest"
)

// storedValue is a value as it is stored with row.
func storedValue(row, value []byte, m HighWater) []byte {
	if row[0] != rowkey.KindCell || m.Legacy {
		return binary.LittleEndian.AppendUint64(bytes.Clone(value), checksum(row, value))
	}
	tail := m.appendTail(nil)
	stored := make([]byte, len(value)+len(tail)+checksumBytes)
	encodeValue(stored, row, value, tail)
	return stored
}

func drawMinted(t *rapid.T) (m HighWater) {
	switch rapid.IntRange(0, 2).Draw(t, "record") {
	case 0:
		m.Legacy = true
	case 1:
		m.Incarnation, m.Counter = rapid.Uint32().Draw(t, "incarnation"), rapid.Uint64Min(1).Draw(t, "counter")
	}
	return m
}

// A stored value survives a round trip. The checksum detects any flipped bit in the value or
// its row key, and truncation.
func TestChecksumSeesEveryBit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		slot, db, key := drawKey(t, "cell")
		r, m := rowkey.AppendCell(nil, slot, db, key), drawMinted(t)
		if rapid.Bool().Draw(t, "hint") {
			r, m = rowkey.AppendHint(nil, "n2", slot, db, key), HighWater{}
		}
		value := rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "value")
		stored := storedValue(r, value, m)
		if got, record, err := decodeValue(r, stored); err != nil || !bytes.Equal(got, value) || record != m {
			t.Fatalf("%x, %+v came back as %x, %+v, %v", value, m, got, record, err)
		}
		damaged := func(row, stored []byte, what string) {
			t.Helper()
			got, _, err := decodeValue(row, stored)
			row0 := new(DamagedRowError)
			if !errors.Is(err, ErrDamaged) || !errors.As(err, &row0) || got != nil || !bytes.Equal(row0.Row, row) {
				t.Fatalf("%s: %x, %v", what, got, err)
			}
		}
		for bit := range 8 * len(stored) {
			stored[bit/8] ^= 1 << (bit % 8)
			damaged(r, stored, "a bit of the value")
			stored[bit/8] ^= 1 << (bit % 8)
		}
		damaged(r, stored[:rapid.IntRange(0, len(stored)-1).Draw(t, "cut")], "cut off")
		slot, db, key = drawKey(t, "other")
		if other := rowkey.AppendCell(nil, slot, db, key); !bytes.Equal(other, r) {
			damaged(other, stored, "another's")
		}
	})
}

// Rows that are not cells have no checksum, and nothing makes decodeValue panic.
func FuzzDecodeValue(f *testing.F) {
	f.Add([]byte("cxx"), []byte("12345678"))
	f.Add([]byte("h"), []byte("1234567"))
	f.Add([]byte("m"), []byte("123"))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, row, stored []byte) {
		value, m, err := decodeValue(row, stored)
		switch {
		case !hasChecksum(row):
			if err != nil || !bytes.Equal(value, stored) {
				t.Fatalf("a row without a checksum: %x, %v", value, err)
			}
		case err == nil:
			if !bytes.Equal(storedValue(row, value, m), stored) {
				t.Fatalf("%x was never stored with %x", stored, row)
			}
		case err.Error() == "" || !errors.Is(err, ErrDamaged):
			t.Fatal(err)
		}
	})
}

// Reading a damaged row gives an error that names its key. Other rows are not affected, and the
// store goes on.
func TestDamagedRow(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, small(fs))
	for _, k := range []string{"a", "b", "c"} {
		put(t, s, k, "value of "+k, true)
	}
	closeStore(t, s)
	if err := storagetest.Damage(fs, testDir, row("b"), 3); err != nil {
		t.Fatal(err)
	}
	err := storagetest.Change(fs, testDir, func(db *pebble.DB) error {
		value, closer, err := db.Get(row("a"))
		if err != nil {
			return err
		}
		return errors.Join(db.Set(row("d"), value, pebble.Sync), closer.Close())
	})
	if err != nil {
		t.Fatal(err)
	}
	s = opened(t, small(fs))
	want(t, s, "a", "value of a")
	want(t, s, "c", "value of c")
	for _, k := range []string{"b", "d"} {
		v, err := s.Get(row(k))
		if v != nil || !errors.Is(err, ErrDamaged) || errors.Is(err, ErrFailed) {
			t.Fatalf("%s: %q, %v", k, v, err)
		}
		wantText(t, err, `"`+k+`"`, "slot 1", "other replicas")
	}
	var sound, bad []string
	err = s.Scan(t.Context(), rowkey.AppendSlotStart(nil, 0), rowkey.AppendSlotStart(nil, Slots), 0, func(r, value []byte, damaged error) (bool, error) {
		_, _, key, err := rowkey.ParseCell(r)
		if damaged != nil {
			bad = append(bad, string(key))
		} else {
			sound = append(sound, string(key)+"="+string(value))
		}
		return true, err
	})
	if err != nil || len(sound) != 2 || len(bad) != 2 {
		t.Fatalf("%q, damaged %q, %v", sound, bad, err)
	}
	put(t, s, "b", "new", true)
	want(t, s, "b", "new")
	if s.fault.err() != nil {
		t.Fatal(s.fault.err())
	}
}

// drawKey draws keys that are often equal, or differ in little.
func drawKey(t *rapid.T, label string) (slot uint16, db uint8, key []byte) {
	return rapid.SampledFrom([]uint16{0, 1, 255, 256, Slots - 1}).Draw(t, label+" slot"),
		rapid.SampledFrom([]uint8{0, 0, 1, 2, 255}).Draw(t, label+" database"),
		rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 2, 'a', 0xfe, 0xff}), 0, 5).Draw(t, label+" key")
}
