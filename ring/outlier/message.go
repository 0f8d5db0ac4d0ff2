package outlier

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// message is a health check, and also its answer:
//
//	start 8, sequence uvarint, state 1, flags 1, accused 8, padding
//
// The two travel on different connections, so an old message can overtake a newer one.
type message struct {
	start    uint64 // identifies the sender's process
	sequence uint64
	state    State
	flags    uint8
	accused  uint64 // the start of the receiver whose answers are late; 0: they are not
}

const (
	flagTroubled    = 1 << iota // the sender may be about to be ejected
	flagUnreachable             // it has no connection to the receiver that works
)

// padding makes the messages about an accused node larger than a packet. So a node that loses only large packets
// does not pass its probation.
const padding = 10 << 10

func (m *message) encode(padded bool) []byte {
	b := binary.AppendUvarint(binary.LittleEndian.AppendUint64(nil, m.start), m.sequence)
	b = binary.LittleEndian.AppendUint64(append(b, byte(m.state), m.flags), m.accused)
	if padded {
		b = append(b, make([]byte, padding)...)
	}
	return b
}

func decodeMessage(b []byte) (m message, ok bool) {
	r := codec.Read(b)
	m = message{start: r.Uint64(), sequence: r.Uint(), state: State(r.Byte()), flags: r.Byte(), accused: r.Uint64()}
	if r.Bad || m.state > Resigned {
		return message{}, false
	}
	return m, true
}
