package delegate

import (
	"reflect"
	"testing"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
)

func FuzzMessages(f *testing.F) {
	full := Request{
		User: "u", UserDigest: 7, Addr: "a:1", DB: 3, Proto: 3, Quorum: route.Quorum{R: 1, W: 3, TwoSites: true}, NoTouch: true, IsMulti: true,
		Watched: []txn.Watched{{DB: 2, Key: []byte("k"), State: []byte("s")}}, Commands: [][][]byte{{[]byte("GET"), []byte("k")}},
	}
	if got, ok := DecodeRequest(full.encode()); !ok || !reflect.DeepEqual(got, full) {
		f.Errorf("%+v is read as %+v", full, got)
	}
	f.Add(full.encode())
	asked := receipt.Request{ID: receipt.ID{Origin: "n1", Time: 5, Nonce: 6}, Delegate: "n2", Holders: []receipt.Holder{{Name: "n3", Start: 7}}}
	full.Hot, full.Libraries = &txn.Delegated{Request: asked, Slot: 16383}, []byte("sha")
	if got, ok := DecodeRequest(full.encode()); !ok || !reflect.DeepEqual(got, full) {
		f.Errorf("%+v is read as %+v", full, got)
	}
	f.Add(full.encode())
	full.Hot.Epoch = 300
	if got, ok := DecodeRequest(full.encode()); !ok || !reflect.DeepEqual(got, full) {
		f.Errorf("%+v is read as %+v", full, got)
	}
	f.Add(full.encode())
	f.Add(new(Response{Replies: [][]byte{[]byte("+OK\r\n")}, SawSecret: true}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := DecodeRequest(b); ok {
			if again, ok := DecodeRequest(r.encode()); !ok || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v is read as %+v", r, again)
			}
		}
		if r, ok := decodeResponse(b); ok {
			if again, ok := decodeResponse(r.Encode()); !ok || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v is read as %+v", r, again)
			}
		}
	})
}
