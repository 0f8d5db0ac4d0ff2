package mesh

import (
	"encoding/binary"
	"maps"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// header begins a request of kind [peer.KindOrdered]. The body of the request within follows.
//
//	[queue 8B LE][seq 8B LE][age in ms 4B LE][is first 1B][kind 1B]
type header struct {
	queue, seq uint64
	age        time.Duration // for how long the request has waited at the sender
	isFirst    bool          // the sender has no earlier request left, so the receiver must not wait for one
	kind       uint8         // 0: there is no request within
}

const headerBytes = 22

func (h header) put(b []byte) {
	binary.LittleEndian.PutUint64(b, h.queue)
	binary.LittleEndian.PutUint64(b[8:], h.seq)
	binary.LittleEndian.PutUint32(b[16:], uint32(h.age.Milliseconds()))
	if b[20], b[21] = 0, h.kind; h.isFirst {
		b[20] = 1
	}
}

func cutHeader(b []byte) (h header, body []byte, ok bool) {
	if len(b) < headerBytes {
		return h, nil, false
	}
	return header{
		queue: binary.LittleEndian.Uint64(b), seq: binary.LittleEndian.Uint64(b[8:]),
		age: time.Duration(binary.LittleEndian.Uint32(b[16:])) * time.Millisecond, isFirst: b[20] != 0, kind: b[21],
	}, b[headerBytes:], true
}

// forgetSenderAfter is the silence after which no duplicate can come any more.
const forgetSenderAfter = 10 * time.Minute

// senders is the receiving end of all ordered requests.
type senders struct {
	mu      sync.Mutex
	byQueue map[uint64]*sender
}

type sender struct {
	heard time.Time // senders.mu guards it

	// mu is held while a request is served, which never blocks: the next one may come on another connection.
	mu   sync.Mutex
	next uint64
}

// admit calls serve if a request is the next of its queue. Otherwise it returns the code of its refusal.
func (all *senders) admit(h header, serve func()) peer.Code {
	s := all.find(h.queue)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case h.seq < s.next:
		return peer.CodeDuplicate
	case h.seq > s.next && !h.isFirst:
		return peer.CodeOutOfOrder
	}
	s.next = h.seq + 1
	serve()
	return 0
}

func (all *senders) find(queue uint64) *sender {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byQueue == nil {
		all.byQueue = map[uint64]*sender{}
	}
	s := all.byQueue[queue]
	if s == nil {
		s = new(sender)
		all.byQueue[queue] = s
	}
	s.heard = time.Now()
	return s
}

func (all *senders) forgetIdle() {
	now := time.Now()
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byQueue, func(_ uint64, s *sender) bool { return now.Sub(s.heard) > forgetSenderAfter })
}

// ServeInOrder unwraps a request of kind [peer.KindOrdered], and passes it to serve in its turn, with the time
// for which it has waited at its sender. serve must not block.
func (m *Mesh) ServeInOrder(req *peer.Request, serve func(req *peer.Request, age time.Duration)) {
	h, body, ok := cutHeader(req.Body)
	if !ok || h.kind == peer.KindOrdered {
		req.Fail(peer.CodeMalformed, "an ordered request cannot be read")
		return
	}
	refusal := m.senders.admit(h, func() {
		if h.kind == 0 || h.age > time.Since(m.Peers.since) { // an earlier process may have served it
			req.Reply(nil)
			return
		}
		req.Kind, req.Body = h.kind, body
		serve(req, h.age)
	})
	if refusal != 0 {
		req.Fail(refusal, "an ordered request has come out of turn")
	}
}
