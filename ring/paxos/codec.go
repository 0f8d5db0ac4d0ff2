package paxos

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// The encodings. Numbers have 8 bytes, little endian; u is a uvarint; flags are a byte each.
//
//	value    [version][revision][u n][recent]×n[u n][voter]×n[u n][data nB]
//	stamp    [revision][version][id]
//	ballot   [round][proposer]
//	request  [kind 1B][informed][stamp][ballot][value chosen][value proposal]
//	reply    [granted][informed][amnesiac][actor][stamp][ballot promised][ballot accepted]
//	         [value chosen][value proposal]
//
// An acceptor is stored as a head and up to two values, so that a value is written only once.
//
//	row      [format 1][head or value][xxhash of what precedes]
//	head     [uninformed][amnesiac][stamp chosen][stamp proposal][ballot promised][ballot accepted]
const formatRow = 1

// ErrMalformed means that bytes are not the encoding of a message or a row.
var ErrMalformed = errors.New("malformed message or row of a replicated register")

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

func appendFlags(dst []byte, flags ...bool) []byte {
	for _, set := range flags {
		if dst = append(dst, 0); set {
			dst[len(dst)-1] = 1
		}
	}
	return dst
}

// Append appends the ballot's 16 bytes to dst.
func (b Ballot) Append(dst []byte) []byte { return appendNumbers(dst, b.Round, b.Proposer) }

// ReadBallot reads what [Ballot.Append] has written.
func ReadBallot(r *codec.Reader) Ballot { return Ballot{r.Uint64(), r.Uint64()} }

func (s Stamp) append(dst []byte) []byte { return appendNumbers(dst, s.Revision, s.Version, s.ID) }

func (v Value) append(dst []byte) []byte {
	dst = appendNumbers(dst, v.Version, v.Revision)
	for _, list := range [][]uint64{v.Recent, v.Voters} {
		dst = appendNumbers(binary.AppendUvarint(dst, uint64(len(list))), list...)
	}
	return codec.AppendBytes(dst, v.Data)
}

type decoder struct{ codec.Reader }

func (d *decoder) flag() bool { return d.UpTo(1) == 1 }

func (d *decoder) ballot() Ballot { return ReadBallot(&d.Reader) }

func (d *decoder) stamp() Stamp { return Stamp{d.Uint64(), d.Uint64(), d.Uint64()} }

func (d *decoder) numbers() (list []uint64) {
	for range d.Count(8) {
		list = append(list, d.Uint64())
	}
	return list
}

func (d *decoder) value() Value {
	v := Value{Version: d.Uint64(), Revision: d.Uint64(), Recent: d.numbers(), Voters: d.numbers()}
	if data := d.Bytes(); len(data) > 0 {
		v.Data = bytes.Clone(data)
	}
	d.Check(uint64(len(v.Recent)) == min(v.Version, MaxRecent))
	return v
}

func (d *decoder) err() error {
	if !d.Done() {
		return ErrMalformed
	}
	return nil
}

// Encode returns the request's encoding.
func (q Request) Encode() []byte {
	dst := q.Ballot.Append(q.Stamp.append(appendFlags([]byte{byte(q.Kind)}, q.Informed)))
	return q.Proposal.append(q.Chosen.append(dst))
}

// DecodeRequest reads a request. It does not alias b.
func DecodeRequest(b []byte) (Request, error) {
	d := decoder{codec.Read(b)}
	q := Request{Kind: Kind(d.Byte()), Informed: d.flag(), Stamp: d.stamp(), Ballot: d.ballot(), Chosen: d.value(), Proposal: d.value()}
	d.Check(q.Kind == Learn || q.Kind == Prepare || q.Kind == Accept && q.Proposal.Version == q.Stamp.Version+1)
	return q, d.err()
}

// Encode returns the reply's encoding.
func (r Reply) Encode() []byte {
	dst := r.Stamp.append(appendNumbers(appendFlags(nil, r.Granted, r.Informed, r.Amnesiac), r.Actor))
	return r.Proposal.append(r.Chosen.append(r.Accepted.Append(r.Promised.Append(dst))))
}

// DecodeReply reads a reply. It does not alias b.
func DecodeReply(b []byte) (Reply, error) {
	d := decoder{codec.Read(b)}
	r := Reply{
		Granted: d.flag(), Informed: d.flag(), Amnesiac: d.flag(), Actor: d.Uint64(), Stamp: d.stamp(),
		Promised: d.ballot(), Accepted: d.ballot(), Chosen: d.value(), Proposal: d.value(),
	}
	return r, d.err()
}

// Rows are an acceptor as it is stored: the values of even and of odd version, and the head.
type Rows [3][]byte

const headRow = 2

func seal(row []byte) []byte { return appendNumbers(row, xxhash.Sum64(row)) }

// unseal returns a decoder of a row's content. It is bad if the row is damaged.
func unseal(row []byte) *decoder {
	end := max(0, len(row)-8)
	d := &decoder{codec.Read(row[:end])}
	d.Check(d.Byte() == formatRow && binary.LittleEndian.Uint64(row[end:]) == xxhash.Sum64(row[:end]))
	return d
}

func (a *Acceptor) encodeHead() []byte {
	dst := appendFlags([]byte{formatRow}, a.Uninformed, a.Amnesiac)
	dst = a.Proposal.Stamp().append(a.Chosen.Stamp().append(dst))
	return seal(a.Accepted.Append(a.Promised.Append(dst)))
}

// ChangedRows returns the rows to write, atomically, to turn a stored acceptor into a. The other
// rows are nil.
func (a *Acceptor) ChangedRows(stored *Acceptor) (rows Rows) {
	for _, v := range []Value{a.Chosen, a.Proposal} {
		if s := v.Stamp(); v.Version > 0 && s != stored.Chosen.Stamp() && s != stored.Proposal.Stamp() {
			rows[v.Version%2] = seal(v.append([]byte{formatRow}))
		}
	}
	if head := a.encodeHead(); !bytes.Equal(head, stored.encodeHead()) {
		rows[headRow] = head
	}
	return rows
}

// DecodeAcceptor reads a stored acceptor; no rows at all are the zero acceptor. If rows are
// damaged, it returns an uninformed amnesiac and [ErrMalformed].
func DecodeAcceptor(rows Rows) (Acceptor, error) {
	if rows[0] == nil && rows[1] == nil && rows[headRow] == nil {
		return Acceptor{}, nil
	}
	head := unseal(rows[headRow])
	readValue := func() Value {
		s := head.stamp()
		if s.Version == 0 {
			return Value{}
		}
		d := unseal(rows[s.Version%2])
		v := d.value()
		head.Check(d.Done() && v.Stamp() == s)
		return v
	}
	a := Acceptor{
		Uninformed: head.flag(), Amnesiac: head.flag(), Chosen: readValue(), Proposal: readValue(),
		Promised: head.ballot(), Accepted: head.ballot(),
	}
	if err := head.err(); err != nil {
		return Acceptor{Uninformed: true, Amnesiac: true}, err
	}
	return a, nil
}
