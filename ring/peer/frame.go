package peer

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A frame, integers little endian:
//
//	0   length   u32      bytes from type to the end of the body
//	4   checksum u32      low half of XXH64 over those bytes
//	8   type     u8       frameRequest …
//	9   kind     u8       request: its kind; failure: its Code; refusal and delay: why; else 0
//	10  clock    u64      the sender's hybrid clock
//	18  id       uvarint  of the request, chosen by the dialler; 0 in pings and pongs
//	    body     …
//
// Requests and pings travel from the dialler, frameUpgrade both ways, and everything else to it.
const (
	frameRequest = 1 + iota
	frameReply   // the handler's reply
	frameFailure // the handler's error: a code and a text
	frameRefusal // the request was not run
	frameLost    // the request was run, but its reply was too large, or too much was queued
	framePing
	framePong
	frameGoodbye // no further request is run
	frameDelay   // why a request's answer takes long
	frameUpgrade // the sender's next frame comes over the TLS connection (upgrade.go)
	frameEarly   // see [Request.ReplyEarly]
	frameTypes
)

// Why a request was not run: the kind of a frameRefusal.
const (
	refusedOverload = iota
	refusedStopping
)

const (
	prefixLen   = 8           // length and checksum
	minPayload  = 10 + 1      // type, kind, clock, id, no body
	maxOverhead = 8 + 10 + 10 // around a body

)

// frame is a decoded frame. Its body aliases the bytes it was decoded from.
type frame struct {
	typ, kind uint8
	clock     hlc.Timestamp
	id        uint64
	body      []byte
	page      **Page // received: the reader's page, which holds the body if it is large
}

// appendFrame appends a frame without its checksum, which addChecksums fills in outside of the
// connection's lock. The caller has checked that the body is not too large.
func appendFrame(dst []byte, f frame) []byte {
	return append(appendHeader(slices.Grow(dst, maxOverhead+len(f.body)), f), f.body...)
}

// appendHeader is appendFrame without the body.
func appendHeader(dst []byte, f frame) []byte {
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0, f.typ, f.kind)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(f.clock))
	dst = binary.AppendUvarint(dst, f.id)
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-prefixLen+len(f.body)))
	return dst
}

// sharesBody reports whether a frame is written from its caller's memory. Replication sends one body to
// several nodes, and a copy for each of them would multiply the memory that a large write takes.
func (f *frame) sharesBody() bool {
	return len(f.body) > pageSize && f.typ == frameRequest && (f.kind == KindApply || f.kind == KindCommitRecord || f.kind == KindRecordInEpoch)
}

// segment is a run of frames. If the last one shares its body, frames ends with that frame's header.
type segment struct{ frames, sharedBody []byte }

func (s segment) size() int { return len(s.frames) + len(s.sharedBody) }

// addChecksums fills in the checksums of a [segment]'s frames.
func addChecksums(frames []byte, sharedBody ...byte) {
	for len(frames) > 0 {
		end := prefixLen + int(binary.LittleEndian.Uint32(frames))
		if end > len(frames) {
			sum := xxhash.New()
			_, _ = sum.Write(frames[prefixLen:]) // never fails
			_, _ = sum.Write(sharedBody)
			binary.LittleEndian.PutUint32(frames[4:], uint32(sum.Sum64()))
			return
		}
		binary.LittleEndian.PutUint32(frames[4:], checksum(frames[prefixLen:end]))
		frames = frames[end:]
	}
}

func checksum(payload []byte) uint32 { return uint32(xxhash.Sum64(payload)) }

// frameSize returns the size of the frame that b begins with, prefix included,
// or 0 if b is too short to tell. maxFrame bounds the payload.
func frameSize(b []byte, maxFrame int) (int, error) {
	if len(b) < prefixLen {
		return 0, nil
	}
	n := int64(binary.LittleEndian.Uint32(b))
	if n < minPayload || n > int64(maxFrame) {
		return 0, &ProtocolError{fmt.Sprintf("frame of %d bytes, allowed are %d to %d", n, minPayload, maxFrame)}
	}
	return prefixLen + int(n), nil
}

// decodeFrame decodes exactly one whole frame, of at least minPayload.
func decodeFrame(b []byte) (frame, error) {
	payload := b[prefixLen:]
	if sum := checksum(payload); sum != binary.LittleEndian.Uint32(b[4:]) {
		return frame{}, &ProtocolError{"frame with a wrong checksum"}
	}
	f := frame{
		typ:   payload[0],
		kind:  payload[1],
		clock: hlc.Timestamp(binary.LittleEndian.Uint64(payload[2:])),
	}
	id, n := binary.Uvarint(payload[10:])
	switch {
	case n <= 0 || n > 1 && payload[10+n-1] == 0:
		return frame{}, &ProtocolError{"frame with a malformed id"}
	case f.typ == 0 || f.typ >= frameTypes:
		return frame{}, &ProtocolError{fmt.Sprintf("frame of unknown type %d", f.typ)}
	case f.clock >= hlc.MaxTimestamp:
		return frame{}, &ProtocolError{"frame with an impossible clock"}
	}
	f.id, f.body = id, payload[10+n:]
	return f, nil
}
