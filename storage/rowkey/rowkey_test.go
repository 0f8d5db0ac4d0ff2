package rowkey

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

type cellName struct {
	slot uint16
	db   uint8
	key  []byte
}

// drawName draws names that are often equal, prefixes of each other, or full of
// the bytes that the escaping is about.
func drawName(t *rapid.T, label string) cellName {
	part := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 2, 'a', 0xfe, 0xff}), 0, 5)
	return cellName{
		slot: rapid.SampledFrom([]uint16{0, 1, 255, 256, numSlots - 1}).Draw(t, label+" slot"),
		db:   rapid.SampledFrom([]uint8{0, 0, 1, 2, 255}).Draw(t, label+" database"),
		key:  part.Draw(t, label+" key"),
	}
}

func (n cellName) row() []byte { return AppendCell(nil, n.slot, n.db, n.key) }

func (n cellName) compare(m cellName) int {
	if n.slot != m.slot {
		return int(n.slot) - int(m.slot)
	}
	if n.db != m.db { // 0 comes last
		return cmp.Compare(n.db-1, m.db-1)
	}
	return bytes.Compare(n.key, m.key)
}

// The rows of database 0 have no database prefix, so that old data directories open.
func TestRowBytes(t *testing.T) {
	for want, got := range map[string][]byte{
		"c\x2f\x96foo\x00\x01":                       AppendCell(nil, 0x2f96, 0, []byte("foo")),
		"c\x00\x01a\x00\xff\x01\x00\x01":             AppendCell(nil, 1, 0, []byte("a\x00\x01")),
		"c\x00\x01\x00\x00\x07a\x00\xff\x00\x01":     AppendCell(nil, 1, 7, []byte("a\x00")),
		"hn1\x00\x01\x00\x01foo\x00\x01":             AppendHint(nil, "n1", 1, 0, []byte("foo")),
		"hn1\x00\x01\x00\x01\x00\x00\x07foo\x00\x01": AppendHint(nil, "n1", 1, 7, []byte("foo")),
	} {
		if string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// Rows sort by slot, then database, then key.
func TestRowOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawName(t, "a"), drawName(t, "b")
		if got, want := bytes.Compare(a.row(), b.row()), a.compare(b); got != min(1, max(-1, want)) {
			t.Fatalf("rows of %v and %v compare as %d, want %d", a, b, got, want)
		}
	})
}

// ParseCell undoes AppendCell, whatever stands before the row in its buffer.
func TestRowRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := drawName(t, "n")
		row := AppendCell([]byte("before"), n.slot, n.db, n.key)[len("before"):]
		slot, db, key, err := ParseCell(row)
		if err != nil || slot != n.slot || db != n.db || !bytes.Equal(key, n.key) {
			t.Fatalf("%v came back as %d %d %q, %v", n, slot, db, key, err)
		}
	})
}

// A slot's rows lie between its start and the next slot's, and a database's between its start
// there and the next one's. No row is a prefix of another.
func TestRowRanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawName(t, "a"), drawName(t, "b")
		row := a.row()
		if bytes.Compare(row, AppendSlotStart(nil, a.slot)) < 0 || bytes.Compare(row, AppendSlotStart(nil, a.slot+1)) >= 0 {
			t.Fatalf("%v is outside its slot", a)
		}
		end := AppendDBStart(nil, b.slot, b.db+1)
		if b.db == 0 {
			end = AppendSlotStart(nil, b.slot+1)
		}
		within := bytes.Compare(row, AppendDBStart(nil, b.slot, b.db)) >= 0 && bytes.Compare(row, end) < 0
		if same := a.slot == b.slot && a.db == b.db; within != same {
			t.Fatalf("the row of %v is among those of the database of %v: %v", a, b, within)
		}
		if bytes.HasPrefix(row, b.row()) != (a.compare(b) == 0) {
			t.Fatalf("the row of %v begins with that of %v", a, b)
		}
	})
}

// Hints sort by owner, then as cells do; an owner's lie in its range, all of
// them in that of no owner, and no cell does.
func TestHintRows(t *testing.T) {
	owners := rapid.StringOfN(rapid.SampledFrom([]rune{0, 1, 'n', '1'}), 1, 3, -1)
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawName(t, "a"), drawName(t, "b")
		forA, forB := owners.Draw(t, "owner a"), owners.Draw(t, "owner b")
		row := AppendHint([]byte("before"), forA, a.slot, a.db, a.key)[len("before"):]
		other := AppendHint(nil, forB, b.slot, b.db, b.key)
		want := cmp.Or(strings.Compare(forA, forB), min(1, max(-1, a.compare(b))))
		if got := bytes.Compare(row, other); got != want {
			t.Fatalf("hints of %v for %q and %v for %q compare as %d, want %d", a, forA, b, forB, got, want)
		}
		owner, slot, db, key, err := ParseHint(row)
		if err != nil || owner != forA || slot != a.slot || db != a.db || !bytes.Equal(key, a.key) {
			t.Fatalf("%v for %q came back as %d %d %q for %q, %v", a, forA, slot, db, key, owner, err)
		}
		within := func(row []byte, owner string) bool {
			from, to := HintRows(owner)
			return bytes.Compare(row, from) >= 0 && bytes.Compare(row, to) < 0
		}
		if within(row, forB) != (forA == forB) || !within(row, "") || within(a.row(), "") {
			t.Fatalf("hint of %v for %q, rows of %q", a, forA, forB)
		}
	})
}

// Appending to a parsed part does not overwrite the row.
func TestParseRowDoesNotShareCapacity(t *testing.T) {
	row := AppendCell(nil, 7, 3, []byte("key"))
	before := slices.Clone(row)
	_, _, key, err := ParseCell(row)
	if err != nil {
		t.Fatal(err)
	}
	_ = append(key, "overwritten"...)
	if !bytes.Equal(row, before) {
		t.Fatal("appending to the key changed the row")
	}
}

func TestParseRowAllocatesNothing(t *testing.T) {
	row := AppendCell(nil, 7, 3, []byte("key"))
	if n := testing.AllocsPerRun(100, func() { _, _, _, _ = ParseCell(row) }); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}

// ParseCell and ParseHint accept exactly what is written.
func FuzzParseRow(f *testing.F) {
	f.Add(AppendCell(nil, 12182, 0, []byte("foo")))
	f.Add(AppendCell(nil, 0, 0, []byte{0, 0xff, 0, 1}))
	f.Add(AppendCell(nil, 0, 1, []byte{0, 0xff, 0, 1}))
	f.Add([]byte{KindCell, 0, 0, 0, 0, 0, 'k', 0, 1})
	f.Add([]byte{KindCell, 0, 0, 'k', 0})
	f.Add([]byte{KindCell, 0, 0, 0, 2})
	f.Add([]byte{KindMeta})
	f.Add(AppendHint(nil, "n1", 12182, 15, []byte("foo")))
	f.Add([]byte{KindHint, 'n', 0, 1, 0})
	f.Fuzz(func(t *testing.T, row []byte) {
		if owner, slot, db, key, err := ParseHint(row); err == nil {
			if again := AppendHint(nil, owner, slot, db, key); !bytes.Equal(again, row) {
				t.Fatalf("%x was accepted, but is written as %x", row, again)
			}
		}
		slot, db, key, err := ParseCell(row)
		if err != nil {
			if !errors.Is(err, ErrBadRow) {
				t.Fatalf("untyped error %v", err)
			}
			return
		}
		if again := AppendCell(nil, slot, db, key); !bytes.Equal(again, row) {
			t.Fatalf("%x was accepted, but is written as %x", row, again)
		}
	})
}

// The rows of Merkle leaves and of journals survive a round trip, sort like what they name, and
// lie in ranges that hold no other rows.
func TestLeavesRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		slots := rapid.Uint16Range(0, numSlots-1)
		a, b := slots.Draw(t, "a"), slots.Draw(t, "b")
		row, other := AppendLeaves(nil, a), AppendLeaves(nil, b)
		if got, mark, err := ParseLeaves(row); got != a || mark || err != nil {
			t.Fatalf("slot %d came back as %d, %v, %v", a, got, mark, err)
		}
		if got := bytes.Compare(row, other); got != min(1, max(-1, int(a)-int(b))) {
			t.Fatalf("rows of slots %d and %d compare as %d", a, b, got)
		}
		if bytes.Compare(AppendLeavesMark(nil), row) >= 0 {
			t.Fatal("the mark is not first")
		}
		lane, seq := rapid.Uint16().Draw(t, "lane"), rapid.Uint64().Draw(t, "seq")
		entry := AppendJournal(nil, lane, seq)
		if l, s, err := ParseJournal(entry); l != lane || s != seq || err != nil {
			t.Fatalf("lane %d, %d came back as %d, %d, %v", lane, seq, l, s, err)
		}
		if later := rapid.Uint64().Draw(t, "later"); later > seq && bytes.Compare(entry, AppendJournal(nil, lane, later)) >= 0 {
			t.Fatalf("%d does not sort before %d", seq, later)
		}
		for _, r := range [][]byte{row, entry, drawName(t, "cell").row()} {
			from, to := LeavesRows()
			in := bytes.Compare(from, r) <= 0 && bytes.Compare(r, to) < 0
			if _, _, err := ParseLeaves(r); in != (err == nil) {
				t.Fatalf("%x among the leaves: %v, %v", r, in, err)
			}
			from, to = JournalRows()
			in = bytes.Compare(from, r) <= 0 && bytes.Compare(r, to) < 0
			if _, _, err := ParseJournal(r); in != (err == nil) {
				t.Fatalf("%x in a journal: %v, %v", r, in, err)
			}
			_, db, _, err := ParseCell(r)
			if IsCell(r) != (err == nil) || InMainDB(r) != (err == nil && db == 0) || err == nil && DBOfCell(r) != db {
				t.Fatalf("%x as a cell's: %v, in database 0: %v, %v", r, IsCell(r), InMainDB(r), err)
			}
		}
	})
}

// The parsers accept exactly what is written.
func FuzzParseLeavesRow(f *testing.F) {
	f.Add(AppendLeavesMark(nil))
	f.Add(AppendLeaves(nil, 12182))
	f.Add(AppendJournal(nil, 1, 1<<40))
	f.Fuzz(func(t *testing.T, row []byte) {
		if slot, mark, err := ParseLeaves(row); err == nil {
			again := AppendLeaves(nil, slot)
			if mark {
				again = AppendLeavesMark(nil)
			}
			if !bytes.Equal(row, again) || slot >= numSlots {
				t.Fatalf("%x was accepted, but is written as %x", row, again)
			}
		}
		if lane, seq, err := ParseJournal(row); err == nil && !bytes.Equal(row, AppendJournal(nil, lane, seq)) {
			t.Fatalf("%x was accepted", row)
		}
	})
}
