package wire

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// No usual answer to a copy looks like a revocation, not even one that begins with the same byte.
func FuzzRevoked(f *testing.F) {
	for _, epoch := range []uint64{0, 1, 128, math.MaxUint64} {
		f.Add(epoch, int64(0))
		f.Add(epoch, int64(128*time.Microsecond))
	}
	f.Fuzz(func(t *testing.T, epoch uint64, took int64) {
		for _, shadowed := range [][]Shadowed{nil, {{Key: Key{Key: []byte("k")}, Time: 5}}} {
			usual := AppendApplied(nil, time.Duration(took), shadowed)
			answer := WithRevoked(epoch, usual)
			got, rest := CutRevoked(answer)
			if got != epoch || !bytes.Equal(rest, usual) || epoch == 0 && !bytes.Equal(answer, usual) {
				t.Errorf("epoch %d and %x become %x, and then %d and %x", epoch, usual, answer, got, rest)
			}
		}
	})
}

func TestRecordInEpoch(t *testing.T) {
	cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 1}}, version.Write{Value: []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	key := Key{Slot: ring.Slot([]byte("k")), DB: 3, Key: []byte("k")}
	record := &CommitRecord{ID: TxnID{1}, Cells: []KeyedCell{{Key: key, Cell: cell}}}
	sent := RecordTrailer{Receipts: []byte("receipts"), Start: math.MaxUint64, Epoch: 7}
	body := EncodeRecordInEpoch(record, sent)
	plain, trailer := CutRecordTrailer(body)
	if !bytes.Equal(plain, AppendCommitRecord(nil, record)) || !reflect.DeepEqual(trailer, sent) {
		t.Errorf("the record is %x, with %+v", plain, trailer)
	}
	for kind, request := range map[uint8][]byte{
		peer.KindRecordInEpoch: body,
		peer.KindRelay:         RelayRequest{To: "n2", Kind: peer.KindRecordInEpoch, Body: body}.Encode(),
		peer.KindRelayed:       Relayed{From: "n1", Kind: peer.KindRecordInEpoch, Body: body}.Encode(),
	} {
		if got := slices.Collect(KeysOf(kind, request)); !reflect.DeepEqual(got, []Key{key}) {
			t.Errorf("kind %d has the keys %v", kind, got)
		}
	}
}

func TestRelayed(t *testing.T) {
	for kind, allowed := range map[uint8]bool{peer.KindTxn: true, peer.KindShip: false, peer.KindRelay: false, peer.KindRelayed: false} {
		want := Relayed{From: "n1", Kind: kind, Body: []byte("body")}
		body := want.Encode()
		got, ok := DecodeRelayed(body)
		if ok != allowed || ok && !reflect.DeepEqual(got, want) {
			t.Errorf("%+v becomes %+v, %t", want, got, ok)
		}
		for n := range len(body) - len(want.Body) {
			if _, ok := DecodeRelayed(body[:n]); ok {
				t.Errorf("%d bytes of %+v are accepted", n, want)
			}
		}
	}
}

// The decoders of epochs and of relayed requests survive any bytes.
func FuzzDecodeEpochs(f *testing.F) {
	f.Add(revokedPrefix)
	f.Add(EncodeRecordInEpoch(new(CommitRecord), RecordTrailer{Receipts: []byte{3}, Start: 1, Epoch: 2}))
	f.Add(Relayed{From: "n1", Kind: peer.KindApply}.Encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, rest := CutRevoked(body); !bytes.HasSuffix(body, rest) {
			t.Errorf("the usual answer is %x", rest)
		}
		if record, trailer := CutRecordTrailer(body); !bytes.HasPrefix(body, record) || len(body) < fixedTrailerBytes && trailer.Epoch != 0 {
			t.Errorf("the record is %x, with %+v", record, trailer)
		}
		r, ok := DecodeRelayed(body)
		if again, _ := DecodeRelayed(r.Encode()); ok && (again.From != r.From || again.Kind != r.Kind || !bytes.Equal(again.Body, r.Body)) {
			t.Errorf("%+v becomes %+v", r, again)
		}
	})
}

func TestReadWithEpochs(t *testing.T) {
	queries := []Query{{Key: Key{Slot: ring.Slot([]byte("k")), Key: []byte("k")}, Digest: 9}}
	usual := AppendRead(nil, queries, true)
	epochs := ReadEpochs{Own: 7, Revoked: 300}
	request := ReadWithEpochs(usual, epochs)
	got, stripped, err := DecodeRead(request)
	if !reflect.DeepEqual(got, queries) || !stripped || err != nil {
		t.Errorf("the queries become %v, stripped: %v, error: %v", got, stripped, err)
	}
	if with, without := ParseRead(request).Epochs, ParseRead(usual).Epochs; with != epochs || without != (ReadEpochs{}) {
		t.Errorf("the epochs are %v, and %v in the usual request", with, without)
	}
}
