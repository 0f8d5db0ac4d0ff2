package leadership

import "testing"

func requestOf(slots ...uint16) Message {
	return Message{Kind: KindRequest, Stamp: firstStamp, Slots: slots, Since: 5}
}

// The driver keeps each Drain until its slots are idle, so repeated ones would pile up behind a long update.
func TestRequestDrainsOnce(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	theAction[Drain](s, s.receive("B", requestOf(0)))
	s.require("the actions of another step", s.Step(Recall{}), []Action(nil))
}

func TestRequestGetsOneReply(t *testing.T) {
	t.Parallel()
	drained, expired := Drained{ID: requestID}, Expired{requestID}
	for _, events := range [][2]Event{{drained, expired}, {expired, drained}} {
		s := newSolo(t, threeNodes[0])
		s.receive("B", requestOf(0))
		s.require("granted", theAction[Reply](s, s.Step(events[0])).OK, events[0] == drained)
		s.require("the actions of the later event", s.Step(events[1]), []Action(nil))
	}
}

// A Confirm has slots too, and its age of 0 is the oldest. It may wait for a silent contender, and other contenders must not wait for that.
func TestConfirmHoldsUpNoRequest(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(Confirm{ID: 1, Slots: Slots{0}, Epoch: 1})
	theAction[Drain](s, s.receive("B", requestOf(0)))
}

// A claim may have thousands of slots, and its answers must not grow with them.
func TestGrantNamesEachContenderOnce(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.receive("B", requestOf(0, 1))
	s.require("contenders", theAction[Reply](s, s.Step(Drained{ID: requestID})).Contenders, []NodeEpoch{{"A", 0}, {"B", 1}, {"C", 0}})
}
