package access

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// Kind says what a command has done to a key.
type Kind uint8

// The kinds of touches. Their numbers are part of the peer protocol.
const (
	Read Kind = iota
	Write
	Delete       // the key's history ends
	SetIdleTime  // RESTORE IDLETIME
	SetFrequency // RESTORE FREQ
	numKinds
)

// Touch is one use of a key.
type Touch struct {
	id   uint64 // [wire.KeyID]
	slot uint16 // only at the sender
	kind Kind
	// arg is seconds for SetIdleTime, and the counter for SetFrequency. Otherwise it is the random
	// number that decides whether the LFU counter grows: the sender draws it, so that the owners agree.
	arg uint32
}

// maxDraw bounds the random number of a touch.
const maxDraw = 1 << 14

// NewTouch returns the touch of a command that reads, writes or deletes a key.
func NewTouch(db uint8, key []byte, kind Kind) Touch {
	return Touch{id: wire.KeyID(db, key), slot: ring.Slot(key), kind: kind, arg: rand.Uint32N(maxDraw)}
}

// Setting returns t as a touch of the kind SetIdleTime or SetFrequency.
func (t Touch) Setting(kind Kind, value int64) Touch {
	t.kind, t.arg = kind, uint32(min(value, math.MaxUint32))
	return t
}

// A request of kind [peer.KindTouch] is a sequence of
//
//	id 8 (little-endian), kind 1, arg (varint)
func (t *Touch) appendTo(dst []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint64(dst, t.id), byte(t.kind))
	return binary.AppendUvarint(dst, uint64(t.arg))
}

// decodeTouches calls each with the touches of a request, up to the first that is malformed.
func decodeTouches(body []byte, each func(Touch)) error {
	for r := codec.Read(body); len(r.Rest) > 0; {
		id, kind, arg := r.Uint64(), Kind(r.Byte()), r.Uint()
		if r.Bad || kind >= numKinds || arg > math.MaxUint32 {
			return wire.ErrMalformed
		}
		each(Touch{id: id, kind: kind, arg: uint32(arg)})
	}
	return nil
}
