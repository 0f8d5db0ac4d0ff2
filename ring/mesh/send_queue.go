package mesh

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// ResendFor is how long an unacknowledged request is kept. It exceeds the time in which a cut link gets its relay,
	// or a dead connection is replaced.
	ResendFor = 15 * time.Second
	// maxUnackedBytes bounds the requests that are kept for one member. Each counts as requestBytes more than it has.
	maxUnackedBytes = 8 << 20
	requestBytes    = 128
	// relayWindow bounds the unacknowledged requests on their way through a relay, which the commands need too.
	relayWindow = 1024
)

// transport leads to one member.
type transport interface {
	path() path
	call(p path, request []byte, deadline time.Time, done func(peer.Reply))
}

// sendQueue is the sending end of the ordered requests to one member.
type sendQueue struct {
	to transport
	id uint64 // tells its sequence numbers from those of an earlier process

	mu       sync.Mutex
	unacked  []*request // by sequence number, without gaps
	bytes    int
	next     uint64 // the sequence number of the next request
	offered  uint64 // the requests before this one have been sent, or their calls have failed
	flushing bool   // a goroutine is sending, and sends what is added meanwhile too
	attempt  *attempt
}

// attempt is a pass over the queue, from its start and on one path.
type attempt struct {
	path     path
	sent     uint64 // the requests before this one have been sent
	inFlight int
	failed   bool // the receiver lacks a request, and refuses all later ones
}

type request struct {
	seq      uint64
	added    time.Time
	deadline time.Time
	delivery Delivery
	kind     uint8  // 0: it is void, and only takes up its sequence number
	encoded  []byte // the room for the header, and the body
	done     func(peer.Reply)
}

func newSendQueue(to transport) *sendQueue {
	return &sendQueue{to: to, id: rand.Uint64(), attempt: new(attempt)}
}

func (q *sendQueue) add(d Delivery, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	encoded := append(make([]byte, headerBytes, headerBytes+len(body)), body...)
	r := &request{added: time.Now(), deadline: deadline, delivery: d, kind: kind, encoded: encoded, done: done}
	q.mu.Lock()
	r.seq = q.next
	q.unacked, q.next, q.bytes = append(q.unacked, r), q.next+1, q.bytes+len(encoded)+requestBytes
	q.mu.Unlock()
	q.flush()
}

func (q *sendQueue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.unacked) == 0
}

// first returns the sequence number at the start of the queue. mu is held.
func (q *sendQueue) first() uint64 { return q.next - uint64(len(q.unacked)) }

// retry starts over if the attempt has failed, or if no reply is left to tell what has become of its requests.
func (q *sendQueue) retry() {
	q.mu.Lock()
	a, isEmpty := q.attempt, len(q.unacked) == 0
	isUnsure := !a.failed && !isEmpty && a.inFlight == 0 && a.sent == q.next
	if a.failed || a.inFlight == 0 && a.sent < q.next {
		q.attempt = new(attempt)
	}
	q.mu.Unlock()
	switch {
	case isUnsure: // a member that is only slow should not get everything again
		q.add(NowOrNever, 0, nil, time.Time{}, nil)
	case !isEmpty:
		q.flush()
	}
}

// flush sends what can be sent, and fails the calls of the rest. Only one goroutine does so at a time, which keeps the
// order without a lock across the calls.
func (q *sendQueue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.flushing {
		return
	}
	q.flushing = true
	for q.sendNext() || q.failNext() {
	}
	q.dropOldest()
	q.flushing = false
}

// sendNext sends one request, and reports whether it has. It releases mu meanwhile.
func (q *sendQueue) sendNext() bool {
	if len(q.unacked) == 0 {
		return false
	}
	if p := q.to.path(); p != q.attempt.path {
		q.attempt = &attempt{path: p}
	}
	a := q.attempt
	at := max(a.sent, q.first()) - q.first()
	if a.path == (path{}) || a.failed || at == uint64(len(q.unacked)) || a.path.via != "" && at >= relayWindow {
		return false
	}
	r := q.unacked[at]
	a.sent, a.inFlight, q.offered = r.seq+1, a.inFlight+1, max(q.offered, r.seq+1)
	header{queue: q.id, seq: r.seq, age: time.Since(r.added), isFirst: at == 0, kind: r.kind}.put(r.encoded)
	encoded, deadline := r.encoded, r.deadline
	q.mu.Unlock()
	defer q.mu.Lock()
	q.to.call(a.path, encoded, deadline, func(reply peer.Reply) { q.receiveReply(a, r, reply) })
	return true
}

// failNext fails the call of one request that has to wait, and reports whether it has. It releases mu meanwhile.
func (q *sendQueue) failNext() bool {
	if q.offered == q.next {
		return false
	}
	done := q.endCall(q.unacked[q.offered-q.first()])
	q.offered++
	q.mu.Unlock()
	defer q.mu.Lock()
	done(peer.Reply{Err: peer.ErrUnreachable})
	return true
}

// endCall returns the function that gets a request's first outcome. mu is held.
func (q *sendQueue) endCall(r *request) (done func(peer.Reply)) {
	if r.delivery == NowOrNever && r.seq >= q.first() {
		q.bytes -= len(r.encoded) - headerBytes
		r.kind, r.encoded = 0, make([]byte, headerBytes)
	}
	if done, r.done, r.deadline = r.done, nil, (time.Time{}); done == nil {
		return func(peer.Reply) {}
	}
	return done
}

func (q *sendQueue) receiveReply(a *attempt, r *request, reply peer.Reply) {
	q.mu.Lock()
	a.inFlight--
	switch code := peer.CodeOf(reply.Err); {
	case reply.Err == nil, code == peer.CodeDuplicate:
		for q.first() <= r.seq {
			q.dropFirst()
		}
	case errors.Is(reply.Err, peer.ErrTimeout), code != 0 && code != peer.CodeOutOfOrder:
		// It may still be on its way, or its handler has refused it. The next reply tells.
	case r.seq >= q.first():
		a.failed = true
	}
	done, hasMore := q.endCall(r), q.attempt.sent < q.next
	q.mu.Unlock()
	if done(reply); hasMore {
		q.flush()
	}
}

// dropOldest keeps the queue within its bounds. Every request has been offered. mu is held.
func (q *sendQueue) dropOldest() {
	for len(q.unacked) > 0 && (q.bytes > maxUnackedBytes || time.Since(q.unacked[0].added) > ResendFor) {
		q.dropFirst()
	}
}

func (q *sendQueue) dropFirst() {
	q.bytes -= len(q.unacked[0].encoded) + requestBytes
	q.unacked[0], q.unacked = nil, q.unacked[1:]
}
