package driver

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// callTimeout only ends a call to a peer that answers pings, and [wire.Patience] extends it, so that a very slow link still
// carries a grant. The failure detector suspects a silent peer much earlier.
const callTimeout = wire.MaxBusy / 2

// Serve answers a peer.KindLeadership request. It never blocks. An empty request is a prober's probe.
func (n *Node) Serve(from string, body []byte, to route.Answerer) {
	if len(body) == 0 {
		to.Reply(nil)
		return
	}
	m, ok := leadership.DecodeMessage(body)
	if !ok {
		to.Fail(peer.CodeMalformed, "a message about leadership cannot be read")
		return
	}
	n.receive(from, m, func(a leadership.Answer) { to.Reply(a.Encode()) })
}

// receive hands a message to the machine. reply is called once, and must not block.
func (n *Node) receive(from string, m leadership.Message, reply func(leadership.Answer)) {
	if n.isEarly(from, m) {
		time.AfterFunc(route.PollInterval, func() { reply(leadership.Answer{}) })
		return
	}
	n.refresh()
	id := n.newID()
	n.mu.Lock()
	n.mu.replies[id] = reply
	n.mu.Unlock()
	n.Step(leadership.Received{ID: id, From: from, Message: m})
	if m.Kind == leadership.KindRequest || m.Kind == leadership.KindRecall {
		time.AfterFunc(QueueWait, func() { n.Step(leadership.Expired{ID: id}) })
	}
}

// isEarly reports whether a message is refused for now, without the machine.
func (n *Node) isEarly(from string, m leadership.Message) bool {
	switch m.Kind {
	case leadership.KindRequest:
		return n.hasResigned(from) // until this node hears that it is back, it would revoke its epoch again
	case leadership.KindLease:
		return n.leaderless.areRecent(n.replica.Uptime())
	case leadership.KindBarrier:
		return m.Subject == from && n.isStranger(from)
	}
	return false
}

// send sends a message, and gives the machine its outcome.
func (n *Node) send(s leadership.Send) {
	if s.Kind == leadership.KindBarrier && n.IsNewcomer() {
		s.Subject = n.router.Self()
	}
	answered := func(a leadership.Answer) { n.Step(leadership.Answered{Round: s.Round, From: s.To, Answer: a}) }
	if s.To == n.router.Self() {
		n.receive(s.To, s.Message, answered)
		return
	}
	if s.Round == 0 {
		n.call(s, func(leadership.Answer, error) {})
		return
	}
	via := n.router.RelayTo(s.To)
	isSkipped := func() bool {
		return s.Kind != leadership.KindProber && s.Kind != leadership.KindConfirm && n.hasResigned(s.To)
	}
	isLost := func() bool { return isSkipped() || n.router.RelayTo(s.To) != via || via == "" && n.isSuspected(s.To) }
	failed := func() {
		switch {
		case isSkipped():
			n.Step(leadership.PeerResigned{Node: s.To})
		case !n.router.Direct().Up(s.To) && !n.awaitsConnection(s.To):
			n.Step(leadership.Unanswered{Round: s.Round, From: s.To, Probers: n.probersOf(s.To)})
		default: // it is busy, or the connection is just being made or breaking
			time.AfterFunc(route.PollInterval, func() { answered(leadership.Answer{}) })
		}
	}
	if isLost() {
		failed()
		return
	}
	stop := route.AfterCondition(isLost, failed)
	n.call(s, func(a leadership.Answer, err error) {
		switch isFirst := stop(); {
		case err == nil:
			answered(a)
		case isFirst:
			failed()
		}
	})
}

func (n *Node) call(s leadership.Send, done func(leadership.Answer, error)) {
	n.router.Peers().Call(s.To, peer.Foreground, peer.KindLeadership, s.Encode(), time.Now().Add(callTimeout), func(r peer.Reply) {
		a, ok := leadership.DecodeAnswer(r.Body)
		if r.Err == nil && !ok {
			r.Err = wire.ErrMalformed
		}
		done(a, r.Err)
	})
}

// probe reports whether a node answers this one directly, so that messages can be relayed to it. One that has resigned
// counts as silent: whoever asks cannot hear its health checks.
func (n *Node) probe(node string) bool {
	direct := n.router.Direct()
	for n.isConnecting(node) {
		time.Sleep(route.PollInterval / 4)
	}
	if !direct.Up(node) || n.hasResigned(node) {
		return false
	}
	reached := make(chan bool, 2)
	stop := route.AfterCondition(func() bool { return !direct.Up(node) }, func() { reached <- false })
	defer stop()
	direct.Call(node, peer.Foreground, peer.KindLeadership, nil, time.Now().Add(callTimeout), func(peer.Reply) {
		reached <- direct.Up(node) // a node that is merely busy is reached
	})
	return <-reached
}
