package wire

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// drawCell builds a cell by a few random writes of random actors.
func drawCell(t *rapid.T) *version.Cell {
	var c *version.Cell
	for i := range rapid.IntRange(1, 4).Draw(t, "writes") {
		m := version.Mint{
			Actor: vclock.Actor{ID: rapid.Uint64Range(1, 3).Draw(t, "actor")},
			Time:  hlc.TimestampAt(int64(1000 + i)),
			Now:   1000,
		}
		var next *version.Cell
		var err error
		if rapid.Bool().Draw(t, "incr") {
			next, _, _, err = c.Increment(m, rapid.Int64Range(-3, 3).Draw(t, "by"))
		}
		if next == nil || err != nil {
			w := version.Write{Value: rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "value")}
			if rapid.Bool().Draw(t, "sibling") {
				w.Context = &version.Context{}
			}
			if next, _, _, err = c.Put(m, w); err != nil {
				t.Fatal(err)
			}
		}
		c = next
	}
	return c
}

func drawKey(t *rapid.T) Key {
	return Key{
		Slot: uint16(rapid.IntRange(0, storage.Slots-1).Draw(t, "slot")),
		DB:   rapid.Uint8().Draw(t, "database"),
		Key:  rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(t, "key"),
	}
}

func sameKey(a, b Key) bool {
	return a.Slot == b.Slot && bytes.Equal(a.Key, b.Key) && a.DB == b.DB
}

func sameCells(a, b []KeyedCell) bool {
	return slices.EqualFunc(a, b, func(x, y KeyedCell) bool {
		return sameKey(x.Key, y.Key) && bytes.Equal(x.Cell.Bytes(), y.Cell.Bytes())
	})
}

// scribbled returns what decode makes of a body that is overwritten as soon as
// decode has returned, as a connection's buffer is.
func scribbled[T any](t *rapid.T, body []byte, decode func([]byte) (T, error)) T {
	body = bytes.Clone(body)
	out, err := decode(body)
	if err != nil {
		t.Fatal(err)
	}
	for i := range body {
		body[i] = 0xff
	}
	return out
}

func TestApplyRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cells := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) KeyedCell {
			return KeyedCell{Key: drawKey(t), Cell: drawCell(t)}
		}), 0, 8).Draw(t, "cells")
		if n := len(cells); n > 0 && rapid.Bool().Draw(t, "large") {
			big, _, _, err := cells[0].Cell.Put(version.Mint{Actor: vclock.Actor{ID: 9}}, version.Write{Value: make([]byte, maxSharedBytes)})
			if err != nil {
				t.Fatal(err)
			}
			cells[0].Cell = big
		}
		if got, want := ApplySize(cells), len(AppendApply(nil, cells)); got != want {
			t.Fatalf("a size of %d, want %d", got, want)
		}
		if got := scribbled(t, AppendApply(nil, cells), DecodeApply); !sameCells(got, cells) {
			t.Fatalf("got %v, want %v", got, cells)
		}
		page := Page{Cells: cells, Next: rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "next")}
		got := scribbled(t, AppendPage(nil, page), DecodePage)
		if !sameCells(got.Cells, cells) || !bytes.Equal(got.Next, page.Next) {
			t.Fatalf("got %v, want %v", got, page)
		}
	})
}

// TestBasesRoundTrip: a base arrives with its leaf, its digest and its size, and without a long value.
func TestBasesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cells := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) KeyedCell {
			kc := KeyedCell{Key: drawKey(t), Cell: drawCell(t)}
			if size := rapid.SampledFrom([]int{-1, 0, maxWholeString, maxWholeString + 1, 127, 100_000}).Draw(t, "size"); size >= 0 {
				cell, _, _, _ := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 9}}, version.Write{Value: make([]byte, size)})
				kc.Base = &Base{Leaf: rapid.Uint64().Draw(t, "leaf"), Cell: cell}
			}
			return kc
		}), 0, 8).Draw(t, "cells")
		request := AppendApply(nil, cells)
		withBases := AppendBases(request, cells)
		if len(withBases) > len(request)+100*len(cells) {
			t.Fatalf("the bases of %d cells take %d bytes", len(cells), len(withBases)-len(request))
		}
		got := scribbled(t, withBases, DecodeApply)
		if !sameCells(got, cells) {
			t.Fatalf("got %v, want %v", got, cells)
		}
		for i := range cells {
			sent, base := cells[i].Base, got[i].Base
			if (sent == nil) != (base == nil) || sent != nil && (base.Leaf != sent.Leaf || base.Cell.Digest() != sent.Cell.Digest() ||
				base.Cell.Size() != sent.Cell.Size() || base.Cell.DataBytes() != sent.Cell.DataBytes()) {
				t.Fatalf("the base %+v arrives as %+v", sent, base)
			}
		}
	})
}

// appendHinted appends a KindHint request to dst.
func appendHinted(dst []byte, owner string, must bool, cells []KeyedCell) []byte {
	return AppendHinted(dst, owner, must, AppendApply(nil, cells))
}

func TestHintRoundTrip(t *testing.T) {
	type hint struct {
		owner string
		must  bool
		cells []KeyedCell
	}
	decode := func(b []byte) (h hint, err error) {
		h.owner, h.must, h.cells, err = DecodeHint(b)
		return h, err
	}
	rapid.Check(t, func(t *rapid.T) {
		want := hint{
			owner: rapid.StringN(1, 20, maxOwnerName).Draw(t, "owner"),
			must:  rapid.Bool().Draw(t, "must"),
			cells: []KeyedCell{{Key: drawKey(t), Cell: drawCell(t)}},
		}
		got := scribbled(t, appendHinted(nil, want.owner, want.must, want.cells), decode)
		if got.owner != want.owner || got.must != want.must || !sameCells(got.cells, want.cells) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
	for _, name := range []string{"", strings.Repeat("n", maxOwnerName+1)} {
		if _, err := decode(appendHinted(nil, name, false, nil)); !errors.Is(err, ErrMalformed) {
			t.Errorf("an owner with a name of %d bytes: %v", len(name), err)
		}
	}
}

// decodeCollected reads the answer to a KindCollect request of n queries.
func decodeCollected(body []byte, n int) ([]bool, error) {
	r := reader{Reader: codec.Read(body)}
	gone := make([]bool, r.Count(1))
	r.Check(len(gone) == n)
	for i := range gone {
		b := r.Byte()
		r.Check(b <= 1)
		gone[i] = b == 1
	}
	return gone, r.end("cells that were collected")
}

func TestCollectRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		asks := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Query {
			return Query{Key: drawKey(t), Digest: rapid.Uint64().Draw(t, "digest")}
		}), 0, 8).Draw(t, "asks")
		for _, body := range [][]byte{AppendQueries(nil, asks), AppendQueries(nil, asks)} {
			got := scribbled(t, body, DecodeQueries)
			if !slices.EqualFunc(got, asks, func(a, b Query) bool { return a.Digest == b.Digest && sameKey(a.Key, b.Key) }) {
				t.Fatalf("got %v, want %v", got, asks)
			}
		}
		found := rapid.SliceOfN(rapid.Make[Inspected](), 0, 8).Draw(t, "found")
		gone := rapid.SliceOfN(rapid.Bool(), 0, 8).Draw(t, "gone")
		if got, err := DecodeInspected(AppendInspected(nil, found), len(found)); err != nil || !slices.Equal(got, found) {
			t.Fatalf("got %v %v, want %v", got, err, found)
		}
		if got, err := decodeCollected(AppendCollected(nil, gone), len(gone)); err != nil || !slices.Equal(got, gone) {
			t.Fatalf("got %v %v, want %v", got, err, gone)
		}
		_, err := DecodeInspected(AppendInspected(nil, found), len(found)+1)
		if _, other := decodeCollected(AppendCollected(nil, gone), len(gone)+1); err == nil || other == nil {
			t.Fatal("an answer to fewer asks")
		}
	})
}

// sameDots compares two sets, whatever their times.
func sameDots(p, q vclock.DotSet) bool { return len(p.Without(q)) == 0 && len(q.Without(p)) == 0 }

func TestReadRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		asks := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Query {
			a := Query{Key: drawKey(t), Digest: rapid.Uint64().Draw(t, "digest")}
			a.Leaf = rapid.SampledFrom([]uint64{0, 0, 1 << 47}).Draw(t, "leaf")
			a.Exchange = rapid.Bool().Draw(t, "both")
			a.ForCommand = !a.Exchange && rapid.Bool().Draw(t, "runs")
			for range rapid.IntRange(0, 2).Draw(t, "names") {
				a.Names = append(a.Names, []byte(rapid.String().Draw(t, "name")))
			}
			if rapid.Bool().Draw(t, "seen") {
				a.Observed = drawCell(t).Context().Past
			}
			return a
		}), 0, 8).Draw(t, "asks")
		stripped := rapid.Bool().Draw(t, "stripped")
		request := ParseRead(AppendRead(nil, asks, stripped))
		if request.Len() != len(asks) {
			t.Fatalf("%v count as %d", asks, request.Len())
		}
		got, gotStripped, err := DecodeRead(AppendRead(nil, asks, stripped))
		same := slices.EqualFunc(got, asks, func(a, b Query) bool {
			return a.Digest == b.Digest && a.Leaf == b.Leaf && sameKey(a.Key, b.Key) && a.Exchange == b.Exchange && a.ForCommand == b.ForCommand && sameDots(a.Observed, b.Observed) &&
				slices.EqualFunc(a.Names, b.Names, bytes.Equal)
		})
		if err != nil || gotStripped != stripped || !same {
			t.Fatalf("got %v %v %v, want %v %v", got, gotStripped, err, asks, stripped)
		}

		answers := make([]Answer, len(asks))
		for i := range answers {
			answers[i].Status = Status(rapid.IntRange(0, int(Diverged)).Draw(t, "status"))
			switch {
			case answers[i].Status == Found:
				answers[i].Cell = drawCell(t)
			case answers[i].Status == Delta && rapid.Bool().Draw(t, "known"):
				answers[i].Cell, answers[i].Observed = drawCell(t), drawCell(t).Context().Past
			case i == 0 && answers[i].Status == Deferred:
				answers[i].Status = Same
			}
		}
		back := scribbled(t, AppendAnswers(nil, answers), func(b []byte) ([]Answer, error) {
			return DecodeAnswers(nil, b, len(answers))
		})
		if !slices.EqualFunc(back, answers, func(a, b Answer) bool {
			return a.Status == b.Status && bytes.Equal(a.Cell.Bytes(), b.Cell.Bytes()) && sameDots(a.Observed, b.Observed)
		}) {
			t.Fatalf("got %v, want %v", back, answers)
		}
		if _, err := DecodeAnswers(nil, AppendAnswers(nil, answers), len(answers)+1); !errors.Is(err, ErrMalformed) {
			t.Fatalf("an answer to fewer asks: %v", err)
		}
	})
}

func TestRangeRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := ScanRequest{
			First:    uint16(rapid.IntRange(0, storage.Slots-1).Draw(t, "first")),
			After:    rapid.SliceOfN(rapid.Byte(), 1, 9).Draw(t, "after"),
			Limit:    rapid.IntRange(0, MaxPage).Draw(t, "limit"),
			Stripped: rapid.Bool().Draw(t, "stripped"),
			Of:       rapid.SampledFrom([]ScanOf{ScanOwned, ScanHints, ScanStrays}).Draw(t, "of"),
			DBs:      DBs(rapid.Uint16Range(0, 256).Draw(t, "databases")),
			Prefix:   rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "prefix"),
		}
		s.Last = uint16(rapid.IntRange(int(s.First), storage.Slots-1).Draw(t, "last"))
		got, err := DecodeScan(AppendScan(nil, s))
		if err != nil || got.First != s.First || got.Last != s.Last || got.Limit != s.Limit ||
			got.Stripped != s.Stripped || got.Of != s.Of || got.DBs != s.DBs || !bytes.Equal(got.After, s.After) || !bytes.Equal(got.Prefix, s.Prefix) {
			t.Fatalf("got %v %v, want %v", got, err, s)
		}
		n := CountRequest{Ranges: []SlotRange{{s.First, s.Last}, {s.Last, s.Last}}, Now: rapid.Int64Min(0).Draw(t, "now"), Hashes: s.Stripped}
		if n.Others = rapid.Bool().Draw(t, "others"); n.Others {
			n.DB = rapid.Uint8().Draw(t, "database")
		}
		if got, err := DecodeCount(AppendCount(nil, n)); err != nil || !reflect.DeepEqual(got, n) {
			t.Fatalf("got %v %v, want %v", got, err, n)
		}
		keys := []Counted{{Hash: rapid.Uint64().Draw(t, "hash")}, {}}
		counts := KeyCount{Live: rapid.Uint64().Draw(t, "n"), Expiring: rapid.Uint64().Draw(t, "expiring"), TTL: rapid.Uint64().Draw(t, "ttl")}
		counts.Subexpiry = rapid.SampledFrom([]uint64{0, 1, 1 << 40}).Draw(t, "subexpiry")
		if keys[0].KeyCount = counts; n.Others {
			keys[0].KeyCount, keys[0].Others = KeyCount{}, []DBCount{{3, counts}, {9, counts}}
		}
		if got, err := DecodeCounted(AppendCounted(nil, n, keys), n); !reflect.DeepEqual(got, keys) || err != nil {
			t.Fatalf("got %v %v, want %v", got, err, keys)
		}
	})
}

func sameListing(a, b Listing) bool {
	return bytes.Equal(a.Next, b.Next) && slices.EqualFunc(a.Items, b.Items, func(x, y Listed) bool {
		return x.Digest == y.Digest && sameKey(x.Key, y.Key)
	})
}

// Merkle hashes and listings survive encoding.
func TestHashesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		deep := rapid.Bool().Draw(t, "deep")
		ranges := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) SlotRange {
			first := rapid.Uint16Range(0, storage.Slots-1).Draw(t, "first")
			if deep {
				return SlotRange{first, first}
			}
			return SlotRange{first, rapid.Uint16Range(first, storage.Slots-1).Draw(t, "last")}
		}), 0, maxRequestedSlots/storage.Slots).Draw(t, "ranges")
		got, gotDeep, err := DecodeHashes(AppendHashes(nil, ranges, deep))
		if err != nil || gotDeep != deep || !slices.Equal(got, ranges) {
			t.Fatalf("got %v %v %v, want %v %v", got, gotDeep, err, ranges, deep)
		}
		hashes := rapid.SliceOfN(rapid.Uint64(), 0, 20).Draw(t, "hashes")
		back, err := DecodeHashed(AppendHashed(nil, hashes), len(hashes))
		if err != nil || !slices.Equal(back, hashes) {
			t.Fatalf("got %v %v, want %v", back, err, hashes)
		}
		if _, err := DecodeHashed(AppendHashed(nil, hashes), len(hashes)+1); err == nil {
			t.Fatal("too few hashes are taken")
		}
		slot, leaves := rapid.Uint16Range(0, storage.Slots-1).Draw(t, "slot"), rapid.Uint16().Draw(t, "leaves")
		after, limit := rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "after"), rapid.IntRange(0, MaxPage).Draw(t, "limit")
		s, l, a, n, err := DecodeList(AppendList(nil, slot, leaves, after, limit))
		if err != nil || s != slot || l != leaves || !bytes.Equal(a, after) || n != limit {
			t.Fatalf("got %d %b %x %d %v, want %d %b %x %d", s, l, a, n, err, slot, leaves, after, limit)
		}
		listing := Listing{Next: after, Items: rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Listed {
			return Listed{drawKey(t), rapid.Uint64().Draw(t, "digest")}
		}), 0, 5).Draw(t, "items")}
		if got := scribbled(t, AppendListing(nil, listing), DecodeListing); !sameListing(got, listing) {
			t.Fatalf("got %v, want %v", got, listing)
		}
	})
}

// A replica that stored a head or a summary would lose the collection's fields.
func TestWritesMustBeMergeable(t *testing.T) {
	t.Parallel()
	edit := version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: []byte("f"), Value: []byte("v")}}}
	whole, _, _, _ := (*version.Cell)(nil).Edit(version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, edit)
	head, _ := whole.Split(2)
	for cell, want := range map[*version.Cell]error{whole: nil, head.Cell(): ErrMalformed, whole.Summarize().Cell(): ErrMalformed} {
		cells := []KeyedCell{{Key: Key{Key: []byte("k")}, Cell: cell}}
		_, errApply := DecodeApply(AppendApply(nil, cells))
		_, _, _, errHint := DecodeHint(AppendHinted(nil, "n2", false, AppendApply(nil, cells)))
		_, errRecord := DecodeCommitRecord(AppendCommitRecord(nil, &CommitRecord{Cells: cells}))
		_, _, errShip := DecodeShipChecked(AppendShipChecked(nil, cells, nil))
		for i, err := range []error{errApply, errHint, errRecord, errShip} {
			if !errors.Is(err, want) {
				t.Errorf("message %d with the cell %x: got %v, want %v", i, cell.Bytes(), err, want)
			}
		}
	}
}

func TestLeafRequestKeepsItsSlots(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		slots := rapid.SliceOf(rapid.Uint16Range(0, 9)).Draw(t, "slots")
		if got, err := DecodeLeafRequest(AppendLeafRequest(nil, slots)); err != nil || !slices.Equal(got, slots) {
			t.Fatalf("got %v, %v", got, err)
		}
	})
}
