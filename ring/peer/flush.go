package peer

import (
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/peer/socket"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file writes a connection's frames.

// Yielder improves batching: before a batch starts, it yields the processor to goroutines that
// are about to add to it. So one write carries the frames of all of them, or one commit their
// cells. Where all processors are busy a yield can take half a second, because the scheduler
// prefers nearly all other goroutines. Then the Yielder stops yielding for a while.
type Yielder struct{ after time.Time }

const (
	longYield     = 10 * time.Millisecond // more than the kernel's time slice
	maxYieldPause = 5 * time.Second
)

// Yield lets runnable goroutines run, unless yielding is paused.
func (y *Yielder) Yield() {
	began := time.Now()
	if began.Before(y.after) {
		return
	}
	runtime.Gosched()
	end := time.Now()
	if took := end.Sub(began); took > longYield {
		y.after = end.Add(min(100*took, maxYieldPause))
	}
}

// output is the writing end of a link. Its mutex is held across writes, so only the flusher may
// wait for it.
type output struct {
	sync.Mutex
	conn   net.Conn       // the link's first connection, or the one that it was upgraded to
	socket *socket.Writer // of conn
	buf    []byte         // the frames being written, with checksums; nil: none
	body   []byte         // the shared body that follows buf; nil: none
	sent   int            // how many bytes of buf are written
}

// maxInlineBody is the largest body whose sender may spend the time to write it.
const maxInlineBody = 64 << 10

// startFlush has the queue written, after enqueue has found the flusher asleep. A frame is alone
// if no other request is under way on the link. Then there is nothing to coalesce it with, so its
// sender writes it, and saves the flusher's wake-up.
func (l *link) startFlush(alone bool, body int) {
	if !alone || body > maxInlineBody || !l.flushInline() {
		wakeup.Signal(l.wake)
	}
}

// flushInline writes as much of the queue as the kernel takes at once, and reports whether the
// flusher may sleep on. It leaves errors to the flusher, which meets them again: failing the link
// runs callbacks, and the caller may hold locks.
func (l *link) flushInline() bool {
	o := &l.output
	if !o.TryLock() {
		return false
	}
	defer o.Unlock()
	if !o.socket.Usable() || o.buf != nil || l.takeQueued() != nil {
		return false
	}
	if n, _ := o.socket.TryWrite(o.buf); n > 0 {
		l.recordWritten(n)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.flushing = l.unwritten() > 0 || l.mu.draining
	return !l.mu.flushing
}

// flush writes what is queued, until the link fails.
func (l *link) flush() {
	var others Yielder
	for range l.wake {
		if err := l.flushQueue(&others); err != nil {
			l.fail(err)
			return
		}
	}
}

// flushQueue writes until nothing is queued.
func (l *link) flushQueue(others *Yielder) error {
	o := &l.output
	o.Lock()
	defer o.Unlock()
	for {
		if err := l.writeTaken(); err != nil {
			return err
		}
		others.Yield()
		if secure := l.upgrade.conn.Load(); secure != nil && o.conn == l.conn {
			if err := l.endPlainOutput(); err != nil {
				return err
			}
			o.conn, o.socket = secure, socket.NewWriter(secure)
		}
		if err := l.takeQueued(); err != nil || o.buf == nil {
			return err
		}
	}
}

// takeQueued moves the queued frames, if there are any, to the output, which is locked and empty.
func (l *link) takeQueued() error {
	s, err := l.swapBuffers()
	addChecksums(s.frames, s.sharedBody...)
	l.output.buf, l.output.body = s.frames, s.sharedBody
	return err
}

// swapBuffers returns the first sealed segment, or else all queued frames, and leaves an empty buffer in
// their place. If nothing is queued it returns no frames, and the flusher must be woken again.
func (l *link) swapBuffers() (s segment, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.err != nil {
		return s, l.mu.err
	}
	if l.mu.queued == l.mu.handed && l.mu.draining && l.mu.serving == 0 && !l.mu.goodbye {
		if !l.accepted {
			return s, errStopped
		}
		l.mu.goodbye = true
		l.enqueue(frame{typ: frameGoodbye, clock: l.mu.bye})
	}
	switch {
	case len(l.mu.sealed) > 0:
		s = l.mu.sealed[0]
		l.mu.sealed = slices.Delete(l.mu.sealed, 0, 1)
	case len(l.mu.out) > 0:
		s.frames = l.mu.out
		l.mu.out, l.mu.spare = l.mu.spare[:0], nil
	default:
		l.mu.flushing = false
		return s, nil
	}
	l.mu.writing = s.size()
	l.mu.handed += uint64(s.size())
	l.mu.writes++
	return s, nil
}

// writeTaken writes the rest of the output, which is locked.
func (l *link) writeTaken() error {
	for o := &l.output; o.buf != nil; {
		n, err := o.writeSome()
		if err != nil {
			return err
		}
		l.recordWritten(n)
	}
	return nil
}

// writeSome writes up to one chunk. Each chunk that has to wait gets its own deadline: a slow peer
// may take long over a large frame, but one that reads nothing times out.
func (o *output) writeSome() (int, error) {
	chunk := o.buf[o.sent:min(len(o.buf), o.sent+writeChunk)]
	if n, err := o.socket.TryWrite(chunk); n > 0 || err != nil {
		return n, err
	}
	if err := o.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return o.conn.Write(chunk)
}

// recordWritten accounts for n written bytes of the output, which is locked. It keeps the buffer
// for reuse once all of it is written, and resumes a reader that backpressure has paused.
func (l *link) recordWritten(n int) {
	l.lastWrote.Store(l.now())
	o := &l.output
	buf, whole := o.buf, o.sent+n == len(o.buf)
	if o.sent += n; whole {
		o.buf, o.body, o.sent = o.body, nil, 0
	}
	l.mu.Lock()
	l.mu.writing -= n
	switch {
	case !whole:
	case cap(buf) > writeChunk: // a shared body is larger than a page, and so is not recycled
		(&Page{Bytes: buf}).Recycle()
	case l.mu.err == nil:
		l.mu.spare = buf
	}
	resume := false
	if l.backpressure.Load() && l.unwritten() <= l.opt.MaxQueued/8 {
		l.backpressure.Store(false)
		resume = l.mu.waiting
	}
	l.mu.Unlock()
	if resume {
		wakeup.Signal(l.resume)
	}
}
