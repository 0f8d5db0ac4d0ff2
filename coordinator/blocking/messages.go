package blocking

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is the messages of wait queues: a client's node sends updates to the slot leaders,
// and a leader sends wakeups back.

// callTimeout bounds the wait for another node's answer.
const callTimeout = time.Second

// A leader's answers to an update.
var (
	isKnown   = []byte{1}
	isUnknown = []byte{0} // the leader does not know the session, and needs all waiters again
)

// sendWakeups wakes clients of one node.
func (w *Queues) sendWakeups(node string, all []waitq.Wakeup) {
	if node == w.router.Self() {
		w.wakeClients(all)
		return
	}
	w.peers.Call(node, peer.Foreground, peer.KindWake, waitq.AppendWakeups(nil, all), time.Now().Add(callTimeout), func(r peer.Reply) {
		if r.Err != nil { // if the node is alive, it soon registers its clients again
			w.enqueue(func() { w.checkKeys(w.leader.Forget(node)) })
		}
	})
}

func (w *Queues) wakeClients(all []waitq.Wakeup) {
	for _, wakeup := range all {
		w.clients.WakeClient(wakeup)
	}
}

// sendUpdates sends updates to their leaders. It closes the channels in done once all leaders
// have answered or timed out.
func (w *Queues) sendUpdates(updates []waitq.Update, done ...chan struct{}) {
	var open atomic.Int32
	open.Store(int32(len(updates)) + 1)
	answered := func() {
		if open.Add(-1) == 0 {
			for _, t := range done {
				close(t)
			}
		}
	}
	defer answered()
	for _, u := range updates {
		if u.To == w.router.Self() {
			if !w.applyUpdate(u.To, &u.Message) {
				w.enqueue(func() { w.clients.SessionLost(u.To, u.Session) })
			}
			answered()
			continue
		}
		w.peers.Call(u.To, peer.Foreground, peer.KindWait, u.Append(nil), time.Now().Add(callTimeout), func(r peer.Reply) {
			defer answered()
			switch {
			case r.Err != nil:
				w.enqueue(func() { w.failed[u.To] = u.Session })
			case string(r.Body) != string(isKnown):
				w.enqueue(func() { w.clients.SessionLost(u.To, u.Session) })
			}
		})
	}
}

// applyUpdate applies a node's update to the queues here, and reports whether its session is
// known.
func (w *Queues) applyUpdate(node string, m *waitq.Message) (known bool) {
	toCheck, known := w.leader.ApplyMessage(node, m)
	if len(toCheck) > 0 {
		w.enqueue(func() { w.checkKeys(toCheck) })
	}
	return known
}

// ServeWait answers a request if it is about wait queues, and reports whether it is. It never blocks.
func (w *Queues) ServeWait(node string, kind uint8, body []byte, from route.Answerer) bool {
	switch kind {
	case peer.KindWait:
		m, err := waitq.DecodeMessage(body)
		switch {
		case err != nil:
			from.Fail(peer.CodeMalformed, err.Error())
		case w.applyUpdate(node, &m):
			from.Reply(isKnown)
		default:
			from.Reply(isUnknown)
		}
	case peer.KindWake:
		wakeups, err := waitq.DecodeWakeups(body)
		if err != nil {
			from.Fail(peer.CodeMalformed, err.Error())
			break
		}
		w.enqueue(func() { w.wakeClients(wakeups) })
		from.Reply(nil)
	default:
		return false
	}
	return true
}
