package txn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// Step is what a transaction over several slots asks of a leader of some of them.
type Step struct {
	ID   wire.TxnID
	Kind StepKind
	// Mark tells a step from an older one that comes once more. Steps with commands are counted from 1 on; StepStore has
	// the sum of what is to be stored, stepLead the time since which the node wants the lead.
	Mark  uint64
	Slots []uint16     // that the transaction needs of this leader; none: those that it has
	Exec  forward.Exec // of commands on these slots; empty: there are none
	Left  time.Duration
	args  [][]byte
	Why   string // of StepKeep: others are not to wait for this turn any longer, but get this error
}

type StepKind uint8

const (
	StepBegin  StepKind = iota // wait for the turn, and try the commands
	StepNow                    // the same, if nobody has it or waits for it: else it is not begun
	StepOn                     // keep the turn, or go on waiting for it; and try the commands
	StepKeep                   // keep the turn
	StepStore                  // store what was tried: it was decided
	StepEnd                    // the turn ends: nothing was decided here
	stepSeek                   // answer what the transaction has written, if you have its record
	stepSettle                 // bring all old records to their end
	stepLead                   // let this node lead the slots, as soon as the updates are over that run alone
	stepKinds
)

// StepFailed says that the commands could not be tried.
const StepFailed = locktable.Lost + 1

// StepRefused says that another transaction has had the turn for too long to wait for it.
const StepRefused = StepFailed + 1

// stepNeverLed gives the lead of slots, as Lent does, and says that this node has not led them.
const stepNeverLed = StepRefused + 1

// StepAnswer is the leader's answer.
type StepAnswer struct {
	State locktable.State
	Why   string           // StepFailed, StepRefused
	Made  []wire.KeyedCell // all that the transaction has written here
}

// The wire forms of KindTurn.
//
//	request  id 16, kind 1, number, slots n, n × slot 2, and a frame of commands if there are any (exec.go); or, to keep the turn, why
//	answer   state 1; if that is Lent: bytes replies, and what was written, in the form of KindApply; else why
var errBadStep = errors.New("malformed step of a transaction")

func (s *Step) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(append(dst, s.ID[:]...), byte(s.Kind)), s.Mark)
	dst = binary.AppendUvarint(dst, uint64(len(s.Slots)))
	for _, slot := range s.Slots {
		dst = binary.LittleEndian.AppendUint16(dst, slot)
	}
	if s.Kind == StepKeep {
		return append(dst, s.Why...)
	}
	if len(s.Exec.Commands) > 0 {
		all := make([]int32, len(s.Exec.Commands))
		for i := range all {
			all[i] = int32(i)
		}
		dst = forward.AppendExec(dst, &s.Exec, all, s.Left)
	}
	return dst
}

func decodeStep(b []byte) (*Step, error) {
	s := &Step{}
	if len(b) < len(s.ID)+1 || b[len(s.ID)] >= byte(stepKinds) {
		return nil, errBadStep
	}
	d := codec.Read(append([]byte(nil), b...))
	copy(s.ID[:], d.Take(len(s.ID)))
	s.Kind, s.Mark = StepKind(d.Byte()), d.Uint()
	s.Slots = make([]uint16, d.Count(2))
	for i := range s.Slots {
		s.Slots[i] = d.Uint16()
		d.Check(s.Slots[i] < ring.Slots)
	}
	if d.Bad {
		return nil, errBadStep
	}
	if s.Kind == StepKeep {
		s.Why, d.Rest = string(d.Rest), nil
	}
	if len(d.Rest) == 0 {
		return s, nil
	}
	var err error
	s.Left, err = forward.DecodeExec(d.Rest, &s.Exec, &s.args)
	return s, err
}

func (a *StepAnswer) append(dst []byte, x *forward.Exec) []byte {
	if dst = append(dst, byte(a.State)); a.State != locktable.Granted {
		return append(dst, a.Why...)
	}
	var replies []byte
	if len(x.Commands) > 0 {
		replies = forward.AppendReplies(nil, x, forward.MaxReplyBytes)
	}
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	return wire.AppendApply(append(dst, replies...), a.Made)
}

// decodeAnswer reads the answer to a step, and gives its commands their replies.
func decodeAnswer(b []byte, x *forward.Exec) (a StepAnswer, err error) {
	d := codec.Read(b)
	if a.State = locktable.State(d.Byte()); a.State != locktable.Granted {
		a.Why = string(d.Rest)
		return a, nil
	}
	replies := append([]byte(nil), d.Bytes()...)
	if len(x.Commands) > 0 && !d.Bad {
		err = forward.DecodeReplies(replies, x)
	}
	if err == nil {
		a.Made, err = wire.DecodeApply(d.Rest)
	}
	if d.Bad {
		err = errBadStep
	}
	return a, err
}

// RunStep has a node carry out a step, "" is this one, and waits for the answer.
func (p *Participant) RunStep(node string, s *Step) (a StepAnswer, err error) {
	if node == "" {
		return p.takeStep("", s), nil
	}
	if len(s.Exec.Commands) > 0 {
		return p.stepWithCommands(node, s)
	}
	done := make(chan error, 1)
	p.SendStep(node, s, func(answer StepAnswer, err error) {
		a = answer
		done <- err
	})
	err = <-done
	return a, err
}

// SendStep has another node carry out a step without commands. done must not block.
func (p *Participant) SendStep(node string, s *Step, done func(StepAnswer, error)) {
	p.peers.Call(node, peer.Foreground, wire.KindTxn, s.Append(nil), time.Now().Add(turnPoll+s.Left), func(r peer.Reply) {
		if r.Err != nil {
			done(StepAnswer{}, r.Err)
		} else {
			done(decodeAnswer(r.Body, &s.Exec))
		}
	})
}

// stepWithCommands has another node carry out a step, and waits for the answer. How long commands take depends on
// their keys, which only the leader knows. So when the usual time is over, it waits for as long as the leader says
// that the step is running.
func (p *Participant) stepWithCommands(node string, s *Step) (StepAnswer, error) {
	all, size := make([]int32, len(s.Exec.Commands)), 0
	for i := range all {
		all[i] = int32(i)
		size += forward.EncodedSize(&s.Exec.Commands[i])
	}
	s.Exec.Unreachable = nil
	p.forwarder.Annotate(node, &s.Exec, all)
	s.Left += route.TransferTime(size)
	replies := make(chan peer.Reply, 1)
	p.peers.Call(node, peer.Foreground, wire.KindTxn, s.Append(make([]byte, 0, 64+2*len(s.Slots)+size)), time.Now().Add(MaxWait), func(r peer.Reply) {
		r.Body = bytes.Clone(r.Body) // it is decoded elsewhere: the connection must go on reading
		replies <- r
	})
	usual := turnPoll + s.Left + route.TransferTime(size)
	timer := time.NewTimer(usual)
	defer timer.Stop()
	for last := false; ; timer.Reset(usual) {
		select {
		case r := <-replies:
			if r.Err != nil {
				return StepAnswer{}, r.Err
			}
			return decodeAnswer(r.Body, &s.Exec)
		case <-timer.C:
		}
		if last || !p.peers.Up(node) {
			return StepAnswer{}, peer.ErrTimeout
		}
		a, err := p.RunStep(node, &Step{ID: s.ID, Kind: StepOn, Left: s.Left})
		if err != nil && len(replies) == 0 {
			return StepAnswer{}, err
		}
		last = a.State != locktable.Waits // then the answer is on its way, or lost
	}
}
