package outlier

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// message is a health check, and also its answer:
//
//	start 8, sequence uvarint, state 1, flags 1, accused 8, readiness and usage as bytes, padding
//
// The two travel on different connections, so an old message can overtake a newer one.
type message struct {
	start    uint64 // identifies the sender's process
	sequence uint64
	report
}

// report is what a node has to say to one member.
type report struct {
	state     State
	flags     uint8
	accused   uint64 // the start of the receiver whose answers are late; 0: they are not
	readiness string // see [Detector.SetReadiness]
	usage     string // see [Options].Usage
}

const (
	flagTroubled        = 1 << iota // the sender may be about to be ejected
	flagUnreachable                 // it has no connection to the receiver that works
	flagCannotStore                 // its disk is full, fails or hangs
	flagBrokenLink                  // it cannot reach one of its neighbours, or the other way round
	flagFindsSlow                   // the receiver answers it, but not quickly
	flagSlow                        // it is the last choice as a leader: see [judge.judgeSlowness]
	flagContended                   // it waits for a processor: see [judge.sharesOverload]
	flagLongUnreachable             // flagUnreachable has held for [unreachableAfter] rounds
)

// padding makes a message larger than a packet. So a node that loses only large packets is found out by all members
// once it has lost one link, and does not pass its probation.
const padding = 10 << 10

func (m *message) encode(padded bool) []byte {
	b := binary.AppendUvarint(binary.LittleEndian.AppendUint64(nil, m.start), m.sequence)
	b = binary.LittleEndian.AppendUint64(append(b, byte(m.state), m.flags), m.accused)
	if b = codec.AppendBytes(codec.AppendBytes(b, m.readiness), m.usage); padded {
		b = append(b, make([]byte, padding)...)
	}
	return b
}

func decodeMessage(b []byte) (m message, ok bool) {
	r := codec.Read(b)
	m = message{start: r.Uint64(), sequence: r.Uint(), report: report{state: State(r.Byte()), flags: r.Byte(), accused: r.Uint64()}}
	m.readiness, m.usage = string(r.Bytes()), string(r.Bytes())
	if r.Bad || m.state > Resigned {
		return message{}, false
	}
	return m, true
}
