package wire

import (
	"iter"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// KeysOf yields the keys that a request names, if it or its answer has cells that may be stored. It decodes
// no cell, and stops where the request is malformed. The keys alias body.
func KeysOf(kind uint8, body []byte) iter.Seq[Key] {
	return func(yield func(Key) bool) { yieldKeys(kind, body, yield) }
}

func yieldKeys(kind uint8, body []byte, yield func(Key) bool) {
	if kind == peer.KindApply || kind == peer.KindHint {
		_, body = CutStamp(body)
	}
	r := reader{Reader: codec.Read(body)}
	switch kind {
	case peer.KindApply, peer.KindShip:
		r.Byte() // flags
	case peer.KindCommitRecord, peer.KindRecordInEpoch:
		r.Take(len(TxnID{}) + 1)
	case peer.KindHint:
		r.Byte()
		r.Bytes() // the owner
	case peer.KindShipChecked:
	case peer.KindRead:
		request := ParseRead(body)
		for q, ok := request.Next(); ok && !request.Stripped && yield(q.Key); q, ok = request.Next() {
		}
		return
	case peer.KindRelay:
		if p, ok := DecodeRelayRequest(body); ok {
			yieldKeys(p.Kind, p.Body, yield)
		}
		return
	case peer.KindRelayed:
		if p, ok := DecodeRelayed(body); ok {
			yieldKeys(p.Kind, p.Body, yield)
		}
		return
	case peer.KindFields:
		if k := r.key(); !r.Bad {
			yield(k)
		}
		return
	default:
		return
	}
	for range r.Count(minAppliedBytes) {
		k := r.key()
		if r.Bytes(); r.Bad || !yield(k) {
			return
		}
	}
}
