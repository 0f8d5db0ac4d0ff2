package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// This file adds terms (package leadership) to the messages that read and store cells:
//
//	answer to KindApply or KindHint  revokedPrefix, term uvarint, the usual answer; or only the usual answer
//	KindRead                         flags with flagRevoked, term uvarint, the rest of the request
//	KindRecordInTerm                 a KindCommitRecord request, start 8, term 8

// revokedPrefix is a zero in two bytes, with which no usual answer begins.
var revokedPrefix = []byte{0x80, 0}

// WithRevoked adds to an answer the last of the asker's terms that is revoked.
func WithRevoked(term uint64, answer []byte) []byte {
	if term == 0 {
		return answer
	}
	out := append(make([]byte, 0, len(revokedPrefix)+binary.MaxVarintLen64+len(answer)), revokedPrefix...)
	return append(binary.AppendUvarint(out, term), answer...)
}

// CutRevoked undoes WithRevoked.
func CutRevoked(answer []byte) (term uint64, rest []byte) {
	rest, found := bytes.CutPrefix(answer, revokedPrefix)
	if !found {
		return 0, answer
	}
	r := codec.Read(rest)
	term = r.Uint()
	return term, r.Rest
}

// ReadWithRevoked returns a copy of a KindRead request that names the last of its receiver's terms that is revoked.
func ReadWithRevoked(request []byte, term uint64) []byte {
	out := append(make([]byte, 0, binary.MaxVarintLen64+len(request)), request[0]|flagRevoked)
	return append(binary.AppendUvarint(out, term), request[1:]...)
}

const recordTermBytes = 16

// EncodeRecordInTerm returns a KindRecordInTerm request.
func EncodeRecordInTerm(r *CommitRecord, start, term uint64) []byte {
	b := AppendCommitRecord(make([]byte, 0, len(r.ID)+ApplySize(r.Cells)+recordTermBytes), r)
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, start), term)
}

// CutRecordTerm splits a KindRecordInTerm request. All results are zero if it is too short.
func CutRecordTerm(body []byte) (record []byte, start, term uint64) {
	at := len(body) - recordTermBytes
	if at < 0 {
		return nil, 0, 0
	}
	return body[:at], binary.LittleEndian.Uint64(body[at:]), binary.LittleEndian.Uint64(body[at+8:])
}
