package coordinator

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// step is what a transaction over several slots asks of a leader of some of them.
type step struct {
	id   wire.TxnID
	what stepKind
	// mark tells a step from an older one that comes once more. Steps with commands are counted from 1 on; stepStore has
	// the sum of what is to be stored, stepLead the time since which the node wants the lead.
	mark  uint64
	slots []uint16 // that the transaction needs of this leader; none: those that it has
	exec  Exec     // of commands on these slots; empty: there are none
	left  time.Duration
	args  [][]byte
	why   string // of stepKeep: others are not to wait for this turn any longer, but get this error
}

type stepKind uint8

const (
	stepBegin  stepKind = iota // wait for the turn, and try the commands
	stepNow                    // the same, if nobody has it or waits for it: else it is not begun
	stepOn                     // keep the turn, or go on waiting for it; and try the commands
	stepKeep                   // keep the turn
	stepStore                  // store what was tried: it was decided
	stepEnd                    // the turn ends: nothing was decided here
	stepSeek                   // answer what the transaction has written, if you have its record
	stepSettle                 // bring all old records to their end
	stepLead                   // let this node lead the slots, as soon as the updates are over that run alone
	stepKinds
)

// stepFailed says that the commands could not be tried.
const stepFailed = locktable.Lost + 1

// stepRefused says that another transaction has had the turn for too long to wait for it.
const stepRefused = stepFailed + 1

// stepNeverLed gives the lead of slots, as Lent does, and says that this node has not led them.
const stepNeverLed = stepRefused + 1

// stepAnswer is the leader's answer.
type stepAnswer struct {
	state locktable.State
	why   string           // stepFailed, stepRefused
	made  []wire.KeyedCell // all that the transaction has written here
}

// The wire forms of KindTurn.
//
//	request  id 16, kind 1, number, slots n, n × slot 2, and a frame of commands if there are any (exec.go); or, to keep the turn, why
//	answer   state 1; if that is Lent: bytes replies, and what was written, in the form of KindApply; else why
var errBadStep = errors.New("malformed step of a transaction")

func (s *step) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(append(dst, s.id[:]...), byte(s.what)), s.mark)
	dst = binary.AppendUvarint(dst, uint64(len(s.slots)))
	for _, slot := range s.slots {
		dst = binary.LittleEndian.AppendUint16(dst, slot)
	}
	if s.what == stepKeep {
		return append(dst, s.why...)
	}
	if len(s.exec.Commands) > 0 {
		all := make([]int32, len(s.exec.Commands))
		for i := range all {
			all[i] = int32(i)
		}
		dst = appendExec(dst, &s.exec, all, s.left)
	}
	return dst
}

func decodeStep(b []byte) (*step, error) {
	s := &step{}
	if len(b) < len(s.id)+1 || b[len(s.id)] >= byte(stepKinds) {
		return nil, errBadStep
	}
	d := codec.Read(append([]byte(nil), b...))
	copy(s.id[:], d.Take(len(s.id)))
	s.what, s.mark = stepKind(d.Byte()), d.Uint()
	s.slots = make([]uint16, d.Count(2))
	for i := range s.slots {
		s.slots[i] = d.Uint16()
		d.Check(s.slots[i] < ring.Slots)
	}
	if d.Bad {
		return nil, errBadStep
	}
	if s.what == stepKeep {
		s.why, d.Rest = string(d.Rest), nil
	}
	if len(d.Rest) == 0 {
		return s, nil
	}
	var err error
	s.left, err = decodeExec(d.Rest, &s.exec, &s.args)
	return s, err
}

func (a *stepAnswer) append(dst []byte, x *Exec) []byte {
	if dst = append(dst, byte(a.state)); a.state != locktable.Granted {
		return append(dst, a.why...)
	}
	var replies []byte
	if len(x.Commands) > 0 {
		replies = appendReplies(nil, x, maxReplies)
	}
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	return wire.AppendApply(append(dst, replies...), a.made)
}

// decodeAnswer reads the answer to a step, and gives its commands their replies.
func decodeAnswer(b []byte, x *Exec) (a stepAnswer, err error) {
	d := codec.Read(b)
	if a.state = locktable.State(d.Byte()); a.state != locktable.Granted {
		a.why = string(d.Rest)
		return a, nil
	}
	replies := append([]byte(nil), d.Bytes()...)
	if len(x.Commands) > 0 && !d.Bad {
		err = eachReply(replies, len(x.Commands), func(i int, st status, body []byte) {
			if x.Commands[i].Reply = body; st != statusReply {
				x.Commands[i].Reply, x.Commands[i].Err = nil, errors.New(string(body))
			}
		})
	}
	if err == nil {
		a.made, err = wire.DecodeApply(d.Rest)
	}
	if d.Bad {
		err = errBadStep
	}
	return a, err
}
