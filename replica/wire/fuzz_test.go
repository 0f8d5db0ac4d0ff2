package wire

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// message is a well-formed message, and its decoder.
type message struct {
	name   string
	body   []byte
	decode func([]byte) error
}

// messages returns one message of each kind.
func messages(t testing.TB) []message {
	cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 1}}, version.Write{Value: []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	key := Key{Slot: 7, DB: 3, Key: []byte("k")}
	cells := []KeyedCell{{Key: key, Cell: cell}}
	row := rowkey.AppendCell(nil, 7, key.DB, key.Key)
	one := CountRequest{Ranges: []SlotRange{{1, 2}}}
	rows := append(codec.AppendBytes(codec.AppendBytes(nil, row), storage.AppendChecksummed(nil, row, cell.Bytes())), 0, 1)
	leaves := merkle.Leaves{Slot: 7, Set: 5}
	history := merkle.LeafHistory{Leaves: leaves, Changes: []merkle.LeafChange{{Row: rowkey.AppendCell(nil, 7, 0, key.Key), Delta: 3}}}
	keys := KeysRequest{Ranges: []KeyRange{{First: 1, Last: 9, Listed: true}}, Now: 5, After: []byte("r"), Prefix: []byte("p"), Limit: 3}
	keyList := KeyList{Hashes: []uint64{3}, Keys: []Key{key}, Shapes: []Shape{{Siblings: 2}}, Next: Position{Slot: 7, After: []byte("n")}}
	return []message{
		{"rows to ask for", AppendRowsRequest(nil, 1, 2, []byte("r")), func(b []byte) error { _, _, _, err := DecodeRowsRequest(b); return err }},
		{"rows", rows, func(b []byte) error { _, err := DecodeRows(b, 7, 9); return err }},
		{"apply", AppendApply(nil, cells), func(b []byte) error { _, err := DecodeApply(b); return err }},
		{"shipped", AppendShipChecked(nil, cells, cells), func(b []byte) error { _, _, err := DecodeShipChecked(b); return err }},
		{"record", AppendCommitRecord(nil, &CommitRecord{ID: TxnID{1, 2}, Cells: cells}), func(b []byte) error { _, err := DecodeCommitRecord(b); return err }},
		{"page", AppendPage(nil, Page{Cells: cells, Next: []byte("n")}), func(b []byte) error { _, err := DecodePage(b); return err }},
		{"read", AppendRead(nil, []Query{{Key: key}}, true), func(b []byte) error { _, _, err := DecodeRead(b); return err }},
		{"answers", AppendAnswers(nil, []Answer{{Status: Found, Cell: cell}, {Status: Delta, Cell: cell, Observed: cell.Context().Past}}), func(b []byte) error { _, err := DecodeAnswers(nil, b, 2); return err }},
		{"scan", AppendScan(nil, ScanRequest{Last: 9, Limit: 3, After: []byte("r")}), func(b []byte) error { _, err := DecodeScan(b); return err }},
		{"keys to list", AppendKeysRequest(nil, keys), func(b []byte) error { _, err := DecodeKeysRequest(b); return err }},
		{"key list", AppendKeyList(nil, keyList), func(b []byte) error { _, err := DecodeKeyList(b, keys); return err }},
		{"hint", appendHinted(nil, "n1", true, cells), func(b []byte) error { _, _, _, err := DecodeHint(b); return err }},
		{"asks", AppendQueries(nil, []Query{{Key: key, Digest: 3}}), func(b []byte) error { _, err := DecodeQueries(b); return err }},
		{"inspected", AppendInspected(nil, []Inspected{{Digest: 3, Dead: true, Recent: true}}), func(b []byte) error { _, err := DecodeInspected(b, 1); return err }},
		{"collected", AppendCollected(nil, []bool{true, false}), func(b []byte) error { _, err := decodeCollected(b, 2); return err }},
		{"count", AppendCount(nil, CountRequest{Ranges: []SlotRange{{1, 2}}, Now: 3, Hashes: true}), func(b []byte) error { _, err := DecodeCount(b); return err }},
		{"counted", AppendCounted(nil, one, []Counted{{Hash: 9, KeyCount: KeyCount{Live: 300, Expiring: 2, TTL: 1}}}), func(b []byte) error { _, err := DecodeCounted(b, one); return err }},
		{"hashes", AppendHashes(nil, []SlotRange{{3, 3}}, true), func(b []byte) error { _, _, err := DecodeHashes(b); return err }},
		{"hashed", AppendHashed(nil, []uint64{1, 2}), func(b []byte) error { _, err := DecodeHashed(b, 2); return err }},
		{"list", AppendList(nil, 7, 1<<15, []byte("r"), 3), func(b []byte) error { _, _, _, _, err := DecodeList(b); return err }},
		{"leaves", AppendLeaves(nil, &leaves), func(b []byte) error { _, err := DecodeLeaves(b); return err }},
		{"history", AppendLeafHistory(nil, history), func(b []byte) error { _, err := DecodeLeafHistory(b, leaves); return err }},
		{"holds", AppendHolds(nil, []merkle.Leaves{leaves}), func(b []byte) error { _, err := DecodeHolds(b); return err }},
		{"leaf request", AppendLeafRequest(nil, []uint16{5, 6, 9}), func(b []byte) error { _, err := DecodeLeafRequest(b); return err }},
		{"held", AppendHeld(nil, []uint16{5}), func(b []byte) error { _, err := DecodeHeld(b, 1); return err }},
		{"report", AppendReport(nil, &ChangeBatch{All: AllClients, Events: []Event{{1 << 9, "set", key, 0}, {1 << 6, "expired", key, 7}}, Changes: []Change{{Key: key, By: 3, From: 4, To: 5, Source: Origin, WeakRead: true}}}), func(b []byte) error { _, err := DecodeReport(b); return err }},
		{"follow", AppendSubscription(nil, Subscription{Changes: true, Events: 300, Filter: &ChangeFilter{Keys: Prefixes{"k"}}}), func(b []byte) error { _, err := DecodeSubscription(b); return err }},
		{"followed", AppendSubscriptionAck(nil, SubscriptionAck{Number: 5}), func(b []byte) error { _, err := DecodeSubscriptionAck(b); return err }},
		{"listing", AppendListing(nil, Listing{[]Listed{{key, 9}}, []byte("n")}), func(b []byte) error { _, err := DecodeListing(b); return err }},
	}
}

// TestMalformed cuts and lengthens messages: the decoders must notice.
func TestMalformed(t *testing.T) {
	for _, m := range messages(t) {
		if err := m.decode(m.body); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		for n := range m.body {
			if err := m.decode(m.body[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s cut to %d of %d bytes: %v", m.name, n, len(m.body), err)
			}
		}
		if err := m.decode(append(bytes.Clone(m.body), 0)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s with a byte too many: %v", m.name, err)
		}
	}
	beyond := AppendCount(nil, CountRequest{Ranges: []SlotRange{{storage.Slots, storage.Slots}}})
	if _, err := DecodeCount(beyond); !errors.Is(err, ErrMalformed) {
		t.Errorf("a slot beyond the ring: %v", err)
	}
	if _, err := DecodeScan(AppendScan(nil, ScanRequest{First: 2, Last: 1})); !errors.Is(err, ErrMalformed) {
		t.Errorf("a range backwards: %v", err)
	}
	if _, _, err := DecodeHashes(AppendHashes(nil, []SlotRange{{1, 2}}, true)); !errors.Is(err, ErrMalformed) {
		t.Errorf("the leaves of a range: %v", err)
	}
	everything := make([]SlotRange, maxRequestedSlots/storage.Slots+1)
	for i := range everything {
		everything[i].Last = storage.Slots - 1
	}
	if _, _, err := DecodeHashes(AppendHashes(nil, everything, false)); !errors.Is(err, ErrMalformed) {
		t.Errorf("more slots than one request may hash: %v", err)
	}
}

// FuzzDecode checks that no decoder panics, and that each accepts only what its own encoder
// would have written.
func FuzzDecode(f *testing.F) {
	for _, m := range messages(f) {
		f.Add(m.body)
	}
	f.Add(AppendApplied(nil, time.Second, []Shadowed{{Key: Key{Slot: 1, Key: []byte("k")}, Time: 5}, {Key: Key{DB: 3}, Time: 1}}))
	f.Fuzz(func(t *testing.T, body []byte) {
		if cells, err := DecodeApply(body); err == nil {
			again, err := DecodeApply(AppendApply(nil, cells))
			if err != nil || !sameCells(again, cells) {
				t.Fatalf("apply: %v %v, want %v", again, err, cells)
			}
		}
		if owner, must, cells, err := DecodeHint(body); err == nil {
			name, again, kept, err := DecodeHint(appendHinted(nil, owner, must, cells))
			if err != nil || name != owner || again != must || !sameCells(kept, cells) {
				t.Fatalf("hint: %q %v %v %v, want %q %v %v", name, again, kept, err, owner, must, cells)
			}
		}
		if outdone, err := DecodeShadowed(body); err == nil {
			if again, err := DecodeShadowed(AppendApplied(nil, 0, outdone)); err != nil || !reflect.DeepEqual(again, outdone) && len(outdone) > 0 {
				t.Fatalf("outdone: %v %v, want %v", again, err, outdone)
			}
		}
		if asks, err := DecodeQueries(body); err == nil {
			if again, err := DecodeQueries(AppendQueries(nil, asks)); err != nil || len(again) != len(asks) {
				t.Fatalf("asks: %v %v, want %v", again, err, asks)
			}
		}
		for n := range 3 {
			if found, err := DecodeInspected(body, n); err == nil && len(found) != n {
				t.Fatalf("%d cells of %d inspected", len(found), n)
			}
			if gone, err := decodeCollected(body, n); err == nil && len(gone) != n {
				t.Fatalf("%d cells of %d collected", len(gone), n)
			}
		}
		if page, err := DecodePage(body); err == nil {
			again, err := DecodePage(AppendPage(nil, page))
			if err != nil || !sameCells(again.Cells, page.Cells) || !bytes.Equal(again.Next, page.Next) {
				t.Fatalf("page: %v %v, want %v", again, err, page)
			}
		}
		if p, err := DecodeRows(body, 7, 9); err == nil {
			for i := range p.List {
				if slot, ok := rowkey.SlotOfCell(p.List[i].Row); !ok || slot < 7 || slot > 9 || i > 0 && bytes.Compare(p.List[i-1].Row, p.List[i].Row) >= 0 {
					t.Fatalf("rows: %v", p)
				}
			}
		}
		if first, last, _, err := DecodeRowsRequest(body); err == nil && (first > last || last >= storage.Slots) {
			t.Fatalf("rows to ask for: %d to %d", first, last)
		}
		request := ParseRead(body)
		if asks, stripped, err := DecodeRead(body); err == nil {
			if request.Len() != len(asks) {
				t.Fatalf("read: %d keys of %d queries", request.Len(), len(asks))
			}
			again, _, err := DecodeRead(AppendRead(nil, asks, stripped))
			if err != nil || len(again) != len(asks) {
				t.Fatalf("read: %v %v, want %v", again, err, asks)
			}
		}
		for n := range 3 {
			if answers, err := DecodeAnswers(nil, body, n); err == nil && len(answers) != n {
				t.Fatalf("%d answers to %d asks", len(answers), n)
			}
		}
		if s, err := DecodeScan(body); err == nil && (s.First > s.Last || s.Last >= storage.Slots || s.Limit > MaxPage) {
			t.Fatalf("scan: %v", s)
		}
		if n, err := DecodeCount(body); err == nil {
			if again, err := DecodeCount(AppendCount(nil, n)); err != nil || !reflect.DeepEqual(again, n) {
				t.Fatalf("count: %v %v, want %v", again, err, n)
			}
		}
		for _, others := range []bool{false, true} {
			_, _ = DecodeCounted(body, CountRequest{Ranges: make([]SlotRange, 1), Others: others})
		}
		if ranges, deep, err := DecodeHashes(body); err == nil {
			again, _, err := DecodeHashes(AppendHashes(nil, ranges, deep))
			if err != nil || !slices.Equal(again, ranges) {
				t.Fatalf("hashes: %v %v, want %v", again, err, ranges)
			}
		}
		if slot, _, _, limit, err := DecodeList(body); err == nil && (slot >= storage.Slots || limit > MaxPage) {
			t.Fatalf("list: %d %d", slot, limit)
		}
		if l, err := DecodeListing(body); err == nil {
			again, err := DecodeListing(AppendListing(nil, l))
			if err != nil || !sameListing(again, l) {
				t.Fatalf("listing: %v %v, want %v", again, err, l)
			}
		}
		for n := range 3 {
			if hashes, err := DecodeHashed(body, n); err == nil && len(hashes) != n {
				t.Fatalf("%d hashes, want %d", len(hashes), n)
			}
		}
	})
}
