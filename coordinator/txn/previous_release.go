package txn

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is leadership with members of 0.13.0, which have no terms and no witnesses. It translates the messages, and
// has the timers that take the place of terms. Delete it together with peer.VersionTerms.

const (
	// disconnectTimeout is how long a rival that is not up may keep a connection to some member before it is skipped.
	disconnectTimeout = time.Second
	disconnectPoll    = 5 * time.Millisecond
	// afterFailure is the Mark of a msgBarrier after which transactions renew their locks.
	afterFailure = 1
)

func (h leadershipHost) CallPreviousRelease(node string, m leadership.Message) (leadership.Answer, error) {
	if !h.isOlder(node) { // it is not connected, or only just
		return leadership.Answer{}, peer.ErrUnreachable
	}
	var err error
	switch m.Kind {
	case leadership.KindRequest:
		return h.requestSlots(node, m)
	case leadership.KindWitness:
		return h.awaitDisconnect(node, m.Subject)
	case leadership.KindBarrier:
		_, err = h.Call(node, &Message{Kind: msgBarrier, Mark: afterFailure, Timeout: barrierTimeout})
	case leadership.KindRecover:
		_, err = h.Call(node, &Message{Kind: msgRecover, Timeout: recoverTimeout})
	case leadership.KindLease:
		return leadership.Answer{}, nil
	default: // it holds no lease, an outsider is simply forgotten, and WasBypassed stands for a confirmation
	}
	return leadership.Answer{OK: true}, err
}

func (p *Participant) isOlder(node string) bool {
	return (p.peers.Up(node) || p.peers.MayBePaused(node)) && !p.peers.Speaks(node, peer.VersionTerms)
}

func (p *Participant) requestSlots(rival string, m leadership.Message) (leadership.Answer, error) {
	r, err := p.Call(rival, &Message{Kind: msgLead, Slots: m.Slots, Mark: uint64(m.Since)})
	a := leadership.Answer{OK: r.State == stateHasLed || r.State == stateNeverLed, HasLed: r.State == stateHasLed}
	for _, node := range r.rivals {
		a.Rivals = append(a.Rivals, leadership.NodeTerm{Node: node})
	}
	return a, err
}

// awaitDisconnect lets a subject be skipped once it is silent, or a member has no connection to it, or the time is over.
func (p *Participant) awaitDisconnect(member, subject string) (leadership.Answer, error) {
	for began := time.Now(); !p.peers.Up(subject) && !p.router.IsReconnectingTo(subject); time.Sleep(disconnectPoll) {
		r, err := p.Call(member, &Message{Kind: msgIsRunning, Subject: subject})
		presence := p.peers.Presence(subject)
		isGone := presence == peer.Gone && r.State != locktable.Waiting
		if err != nil || isGone || presence == peer.Silent || time.Since(began) >= disconnectTimeout {
			return leadership.Answer{OK: true}, err
		}
	}
	return leadership.Answer{}, nil
}

// answerIsRunning is a member's part of awaitDisconnect.
func (p *Participant) answerIsRunning(node string) Response {
	if p.peers.Presence(node) == peer.Running {
		return Response{State: locktable.Waiting}
	}
	return Response{}
}

// grantSlots answers a msgLead. Its sender runs no takeover after a handover, so this node runs the barrier.
func (p *Participant) grantSlots(node string, m *Message, from route.Answerer) {
	request := leadership.Message{Kind: leadership.KindRequest, Slots: leadership.SlotsOf(m.Slots), Since: int64(m.Mark)}
	p.Leadership.Receive(node, request, func(a leadership.Answer) {
		r := Response{State: locktable.Waiting}
		if !a.OK {
			from.Reply(r.append(nil, &m.Exec))
			return
		}
		r.State = stateNeverLed
		if a.HasLed {
			r.State = stateHasLed
		}
		for _, rival := range a.Rivals {
			r.rivals = append(r.rivals, rival.Node)
		}
		p.spawn(func() {
			if a.HasLed && a.Handovers > p.handovers.Load() {
				p.broadcast(&Message{Kind: msgBarrier, Timeout: barrierTimeout}, func(Response) bool { return true })
				p.handovers.Store(a.Handovers)
			}
			from.Reply(r.append(nil, &m.Exec))
		})
	})
}

// WasBypassed implements [quorum.Participant]. A rival that does not answer counts as having led the slots.
func (p *Participant) WasBypassed(slots []uint16, since time.Time, took time.Duration, alone bool) (bypassed bool) {
	r := p.router.Ring()
	if took < peer.SuspectAfter || !alone && !slices.ContainsFunc(r.Names(), p.isOlder) {
		return false
	}
	rivals := slices.DeleteFunc(slices.Clone(r.Names()), func(node string) bool {
		return node == p.router.Self() || !slices.ContainsFunc(slots, func(slot uint16) bool { return slices.Contains(r.Lookup(slot).Owners, node) })
	})
	// Nobody is bypassed before peer.SuspectAfter. Half of that allows for clock skew in both directions.
	m := &Message{Kind: msgHasLed, Slots: slots, Mark: uint64(since.Add(peer.SuspectAfter / 2).UnixMilli())}
	quorum.Gather(context.Background(), quorum.Round[bool]{
		Nodes: rivals,
		Ask: func(i int, done func(bool, error)) {
			p.peers.Call(rivals[i], peer.Foreground, peer.KindTxn, m.append(nil), time.Now().Add(driver.Patience), func(r peer.Reply) {
				a, _ := DecodeResponse(r.Body, &m.Exec)
				done(a.State != stateNeverLed, nil)
			})
		},
		Answer: func(_ int, hasLed bool, _ error) bool {
			bypassed = hasLed
			return bypassed
		},
	})
	return bypassed
}

// answerHasLed is a rival's part of WasBypassed.
func (p *Participant) answerHasLed(m *Message) Response {
	if p.Leadership.MayHaveLedAfter(m.Slots, int64(m.Mark)) {
		return Response{State: stateHasLed}
	}
	return Response{State: stateNeverLed}
}
