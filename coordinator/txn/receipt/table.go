package receipt

import (
	"bytes"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// A holder forgets receipts beyond these limits, the oldest first.
const (
	maxAge   = 20 * time.Second
	maxBytes = 32 << 20
	// entryBytes is about what an Entry takes besides its receipts.
	entryBytes = 256
)

// Table is the receipts that one process holds, and the requests that it refuses. It must not be used concurrently.
type Table struct {
	self    Holder
	entries []*Entry // oldest first
	bytes   int

	// Each of these has the time of the latest such request, and stands for all earlier ones too. So neither grows with use.
	fenced    map[path]uint64
	forgotten map[string]uint64 // by delegate
}

// path is the way of a request.
type path struct{ origin, delegate string }

// NewTable returns the empty table of a process that has just started.
func NewTable(self Holder) *Table {
	return &Table{self: self, fenced: map[path]uint64{}, forgotten: map[string]uint64{}}
}

// Entry is the receipts of one commit record at a holder.
type Entry struct {
	State State

	txn      wire.TxnID
	delegate string
	bundle   Bundle
	latest   uint64        // the time of its latest request
	arrived  time.Duration // the holder's uptime
}

// State says what has become of a holder's copy of a commit record.
type State uint8

// The values of State.
const (
	Pending State = iota // the replica is storing or withdrawing it, or has failed in an unknown way
	Stored               // it is stored, or was until its writes were
	Void                 // it was refused or withdrawn
)

// Keep adds the receipts of a commit record that is about to be stored, as a Pending entry. It returns nil if the record must
// be refused.
func (t *Table) Keep(delegate string, txn wire.TxnID, encoded []byte, uptime time.Duration) *Entry {
	bundle, ok := decodeBundle(bytes.Clone(encoded))
	if !ok || !slices.Contains(bundle.holders, t.self) {
		return nil
	}
	e := &Entry{txn: txn, delegate: delegate, bundle: bundle, arrived: uptime}
	for id := range bundle.All() {
		if id.Time <= t.fenced[path{id.Origin, delegate}] {
			return nil
		}
		e.latest = max(e.latest, id.Time)
	}
	t.entries, t.bytes = append(t.entries, e), t.bytes+e.size()
	t.Expire(uptime)
	return e
}

func (e *Entry) size() int { return entryBytes + len(e.bundle.receipts) }

// Expire forgets the receipts that are beyond the limits.
func (t *Table) Expire(uptime time.Duration) {
	for len(t.entries) > 0 && (t.bytes > maxBytes || uptime-t.entries[0].arrived > maxAge) {
		e := t.entries[0]
		t.forgotten[e.delegate] = max(t.forgotten[e.delegate], e.latest)
		t.bytes -= e.size()
		t.entries[0], t.entries = nil, t.entries[1:]
	}
}

// BeginWithdrawal returns the Stored entry of a commit record, which is Pending from now on; nil: there is none.
func (t *Table) BeginWithdrawal(txn wire.TxnID) *Entry {
	for _, e := range slices.Backward(t.entries) {
		if e.txn == txn && e.State == Stored {
			e.State = Pending
			return e
		}
	}
	return nil
}

// Verdict is what holders know of a request. The values are part of the peer protocol.
type Verdict uint8

// The values of Verdict. The highest of the holders' verdicts counts.
const (
	Fenced    Verdict = iota // the holder has no record of the request, and will store none
	Unknown                  // the holder cannot tell, or has not answered
	Committed                // the holder has stored the record
)

// Finding is a holder's answer about a request. Txn and Outcome go with Committed.
type Finding struct {
	Verdict Verdict
	Txn     wire.TxnID
	Outcome []byte
}

// Fence has the holder refuse all later records of a request, and returns what it knows of earlier ones.
//
// Committed is final only once the record can no longer be withdrawn. So the caller recovers the record, and calls Fence again.
func (t *Table) Fence(r *Request) Finding {
	p := path{r.Origin, r.Delegate}
	t.fenced[p] = max(t.fenced[p], r.Time)
	var found Finding
	if !slices.Contains(r.Holders, t.self) || r.Time <= t.forgotten[r.Delegate] {
		found.Verdict = Unknown
	}
	for _, e := range slices.Backward(t.entries) { // each attempt at the request has its own record
		outcome, has := e.find(r)
		switch {
		case !has:
		case e.State == Stored:
			return Finding{Committed, e.txn, outcome}
		case e.State == Pending:
			found.Verdict = Unknown
		}
	}
	return found
}

func (e *Entry) find(r *Request) (outcome []byte, has bool) {
	if e.latest < r.Time || e.delegate != r.Delegate {
		return nil, false
	}
	for id, outcome := range e.bundle.All() {
		if id == r.ID {
			return outcome, true
		}
	}
	return nil, false
}
