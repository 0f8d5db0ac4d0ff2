package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// RelayRequest is a KindRelay request: a request that the receiver sends on.
//
//	request  bytes node, kind 1, µs left, body
type RelayRequest struct {
	To   string
	Kind uint8
	// Left is for how long after it was sent the relay may still send the request on. It keeps
	// cells from being sent once they are too old (invariant: no resurrection).
	Left time.Duration
	Body []byte
}

// Encode returns the request.
func (p RelayRequest) Encode() []byte {
	out := codec.AppendBytes(make([]byte, 0, len(p.To)+len(p.Body)+16), []byte(p.To))
	return append(binary.AppendUvarint(append(out, p.Kind), uint64(max(0, p.Left.Microseconds()))), p.Body...)
}

// DecodeRelayRequest reads a KindRelay request. The result aliases body.
func DecodeRelayRequest(body []byte) (p RelayRequest, ok bool) {
	d := codec.Read(body)
	p.To, p.Kind = string(d.Bytes()), d.Byte()
	p.Left = time.Duration(min(d.Uint(), math.MaxUint32)) * time.Microsecond
	p.Body = d.Rest
	return p, !d.Bad && mayRelay(p.Kind)
}

// Relayed is a KindRelayed request, in which a relay sends on a RelayRequest.
//
//	request  bytes node, kind 1, body
type Relayed struct {
	From string
	Kind uint8
	Body []byte
}

// Encode returns the request.
func (r Relayed) Encode() []byte {
	out := codec.AppendBytes(make([]byte, 0, len(r.From)+len(r.Body)+4), r.From)
	return append(append(out, r.Kind), r.Body...)
}

// DecodeRelayed reads a KindRelayed request. The result aliases body.
func DecodeRelayed(body []byte) (r Relayed, ok bool) {
	d := codec.Read(body)
	r.From, r.Kind = string(d.Bytes()), d.Byte()
	r.Body = d.Rest
	return r, !d.Bad && mayRelay(r.Kind)
}

// mayRelay reports whether requests of some kind go around a cut link. Their handlers need only the sender's name.
func mayRelay(kind uint8) bool {
	switch kind {
	case peer.KindRead, peer.KindScan, peer.KindRows, peer.KindCount, peer.KindApply, peer.KindHint, peer.KindProbe,
		peer.KindExec, peer.KindChunk, peer.KindDelegate, peer.KindWait, peer.KindWake, peer.KindSnapshot,
		peer.KindTxn, peer.KindCommitRecord, peer.KindRecordInEpoch, peer.KindLeadership, peer.KindReceipt,
		peer.KindVerify, peer.KindLeaves, peer.KindOrdered, peer.KindDatabaseLock, peer.KindSettle, peer.KindProgress:
		return true
	}
	return false
}
