package receipt

import (
	"reflect"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
)

var self = Holder{"self", 1}

func requestOf(origin, delegate string, time uint64) *Request {
	return &Request{ID: ID{Origin: origin, Time: time}, Delegate: delegate, Holders: []Holder{self}}
}

// store has a table keep one request, and reports whether it has.
func store(table *Table, r *Request, outcome []byte, uptime time.Duration) bool {
	var b Bundle
	b.Add(r, outcome)
	e := table.Keep(r.Delegate, wire.TxnID{}, b.Encode(), uptime)
	if e != nil {
		e.State = Stored
	}
	return e != nil
}

func TestFenceRefusesOnlyEarlierRequestsOfOnePath(t *testing.T) {
	t.Parallel()
	table := NewTable(self)
	table.Fence(requestOf("a", "d", 5))
	for r, want := range map[*Request]bool{
		requestOf("a", "d", 4): false, requestOf("a", "d", 5): false,
		requestOf("a", "d", 6): true, requestOf("b", "d", 5): true, requestOf("a", "e", 5): true,
	} {
		if got := store(table, r, nil, 0); got != want {
			t.Errorf("%+v is kept: %v", r, got)
		}
	}
}

func TestTableStaysSmall(t *testing.T) {
	t.Parallel()
	const requests = 100
	table, outcome := NewTable(self), make([]byte, 1<<20)
	for n := range uint64(requests) {
		store(table, requestOf("a", "d", 1+n), outcome, 0)
	}
	wantVerdict := func(r *Request, want Verdict) {
		t.Helper()
		if got := table.Fence(r).Verdict; got != want || table.bytes > maxBytes {
			t.Errorf("the verdict on %+v is %d, with %d bytes", r, got, table.bytes)
		}
	}
	wantVerdict(requestOf("a", "d", 1), Unknown)
	wantVerdict(requestOf("a", "d", requests), Committed)
	wantVerdict(requestOf("a", "e", 1), Fenced)
	table.Expire(maxAge + 1)
	wantVerdict(requestOf("a", "d", requests), Unknown)
	wantVerdict(requestOf("a", "d", requests+1), Fenced)
	if table.bytes != 0 {
		t.Errorf("an empty table has %d bytes", table.bytes)
	}
}

func TestBundleGoesToTheHoldersOfAllItsRequests(t *testing.T) {
	t.Parallel()
	var b Bundle
	if !b.Permits("any") || b.Encode() != nil {
		t.Error("an empty bundle restricts its record")
	}
	b.Add(&Request{Holders: []Holder{{"a", 1}, {"b", 1}, {"c", 1}}}, nil)
	b.Add(&Request{Holders: []Holder{{"b", 1}, {"c", 2}, {"d", 1}}}, nil)
	for _, node := range []string{"a", "b", "c", "d"} {
		if b.Permits(node) != (node == "b") {
			t.Errorf("%s may hold the record: %v", node, b.Permits(node))
		}
	}
}

func FuzzDecode(f *testing.F) {
	var b Bundle
	b.Add(requestOf("a", "d", 1), []byte("outcome"))
	f.Add(b.Encode())
	f.Add(modelRequest.Append(nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		table := NewTable(self)
		if e := table.Keep("d", wire.TxnID{}, body, 0); e != nil {
			for id := range e.bundle.All() {
				if table.Fence(&Request{ID: id, Delegate: "d", Holders: []Holder{self}}).Verdict != Unknown {
					t.Errorf("the pending receipt of %+v is not found", id)
				}
			}
		}
		d := codec.Read(body)
		r := ReadRequest(&d)
		if again := codec.Read(r.Append(nil)); !reflect.DeepEqual(ReadRequest(&again), r) {
			t.Errorf("%+v changes when it is encoded", r)
		}
	})
}
