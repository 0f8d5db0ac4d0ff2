package leadership

import (
	"reflect"
	"testing"
)

// This file runs one machine, whose peers the test plays. That shows what no world does: peers that are busy,
// and the parts of a message or of the Epochs that only cost time or memory.

// solo is the machine of A.
type solo struct {
	*Machine
	t *testing.T
}

// newSolo returns a machine that has run its first failover, and has heard of the first epoch of each member.
func newSolo(t *testing.T, r testRing) solo {
	s := solo{New("A", 1), t}
	s.Step(RingChanged{r})
	s.converse(Acquire{Slots: Slots{0, 1}}, agree)
	return s
}

// firstStamp is that of a node's first process, in its first epoch.
var firstStamp = Stamp{Start: 1, Epoch: 1}

func agree(Send) Answer { return Answer{OK: true, Stamp: firstStamp} }

// converse steps an event, and answers each message that follows from it. It returns all actions.
func (s solo) converse(e Event, answer func(Send) Answer) []Action {
	all := s.Step(e)
	for i := 0; i < len(all); i++ {
		if sent, ok := all[i].(Send); ok && sent.Round != 0 {
			all = append(all, s.answer(sent, answer(sent))...)
		}
	}
	return all
}

func (s solo) answer(to Send, a Answer) []Action {
	return s.Step(Answered{Round: to.Round, From: to.To, Answer: a})
}

// requestID is the ID of each message that a solo receives.
const requestID = 100

func (s solo) receive(from string, m Message) []Action {
	return s.Step(Received{ID: requestID, From: from, Message: m})
}

// actionsOf returns the actions of one type.
func actionsOf[T Action](actions []Action) (some []T) {
	for _, a := range actions {
		if a, ok := a.(T); ok {
			some = append(some, a)
		}
	}
	return some
}

// theAction returns the only action of one type.
func theAction[T Action](s solo, actions []Action) T {
	s.t.Helper()
	some := actionsOf[T](actions)
	if len(some) != 1 {
		s.t.Fatalf("want one %T, got %+v", *new(T), some)
	}
	return some[0]
}

// receiversOf returns the nodes to which some actions send one kind of message.
func receiversOf(actions []Action, kind Kind) (nodes []string) {
	for _, sent := range actionsOf[Send](actions) {
		if sent.Kind == kind {
			nodes = append(nodes, sent.To)
		}
	}
	return nodes
}

func (s solo) require(what string, got, want any) {
	s.t.Helper()
	if !reflect.DeepEqual(got, want) {
		s.t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}
