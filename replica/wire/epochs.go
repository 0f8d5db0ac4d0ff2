package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// This file adds epochs (package leadership) to the messages that read and store cells:
//
//	KindRead of an update                     flags with flagRevoked, the two ReadEpochs as uvarints, the rest of the request
//	answer to that, to KindApply or KindHint  revokedPrefix, epoch uvarint, the usual answer; or only the usual answer
//	KindRecordInEpoch                          a KindCommitRecord request, receipts, their length 4, start 8, epoch 8

// revokedPrefix is a zero in two bytes, with which no usual answer begins.
var revokedPrefix = []byte{0x80, 0}

// WithRevoked adds to an answer the last of the asker's epochs that is revoked.
func WithRevoked(epoch uint64, answer []byte) []byte {
	if epoch == 0 {
		return answer
	}
	out := append(make([]byte, 0, len(revokedPrefix)+binary.MaxVarintLen64+len(answer)), revokedPrefix...)
	return append(binary.AppendUvarint(out, epoch), answer...)
}

// CutRevoked undoes WithRevoked.
func CutRevoked(answer []byte) (epoch uint64, rest []byte) {
	rest, found := bytes.CutPrefix(answer, revokedPrefix)
	if !found {
		return 0, answer
	}
	r := codec.Read(rest)
	epoch = r.Uint()
	return epoch, r.Rest
}

// ReadEpochs is what the read of an update says about epochs. They are 0 in any other read.
type ReadEpochs struct {
	Own     uint64 // the update's
	Revoked uint64 // the last of the receiver's that is revoked
}

// ReadWithEpochs returns a copy of a KindRead request that names t.
func ReadWithEpochs(request []byte, t ReadEpochs) []byte {
	out := append(make([]byte, 0, 2*binary.MaxVarintLen64+len(request)), request[0]|flagRevoked)
	out = binary.AppendUvarint(binary.AppendUvarint(out, t.Own), t.Revoked)
	return append(out, request[1:]...)
}

// RecordTrailer is what a KindRecordInEpoch request says besides its record.
type RecordTrailer struct {
	Receipts     []byte // of delegated requests (package receipt); may be empty
	Start, Epoch uint64
}

// fixedTrailerBytes is the size of a RecordTrailer without receipts.
const fixedTrailerBytes = 4 + 8 + 8

// EncodeRecordInEpoch returns a KindRecordInEpoch request.
func EncodeRecordInEpoch(r *CommitRecord, t RecordTrailer) []byte {
	b := AppendCommitRecord(make([]byte, 0, len(r.ID)+ApplySize(r.Cells)+len(t.Receipts)+fixedTrailerBytes), r)
	b = binary.LittleEndian.AppendUint32(append(b, t.Receipts...), uint32(len(t.Receipts)))
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, t.Start), t.Epoch)
}

// CutRecordTrailer splits a KindRecordInEpoch request. The results alias body, and are zero if it is too short.
func CutRecordTrailer(body []byte) (record []byte, t RecordTrailer) {
	at := len(body) - fixedTrailerBytes
	if at < 0 || uint64(binary.LittleEndian.Uint32(body[at:])) > uint64(at) {
		return nil, t
	}
	end := at - int(binary.LittleEndian.Uint32(body[at:]))
	return body[:end], RecordTrailer{body[end:at], binary.LittleEndian.Uint64(body[at+4:]), binary.LittleEndian.Uint64(body[at+12:])}
}
