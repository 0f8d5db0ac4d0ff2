package txn

import (
	"math"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
)

// A stamp survives its encoding beside all other optional parts. Without one, nothing is sent in its place.
func FuzzStamps(f *testing.F) {
	f.Add(uint64(0), uint64(0), uint64(0), true)
	f.Add(uint64(1), uint64(2), uint64(0), false)
	f.Add(uint64(math.MaxUint64), uint64(1<<40), uint64(300), true)
	f.Fuzz(func(t *testing.T, start, epoch, revoked uint64, optional bool) {
		var stamp leadership.Stamp
		if start != 0 {
			stamp = leadership.Stamp{Start: start, Epoch: leadership.Epoch(epoch), Revoked: leadership.Epoch(revoked)}
		}
		for _, kind := range []MessageKind{MsgTryLock, msgLockFree, MsgCommit, MsgAbort} {
			m := Message{Kind: kind, Mark: 3, Slots: []uint16{9, 7}, forWorkspace: optional, asksDisk: optional, stamp: stamp}
			body := m.append(nil)
			got, err := DecodeMessage(body)
			if err != nil || got.stamp != stamp || got.Kind != kind || got.asksDisk != optional || !slices.Equal(got.Slots, m.Slots) {
				t.Errorf("%+v becomes %+v, %v", m, got, err)
			}
			if start == 0 && body[len(m.ID)]&flagStamp != 0 {
				t.Errorf("a message without a stamp is %x", body)
			}
		}
		for _, state := range []locktable.State{locktable.Granted, locktable.Lost, stateCommitted} {
			r := Response{State: state, stamp: stamp, epoch: stamp.Epoch / 2, sendsDisk: optional, forWorkspace: optional}
			body := r.append(nil, new(forward.Exec))
			got, err := DecodeResponse(body, new(forward.Exec))
			if err != nil || got.stamp != stamp || got.epoch != r.epoch || got.State != state {
				t.Errorf("%+v becomes %+v, %v", r, got, err)
			}
			if start == 0 && body[0] == byte(stateWithEpoch) {
				t.Errorf("a response without a stamp is %x", body)
			}
		}
	})
}

// The kinds keep their numbers, and a retired one must not be taken for a request for locks.
func TestRetiredMessagesAreRefused(t *testing.T) {
	t.Parallel()
	for _, m := range []Message{{Kind: 8}, {Kind: 9}, {Kind: 10}, {Kind: 13}} {
		if _, err := DecodeMessage(m.append(nil)); err == nil {
			t.Errorf("kind %d with mark %d is accepted", m.Kind, m.Mark)
		}
	}
	for code, kind := range map[MessageKind]MessageKind{7: msgRecover, 11: msgBarrier, 12: msgLockFree} {
		if m, err := DecodeMessage((&Message{Kind: code}).append(nil)); err != nil || m.Kind != kind {
			t.Errorf("code %d becomes %+v, %v", code, m, err)
		}
	}
}

func TestTruncatedStamps(t *testing.T) {
	t.Parallel()
	stamp := leadership.Stamp{Start: 1 << 60, Epoch: 300, Revoked: 200}
	message := (&Message{Kind: MsgCommit, stamp: stamp}).append(nil)
	for n := range message {
		m, err := DecodeMessage(message[:n])
		if err == nil {
			t.Errorf("%d of %d bytes are the message %+v", n, len(message), m)
		}
	}
	response := (&Response{State: locktable.Lost, stamp: stamp, epoch: 300}).append(nil, new(forward.Exec))
	for n := range response {
		r, err := DecodeResponse(response[:n], new(forward.Exec))
		if err == nil {
			t.Errorf("%d of %d bytes are the response %+v", n, len(response), r)
		}
	}
}

func TestReasonKeepsItsCause(t *testing.T) {
	t.Parallel()
	reason := command.Failure{Cause: command.CauseOf(command.ErrSlowDisk), Text: "other words"}
	body := (&Response{State: StateFailed, Reason: reason}).append(nil, new(forward.Exec))
	if r, err := DecodeResponse(body, new(forward.Exec)); err != nil || r.Reason != reason {
		t.Errorf("%+v is sent as %q, and becomes %+v, %v", reason, body, r.Reason, err)
	}
}

func TestRenewalHasPlainRefusal(t *testing.T) {
	t.Parallel()
	header := len((&Message{Kind: MsgRenew}).append(nil))
	for _, refusal := range []command.Fault{"", "BUSY with a script", command.ErrCopying} {
		body := (&Message{Kind: MsgRenew, Refusal: refusal}).append(nil)
		if m, err := DecodeMessage(body); err != nil || m.Refusal != refusal || string(body[header:]) != string(refusal) {
			t.Errorf("%q is sent as %q, and becomes %+v, %v", refusal, body[header:], m, err)
		}
	}
	reworded := &Message{Kind: MsgRenew, Refusal: "TRYAGAIN in other words"}
	if m, err := DecodeMessage(reworded.append(nil)); err != nil || m.Refusal != command.ErrCopying {
		t.Errorf("%q becomes %+v, %v", reworded.Refusal, m, err)
	}
}
