package storage

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
)

// longRowOf returns the row of a field whose place is n times the byte fill, and an ending.
func longRowOf(fill string, n int, ending string) []byte {
	return rowkey.AppendField(nil, row("k\x00"), 7, []byte(strings.Repeat(fill, n)+ending))
}

// someRow draws rows around the length at which keys are truncated, many with the same stem.
var someRow = rapid.Custom(func(t *rapid.T) []byte {
	ending := rapid.StringOfN(rapid.SampledFrom([]rune("\x00ab")), 0, 3, -1).Draw(t, "ending")
	return longRowOf(rapid.SampledFrom([]string{"a", "\xff"}).Draw(t, "fill"), maxPlace-rapid.IntRange(0, 1).Draw(t, "less"), ending)
})

// setUntruncated sets a row as format 3 has stored it.
func setUntruncated(b *Batch, row, value []byte) {
	stored := make([]byte, len(value)+checksumBytes)
	encodeValue(stored, row, value, nil)
	_ = pebbleBatch(b).Set(row, stored, nil)
}

// Long rows behave like other rows, even among those of format 3.
func TestLongRowsAreLikeOthers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		s, model := openPrevious(t, vfs.NewMem()), map[string]string{}
		defer closeStore(t, s)
		raiseAt := rapid.IntRange(0, 8).Draw(rt, "raised at")
		set := setUntruncated
		for step := range 16 {
			if step == raiseAt {
				set = (*Batch).Set
			}
			b, r := s.NewBatch(), someRow.Draw(rt, "row")
			if rapid.IntRange(0, 3).Draw(rt, "change") == 0 {
				b.Delete(r)
				delete(model, string(r))
			} else {
				model[string(r)] = strings.Repeat("v", step)
				set(b, r, []byte(model[string(r)]))
			}
			err := s.Write(b)
			got, readErr := s.Get(r)
			if value, ok := model[string(r)]; errors.Join(err, readErr) != nil || string(got) != value || (got != nil) != ok {
				rt.Fatalf("step %d: %q, %v, %v; want %q", step, got, err, readErr, value)
			}
		}
		from, to := rowkey.AllFieldRows(row("k\x00"))
		wantScan(rt, s, model, from, to)
		wantScan(rt, s, model, someRow.Draw(rt, "from"), to)
		wantScan(rt, s, model, from, someRow.Draw(rt, "to"))
	})
}

func wantScan(t *rapid.T, s *Store, model map[string]string, from, to []byte) {
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(r string) bool { return r < string(from) || r >= string(to) })
	limit := rapid.IntRange(1, 12).Draw(t, "limit")
	for _, scan := range []Scanner{s.Scan, s.ScanBack} {
		var got []string
		err := scan(context.Background(), from, to, limit, func(r, value []byte, damaged error) (bool, error) {
			if got = append(got, string(r)); string(value) != model[string(r)] {
				t.Errorf("row %d has the value %q", len(got), value)
			}
			return true, damaged
		})
		if err != nil || !slices.Equal(got, want[:min(limit, len(want))]) {
			t.Fatalf("%d rows, %v; want the first %d of %d, in order", len(got), err, limit, len(want))
		}
		slices.Reverse(want)
	}
}

// fieldKeys returns the keys that Pebble has for fields.
func fieldKeys(t *testing.T, s *Store) (keys [][]byte) {
	t.Helper()
	it, err := engineOf(s).buffer.NewIter([]byte{rowkey.KindField}, []byte{rowkey.KindField + 1})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	for it.First(); it.Valid(); it.Next() {
		keys = append(keys, bytes.Clone(it.Key()))
	}
	return keys
}

// A write replaces the untruncated key of format 3 by a truncated one.
func TestLongRowsHaveShortKeys(t *testing.T) {
	t.Parallel()
	s, long := openPrevious(t, vfs.NewMem()), longRowOf("a", 1<<20, "")
	defer closeStore(t, s)
	write := func(set func(b *Batch, row, value []byte)) [][]byte {
		b := s.NewBatch()
		set(b, long, []byte("v"))
		if err := s.Write(b); err != nil {
			t.Fatal(err)
		}
		return fieldKeys(t, s)
	}
	if keys := write(setUntruncated); len(keys) != 1 || !bytes.Equal(keys[0], long) {
		t.Fatalf("in format 3 the row is not its own key, among %d", len(keys))
	}
	keys := write((*Batch).Set)
	if len(keys) != 1 || len(keys[0]) > maxPlace+64 {
		t.Fatalf("%d keys, the first of %d bytes", len(keys), len(keys[0]))
	}
	if got, err := s.Get(keys[0]); got != nil || err != nil {
		t.Fatalf("the row that is named like another's key: %q, %v", got, err)
	}

	if err := engineOf(s).db.Set(keys[0], []byte("this is not what was written"), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	_, err := s.Get(long)
	scanErr := s.Scan(t.Context(), long, append(long, 0), 0, func(_, _ []byte, damaged error) (bool, error) { return true, damaged })
	if !IsDamagedRow(err) || !IsDamagedRow(scanErr) {
		t.Fatalf("damage: Get says %v, and Scan %v", err, scanErr)
	}
}
