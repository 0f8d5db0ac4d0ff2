package wire

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// A KindApply or KindHint request has a stamp while no member has admitted it (package commitpoint).
//
//	request  stampMarker, length 4, stamp, the plain request

// stampMarker is a byte with which no plain request begins.
const stampMarker = 0x40

// AppendStamp appends what comes before a plain request. stamp appends the stamp itself.
func AppendStamp(dst []byte, stamp func([]byte) []byte) []byte {
	at := len(dst) + 1
	dst = stamp(append(dst, stampMarker, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// CutStamp splits a request. The stamp is nil if there is none, and the results alias the request.
func CutStamp(request []byte) (stamp, plain []byte) {
	if len(request) < 5 || request[0] != stampMarker {
		return nil, request
	}
	r := codec.Read(request[5:])
	if stamp = r.Take(int(binary.LittleEndian.Uint32(request[1:]))); r.Bad {
		return nil, request // no decoder accepts it
	}
	return stamp, r.Rest
}
