package blocking

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is what nodes tell each other of clients that wait: a client's node tells the keepers of lines, and a
// keeper calls clients.

// waitAnswer bounds the wait for another node's answer.
const waitAnswer = time.Second

// What a keeper answers to a message.
var (
	isKnown   = []byte{1}
	isUnknown = []byte{0} // it needs to be told everything
)

// call calls clients of one node.
func (w *Queues) call(node string, all []waitq.Call) {
	if node == w.router.Self() {
		w.called(all)
		return
	}
	w.peers.Call(node, peer.Foreground, wire.KindWake, waitq.AppendCalls(nil, all), time.Now().Add(waitAnswer), func(r peer.Reply) {
		if r.Err != nil { // if the node is there, it soon tells of its clients again
			w.do(func() { w.look(w.keeper.Forget(node)) })
		}
	})
}

func (w *Queues) called(all []waitq.Call) {
	for _, call := range all {
		w.desk.Called(call)
	}
}

// write tells keepers of this node's clients. It closes told when all have answered, or are late.
func (w *Queues) write(letters []waitq.Update, told ...chan struct{}) {
	var open atomic.Int32
	open.Store(int32(len(letters)) + 1)
	answered := func() {
		if open.Add(-1) == 0 {
			for _, t := range told {
				close(t)
			}
		}
	}
	defer answered()
	for _, l := range letters {
		if l.To == w.router.Self() {
			if !w.hear(l.To, &l.Message) {
				w.do(func() { w.desk.Lost(l.To, l.Session) })
			}
			answered()
			continue
		}
		kind, body := w.encodeLetter(&l)
		w.peers.Call(l.To, peer.Foreground, kind, body, time.Now().Add(waitAnswer), func(r peer.Reply) {
			defer answered()
			switch {
			case r.Err != nil:
				w.do(func() { w.failed[l.To] = l.Session })
			case string(r.Body) != string(isKnown):
				w.do(func() { w.desk.Lost(l.To, l.Session) })
			}
		})
	}
}

// encodeLetter returns a letter's request. A keeper of the last release is not told what readers have seen, and so calls
// each of them once.
func (w *Queues) encodeLetter(l *waitq.Update) (kind uint8, body []byte) {
	if w.peers.Speaks(l.To, command.VersionProbes) {
		return wire.KindWaitSeen, l.Append(nil)
	}
	for i := range l.Changes {
		l.Changes[i].Seen = 0
	}
	return wire.KindWait, l.Append(nil)
}

// hear takes in what a node tells of its clients, and reports whether it knows what came before.
func (w *Queues) hear(node string, m *waitq.Message) (known bool) {
	look, known := w.keeper.Hear(node, m)
	if len(look) > 0 {
		w.do(func() { w.look(look) })
	}
	return known
}

// ServeWait answers a request if it is about wait queues, and reports whether it is. It never blocks.
func (w *Queues) ServeWait(node string, kind uint8, body []byte, from route.Answerer) bool {
	switch kind {
	case wire.KindWait, wire.KindWaitSeen:
		m, err := waitq.DecodeMessage(body)
		switch {
		case err != nil:
			from.Fail(wire.CodeMalformed, err.Error())
		case w.hear(node, &m):
			from.Reply(isKnown)
		default:
			from.Reply(isUnknown)
		}
	case wire.KindWake:
		calls, err := waitq.DecodeCalls(body)
		if err != nil {
			from.Fail(wire.CodeMalformed, err.Error())
			break
		}
		w.do(func() { w.called(calls) })
		from.Reply(nil)
	default:
		return false
	}
	return true
}
