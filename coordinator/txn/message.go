package txn

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// Message is what a transaction over several slots asks of a leader of some of them.
type Message struct {
	ID   wire.TxnID
	Kind MessageKind
	// Mark tells a step from an older one that comes once more. Steps with commands are counted from 1 on; MsgCommit has
	// the sum of what is to be stored, msgLead the time since which the node wants the lead.
	Mark    uint64
	Slots   []uint16     // that the transaction needs of this leader; none: those that it has
	Exec    forward.Exec // of commands on these slots; empty: there are none
	Timeout time.Duration
	args    [][]byte
	Refusal string // of MsgRenew: others are not to wait for this turn any longer, but get this error
}

type MessageKind uint8

const (
	MsgLock       MessageKind = iota // wait for the turn, and try the commands
	MsgTryLock                       // the same, if nobody has it or waits for it: else it is not begun
	MsgContinue                      // keep the turn, or go on waiting for it; and try the commands
	MsgRenew                         // keep the turn
	MsgCommit                        // store what was tried: it was decided
	MsgAbort                         // the turn ends: nothing was decided here
	msgFindRecord                    // answer what the transaction has written, if you have its record
	msgRecover                       // bring all old records to their end
	msgLead                          // let this node lead the slots, as soon as the updates are over that run alone
	messageKinds
)

// StateFailed says that the commands could not be tried.
const StateFailed = locktable.Lost + 1

// StateRefused says that another transaction has had the turn for too long to wait for it.
const StateRefused = StateFailed + 1

// stateNeverLed gives the lead of slots, as Lent does, and says that this node has not led them.
const stateNeverLed = StateRefused + 1

// Response is the leader's answer.
type Response struct {
	State  locktable.State
	Reason string           // StateFailed, StateRefused
	Writes []wire.KeyedCell // all that the transaction has written here
}

// The wire forms of KindTurn.
//
//	request  id 16, kind 1, number, slots n, n × slot 2, and a frame of commands if there are any (exec.go); or, to keep the turn, why
//	answer   state 1; if that is Lent: bytes replies, and what was written, in the form of KindApply; else why
var errBadMessage = errors.New("malformed step of a transaction")

func (s *Message) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(append(dst, s.ID[:]...), byte(s.Kind)), s.Mark)
	dst = binary.AppendUvarint(dst, uint64(len(s.Slots)))
	for _, slot := range s.Slots {
		dst = binary.LittleEndian.AppendUint16(dst, slot)
	}
	if s.Kind == MsgRenew {
		return append(dst, s.Refusal...)
	}
	if len(s.Exec.Commands) > 0 {
		all := make([]int32, len(s.Exec.Commands))
		for i := range all {
			all[i] = int32(i)
		}
		dst = forward.AppendExec(dst, &s.Exec, all, s.Timeout)
	}
	return dst
}

func decodeMessage(b []byte) (*Message, error) {
	s := &Message{}
	if len(b) < len(s.ID)+1 || b[len(s.ID)] >= byte(messageKinds) {
		return nil, errBadMessage
	}
	d := codec.Read(append([]byte(nil), b...))
	copy(s.ID[:], d.Take(len(s.ID)))
	s.Kind, s.Mark = MessageKind(d.Byte()), d.Uint()
	s.Slots = make([]uint16, d.Count(2))
	for i := range s.Slots {
		s.Slots[i] = d.Uint16()
		d.Check(s.Slots[i] < ring.Slots)
	}
	if d.Bad {
		return nil, errBadMessage
	}
	if s.Kind == MsgRenew {
		s.Refusal, d.Rest = string(d.Rest), nil
	}
	if len(d.Rest) == 0 {
		return s, nil
	}
	var err error
	s.Timeout, err = forward.DecodeExec(d.Rest, &s.Exec, &s.args)
	return s, err
}

func (a *Response) append(dst []byte, x *forward.Exec) []byte {
	if dst = append(dst, byte(a.State)); a.State != locktable.Granted {
		return append(dst, a.Reason...)
	}
	var replies []byte
	if len(x.Commands) > 0 {
		replies = forward.AppendReplies(nil, x, forward.MaxReplyBytes)
	}
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	return wire.AppendApply(append(dst, replies...), a.Writes)
}

// decodeResponse reads the answer to a step, and gives its commands their replies.
func decodeResponse(b []byte, x *forward.Exec) (a Response, err error) {
	d := codec.Read(b)
	if a.State = locktable.State(d.Byte()); a.State != locktable.Granted {
		a.Reason = string(d.Rest)
		return a, nil
	}
	replies := append([]byte(nil), d.Bytes()...)
	if len(x.Commands) > 0 && !d.Bad {
		err = forward.DecodeReplies(replies, x)
	}
	if err == nil {
		a.Writes, err = wire.DecodeApply(d.Rest)
	}
	if d.Bad {
		err = errBadMessage
	}
	return a, err
}
