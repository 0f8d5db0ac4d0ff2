package coordinator

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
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
func (c *Coordinator) call(node string, all []waitq.Call) {
	if node == c.opts.Self {
		c.waits.called(all)
		return
	}
	c.peers.Call(node, peer.Foreground, wire.KindWake, waitq.AppendCalls(nil, all), time.Now().Add(waitAnswer), func(r peer.Reply) {
		if r.Err != nil { // if the node is there, it soon tells of its clients again
			c.waits.do(func() { c.look(c.waits.keeper.Forget(node)) })
		}
	})
}

func (w *waits) called(all []waitq.Call) {
	for _, call := range all {
		w.desk.Called(call)
	}
}

// write tells keepers of this node's clients. It closes told when all have answered, or are late.
func (c *Coordinator) write(letters []waitq.Update, told ...chan struct{}) {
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
		if l.To == c.opts.Self {
			if !c.hear(l.To, &l.Message) {
				c.waits.do(func() { c.waits.desk.Lost(l.To, l.Session) })
			}
			answered()
			continue
		}
		kind, body := c.encodeLetter(&l)
		c.peers.Call(l.To, peer.Foreground, kind, body, time.Now().Add(waitAnswer), func(r peer.Reply) {
			defer answered()
			switch {
			case r.Err != nil:
				c.waits.do(func() { c.waits.failed[l.To] = l.Session })
			case string(r.Body) != string(isKnown):
				c.waits.do(func() { c.waits.desk.Lost(l.To, l.Session) })
			}
		})
	}
}

// encodeLetter returns a letter's request. A keeper of the last release is not told what readers have seen, and so calls
// each of them once.
func (c *Coordinator) encodeLetter(l *waitq.Update) (kind uint8, body []byte) {
	if c.peers.Speaks(l.To, command.VersionProbes) {
		return wire.KindWaitSeen, l.Append(nil)
	}
	for i := range l.Changes {
		l.Changes[i].Seen = 0
	}
	return wire.KindWait, l.Append(nil)
}

// hear takes in what a node tells of its clients, and reports whether it knows what came before.
func (c *Coordinator) hear(node string, m *waitq.Message) (known bool) {
	look, known := c.waits.keeper.Hear(node, m)
	if len(look) > 0 {
		c.waits.do(func() { c.look(look) })
	}
	return known
}

// ServeWait takes in what another node tells of clients that wait, if req is about that, and reports whether
// it is. It never blocks.
func (c *Coordinator) ServeWait(req *peer.Request) bool {
	return c.serveWait(req.From.Name, req.Kind, req.Body, req)
}

func (c *Coordinator) serveWait(node string, kind uint8, body []byte, from Answerer) bool {
	switch kind {
	case wire.KindWait, wire.KindWaitSeen:
		m, err := waitq.DecodeMessage(body)
		switch {
		case err != nil:
			from.Fail(wire.CodeMalformed, err.Error())
		case c.hear(node, &m):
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
		c.waits.do(func() { c.waits.called(calls) })
		from.Reply(nil)
	default:
		return false
	}
	return true
}
