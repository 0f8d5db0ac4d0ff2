package commitpoint

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Process identifies one run of a node's program. The zero Process is none.
type Process uint64

// ProcessOf returns the process of a node that has some start, as its handshake tells it.
func ProcessOf(node string, start uint64) Process {
	return Process(xxhash.Sum64(binary.LittleEndian.AppendUint64([]byte(node), start)) | 1)
}

const processBytes = 8

// Processes is a set of processes, in its encoding.
type Processes []byte

// With returns the set with a further process.
func (s Processes) With(p Process) Processes { return binary.LittleEndian.AppendUint64(s, uint64(p)) }

// Has reports whether a process is in the set.
func (s Processes) Has(p Process) bool {
	for ; len(s) >= processBytes; s = s[processBytes:] {
		if Process(binary.LittleEndian.Uint64(s)) == p {
			return true
		}
	}
	return false
}

// RequestID identifies a request.
//
//	origin as bytes, time 8, nonce 8
type RequestID struct {
	Origin string
	Time   hlc.Timestamp // by the origin's clock; not 0
	Nonce  uint64
}

// Append appends the encoding of id.
func (id RequestID) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(codec.AppendBytes(dst, id.Origin), uint64(id.Time))
	return binary.LittleEndian.AppendUint64(dst, id.Nonce)
}

// ReadRequestID reads what Append has encoded.
func ReadRequestID(d *codec.Reader) RequestID {
	return RequestID{Origin: string(d.Bytes()), Time: hlc.Timestamp(d.Uint64()), Nonce: d.Uint64()}
}

// Request is some commands that one leader runs, as rule 10 names them. The zero Request is none.
//
//	ID, epoch, processes as bytes
type Request struct {
	ID RequestID
	// Epoch is the leader's first that the origin had not revoked. The leader may run the request in a later one, but its copies
	// name this one.
	Epoch     leadership.Epoch
	Processes Processes
}

// IsZero reports whether there is no request.
func (r *Request) IsZero() bool { return r.Epoch == 0 }

// Append appends the encoding of r.
func (r *Request) Append(dst []byte) []byte {
	return codec.AppendBytes(binary.AppendUvarint(r.ID.Append(dst), uint64(r.Epoch)), []byte(r.Processes))
}

// ReadRequest reads what Append has encoded. The result aliases the reader's bytes.
func ReadRequest(d *codec.Reader) Request {
	return Request{ID: ReadRequestID(d), Epoch: leadership.Epoch(d.Uint()), Processes: d.Bytes()}
}
