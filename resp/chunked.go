package resp

import (
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
)

// This file sends a large reply while it is made. The outbox is the backpressure (room.go): when
// it has no room, the connection's goroutine waits in the middle of the reply. It holds no lock
// then, at most a snapshot.

// errClientGone ends a reply that nobody will read.
const errClientGone = fault("ERR the connection is closed")

// partialReply is a reply whose beginning may be sent before its end is made.
type partialReply struct {
	b       *batch
	start   int  // the batch's offset at its beginning
	holding bool // pushes are kept back, as they must not land inside the reply
}

func (b *batch) beginPartial() partialReply { return partialReply{b: b, start: b.offset()} }

// offset returns how many bytes of replies the batch has made.
func (b *batch) offset() int { return b.sent + len(b.buf) }

// Write appends a piece of the reply.
func (p *partialReply) Write(piece []byte) (int, error) {
	p.b.buf = append(p.b.buf, piece...)
	return len(piece), p.send()
}

// send sends what there is of the reply, if that is allowed and worth a write.
func (p *partialReply) send() error {
	b := p.b
	switch {
	case b.ss.Closed:
		return errClientGone
	case !b.sendsEarly || b.out == nil || len(b.buf) < replyFlush:
	case b.ss.ReplyMode != muteNone:
		b.buf = b.buf[:p.start-b.sent+1] // the first byte tells whether it was an error
	default:
		if !p.holding {
			p.holding = true
			b.out.HoldPushes()
		}
		b.sendNow()
	}
	return nil
}

// end completes the reply.
func (p *partialReply) end() {
	if p.holding {
		p.holding = false
		p.b.sendNow()
		p.b.out.ReleasePushes()
	}
}

// withdraw takes the reply back, so that an error can be answered in its place. If a part is sent
// already, it closes the connection: the client would take whatever comes next for the rest.
func (p *partialReply) withdraw(why error) {
	b := p.b
	if p.start >= b.sent {
		b.buf = b.buf[:p.start-b.sent]
		return
	}
	if !b.ss.Closed {
		b.s.Log.Warn("a large reply failed after a part of it was sent: its connection is closed", "id", b.ss.ID, "addr", b.ss.Addr, "err", why)
	}
	b.ss.Closed = true
	b.ss.client.Kill()
}

// chunked appends a chunked reply, and closes it.
func (b *batch) chunked(r command.Chunked) {
	defer r.Close()
	p := b.beginPartial()
	if _, err := r.WriteTo(&p); err != nil {
		p.withdraw(err)
		b.fail(err)
	}
	p.end()
}

// resume runs a call if it was deferred. All calls before it must be answered.
func (b *batch) resume(c *command.Call) {
	for c.Err == coordinator.ErrDeferred {
		if b.ss.Closed {
			c.Err = errClientGone
			return
		}
		b.work.Resume(b.Context)
	}
}
