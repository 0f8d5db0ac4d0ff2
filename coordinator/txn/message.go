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

// Message is a request to a participant. It travels as peer.KindTxn.
type Message struct {
	ID   wire.TxnID
	Kind MessageKind
	// Mark depends on Kind. Prepares are numbered from 1, so that duplicates are recognised.
	// MsgCommit has the WritesChecksum of the prepared writes. A request for leadership has the
	// time since which the sender has been waiting, in Unix ms.
	Mark    uint64
	Slots   []uint16     // slots to lock in addition to those already held
	Exec    forward.Exec // the commands to prepare; may be empty
	Timeout time.Duration
	args    [][]byte
	Refusal string // MsgRenew: the error for others who want the locks; "": they wait
	Subject string // msgIsRunning: the node in question
}

// MessageKind says what a Message asks for.
type MessageKind uint8

// The kinds, in the order of their codes on the wire.
const (
	MsgLock       MessageKind = iota // wait for the locks, and prepare the commands
	MsgTryLock                       // the same, but answer Waiting at once if the slots are in use
	MsgContinue                      // keep the locks or the place in the queue, and prepare the commands
	MsgRenew                         // renew the lease
	MsgCommit                        // store the prepared writes, and unlock
	MsgAbort                         // discard the prepared writes, and unlock
	msgFindRecord                    // return the writes in the transaction's commit record, if there is one
	msgRecover                       // complete the transactions of all commit records
	msgRetired                       // no longer sent, and refused
	msgLead                          // grant the sender the leadership of the slots
	msgIsRunning                     // answer Waiting if there is a connection to the subject
	msgBarrier                       // finish the commits in flight, and apply all received writes
	messageKinds
)

// StateFailed says that the commands could not be prepared, or the writes not be stored.
const StateFailed = locktable.Lost + 1

// StateRefused says that the client gets Reason as its error, for example because another
// transaction has held the locks for too long.
const StateRefused = StateFailed + 1

// stateNeverLed grants leadership, and says that the granting node has never led the slots.
const stateNeverLed = StateRefused + 1

// stateHasLed grants leadership in response to msgLead.
const stateHasLed = stateNeverLed + 1

// stateElsewhere says that the participant has prepared nothing, and another owner of the slots
// has to lead them: it is not an owner in its own ring, or lacks a large key.
const stateElsewhere = stateHasLed + 1

// Response is a participant's answer to a Message.
type Response struct {
	State  locktable.State
	Reason string           // of StateFailed and StateRefused
	Writes []wire.KeyedCell // what the message's commands have written
	rivals []string         // of a granted msgLead: the nodes that may lead the slots
}

// The encoding of peer.KindTxn:
//
//	request   id 16, kind 1, mark uvarint, n uvarint, n × slot 2, then
//	          MsgRenew: the refusal; msgIsRunning: the subject; else: a frame of commands, if any
//	response  state 1, then
//	          Granted: the replies as bytes, and the writes as in KindApply;
//	          stateHasLed, stateNeverLed: each rival as bytes; else: the reason
var errBadMessage = errors.New("malformed transaction message")

// append appends the encoded message to dst.
func (m *Message) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(append(dst, m.ID[:]...), byte(m.Kind)), m.Mark)
	dst = binary.AppendUvarint(dst, uint64(len(m.Slots)))
	for _, slot := range m.Slots {
		dst = binary.LittleEndian.AppendUint16(dst, slot)
	}
	switch m.Kind {
	case MsgRenew:
		return append(dst, m.Refusal...)
	case msgIsRunning:
		return append(dst, m.Subject...)
	}
	if len(m.Exec.Commands) > 0 {
		all := make([]int32, len(m.Exec.Commands))
		for i := range all {
			all[i] = int32(i)
		}
		dst = forward.AppendExec(dst, &m.Exec, all, m.Timeout)
	}
	return dst
}

// DecodeMessage decodes a request of kind peer.KindTxn.
func DecodeMessage(b []byte) (*Message, error) {
	m := &Message{}
	if len(b) < len(m.ID)+1 || b[len(m.ID)] >= byte(messageKinds) || b[len(m.ID)] == byte(msgRetired) {
		return nil, errBadMessage
	}
	d := codec.Read(append([]byte(nil), b...))
	copy(m.ID[:], d.Take(len(m.ID)))
	m.Kind, m.Mark = MessageKind(d.Byte()), d.Uint()
	m.Slots = make([]uint16, d.Count(2))
	for i := range m.Slots {
		m.Slots[i] = d.Uint16()
		d.Check(m.Slots[i] < ring.Slots)
	}
	if d.Bad {
		return nil, errBadMessage
	}
	switch m.Kind {
	case MsgRenew:
		m.Refusal, d.Rest = string(d.Rest), nil
	case msgIsRunning:
		m.Subject, d.Rest = string(d.Rest), nil
	}
	if len(d.Rest) == 0 {
		return m, nil
	}
	var err error
	m.Timeout, err = forward.DecodeExec(d.Rest, &m.Exec, &m.args)
	return m, err
}

func (a *Response) append(dst []byte, x *forward.Exec) []byte {
	if dst = append(dst, byte(a.State)); a.State != locktable.Granted {
		for _, node := range a.rivals {
			dst = append(binary.AppendUvarint(dst, uint64(len(node))), node...)
		}
		return append(dst, a.Reason...)
	}
	var replies []byte
	if len(x.Commands) > 0 {
		replies = forward.AppendReplies(nil, x, forward.MaxReplyBytes)
	}
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	return wire.AppendApply(append(dst, replies...), a.Writes)
}

// DecodeResponse decodes a response, and fills in the replies of x's commands. The replies alias b.
func DecodeResponse(b []byte, x *forward.Exec) (a Response, err error) {
	d := codec.Read(b)
	switch a.State = locktable.State(d.Byte()); a.State {
	case locktable.Granted:
	case stateHasLed, stateNeverLed:
		for len(d.Rest) > 0 && !d.Bad {
			a.rivals = append(a.rivals, string(d.Bytes()))
		}
		if d.Bad {
			return Response{}, errBadMessage
		}
		return a, nil
	default:
		a.Reason = string(d.Rest)
		return a, nil
	}
	replies := d.Bytes()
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
