package peer

import (
	"net"
	"runtime"
	"time"
)

// This file is the goroutine that writes a connection's frames.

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

// flush writes what is queued, until the link fails.
func (l *link) flush() {
	var others Yielder
	conn := l.conn
	for range l.wake {
		for {
			others.Yield()
			if secure := l.upgrade.conn.Load(); secure != nil && conn == l.conn {
				if err := l.endPlainOutput(); err != nil {
					l.fail(err)
					return
				}
				conn = secure
			}
			buf, err := l.swapBuffers()
			if err != nil {
				l.fail(err)
				return
			}
			if buf == nil {
				break
			}
			if err := l.write(conn, buf); err != nil {
				l.fail(err)
				return
			}
		}
	}
}

// swapBuffers returns the queued frames, and leaves an empty buffer in their place. If nothing
// is queued it returns nil, and the flusher must be woken again.
func (l *link) swapBuffers() ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.err != nil {
		return nil, l.mu.err
	}
	if len(l.mu.out) == 0 && l.mu.draining && l.mu.serving == 0 && !l.mu.goodbye {
		if !l.accepted {
			return nil, errStopped
		}
		l.mu.goodbye = true
		l.enqueue(frame{typ: frameGoodbye, clock: l.mu.bye})
	}
	if len(l.mu.out) == 0 {
		l.mu.flushing = false
		return nil, nil
	}
	buf := l.mu.out
	l.mu.out, l.mu.spare = l.mu.spare[:0], nil
	l.mu.writing = len(buf)
	l.mu.handed = l.mu.queued
	l.mu.writes++
	return buf, nil
}

// write writes frames. Each chunk has its own deadline: a slow peer may take long over a large
// frame, but one that reads nothing times out.
func (l *link) write(conn net.Conn, buf []byte) error {
	addChecksums(buf)
	for rest := buf; len(rest) > 0; {
		chunk := rest[:min(len(rest), writeChunk)]
		rest = rest[len(chunk):]
		if err := conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		if _, err := conn.Write(chunk); err != nil {
			return err
		}
		l.lastWrote.Store(l.now())
		l.recordWritten(len(chunk), buf, len(rest) == 0)
	}
	return nil
}

// recordWritten accounts for n written bytes of buf. It keeps buf for reuse once all of it is
// written, and resumes a reader that backpressure has paused.
func (l *link) recordWritten(n int, buf []byte, whole bool) {
	l.mu.Lock()
	l.mu.writing -= n
	switch {
	case !whole:
	case cap(buf) > writeChunk:
		(&Page{Bytes: buf}).Recycle()
	case l.mu.err == nil:
		l.mu.spare = buf
	}
	resume := false
	if l.backpressure.Load() && len(l.mu.out)+l.mu.writing <= l.opt.MaxQueued/8 {
		l.backpressure.Store(false)
		resume = l.mu.waiting
	}
	l.mu.Unlock()
	if resume {
		signal(l.resume)
	}
}
