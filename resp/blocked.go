package resp

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/resp/proto"
)

// This file is clients that wait for a key, as BLPOP has them do. A waiting client takes no more than any idle one: its
// goroutine reads from the connection, and so notices when the client leaves. The commands that the client sends
// meanwhile are kept until it has its reply.

// waiting is a client that waits.
type waiting struct {
	*coordinator.Waiter
	row       *commandSpec
	args      [][]byte
	until     time.Time // zero: for ever
	coalesced bool      // with the timeouts of other clients

	reply any  // for the client, once it is known
	done  bool // it is

	mu struct {
		sync.Mutex
		conn   net.Conn // whose read is to be ended; nil: it does not sleep
		called bool
		reason *fault // of CLIENT UNBLOCK; "" is a timeout
	}
}

// maxBehind is how many bytes a client may send behind the command that it waits for, before the server stops to read
// them. Then the client is woken up to behindPause late.
const (
	maxBehind   = 1 << 20
	behindPause = 10 * time.Millisecond
)

// While minCoalescing clients or more wait at a node, a timeout of at least minCoalesced ends at a multiple of timerSlack:
// up to that much late, as in Redis, whose timer ticks ten times a second. This is timer coalescing. Idle workers time
// out and come again together, and so share the wake-ups of the nodes and the messages between them.
const (
	minCoalescing = 16
	minCoalesced  = time.Second
	timerSlack    = 100 * time.Millisecond
)

// setTimeout sets when the wait ends, at a node where so many others wait.
func (w *waiting) setTimeout(timeout time.Duration, others int64) {
	if timeout == 0 {
		return
	}
	w.until, w.coalesced = time.Now().Add(timeout), timeout >= minCoalesced && others >= minCoalescing
	if past := time.Duration(w.until.Nanosecond()) % timerSlack; w.coalesced && past > 0 {
		w.until = w.until.Add(timerSlack - past)
	}
}

const errUnblocked = fault("UNBLOCKED client unblocked via CLIENT UNBLOCK")

var errStopping = errors.New("the server stops")

// wake ends the client's sleep. Any goroutine may call it.
func (w *waiting) wake(reason *fault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.called = true; reason != nil {
		w.mu.reason = reason
	}
	if w.mu.conn != nil {
		w.mu.conn.SetReadDeadline(time.Unix(1, 0))
	}
}

// fallAsleep lets wake end the next read of c, unless it was called since the last sleep.
func (w *waiting) fallAsleep(c net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.called {
		w.mu.conn = c
	}
	return !w.mu.called
}

// wakeUp ends what fallAsleep has begun. It reports whether the client was called, and the reason of CLIENT UNBLOCK.
func (w *waiting) wakeUp() (called bool, reason *fault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	called, w.mu.called, w.mu.conn = w.mu.called, false, nil
	return called, w.mu.reason
}

// beginWait carries out a command whose client may have to wait.
func (b *batch) beginWait(r *commandSpec, args [][]byte) {
	b.flush()
	w := &waiting{row: r, args: args}
	wait, err := b.work.Env.ParseBlocking(r.OnKeys, command.Request{DB: b.ss.DB, Args: args})
	if err != nil {
		b.steps = append(b.steps, step{row: r, args: args, err: err})
		b.flush()
		return
	}
	w.setTimeout(wait.Timeout, b.s.stats.Waiting.Load())
	w.Waiter = coordinator.NewWaiter(b.s.opts.Backend, r.OnKeys, &wait, func() { w.wake(nil) })
	w.Idle = w.coalesced && time.Since(b.ss.timedOut) < timerSlack
	if b.try(w, false); w.done {
		b.endWait(w)
		return
	}
	b.ss.waiting = w
	b.ss.client.Blocked.Store(w)
	b.s.stats.Waiting.Add(1)
}

// try has a client look for something. If it was woken, a key that has become another one is nothing to it.
func (b *batch) try(w *waiting, woken bool) {
	b.quorums()
	reply, ok, err := w.Try(b.Context, &b.work)
	switch {
	case err != nil:
		w.reply, w.done = err, true
	case ok && woken && hungUp(b.ss.Socket):
		if err := w.GiveBack(b.Context, &b.work, &reply); err != nil {
			b.s.Log.Error("what a client has got that has left meanwhile could not be put back", "err", err)
		}
		b.ss.Closed = true
	case ok:
		w.reply, w.done = b.encoded(w.Told(&reply)), true
	}
}

// endWait answers a client that has waited.
func (b *batch) endWait(w *waiting) {
	w.Leave(b.Context)
	if b.ss.waiting == w {
		b.ss.waiting = nil
		b.ss.client.Blocked.Store(nil)
		b.s.stats.Waiting.Add(-1)
	}
	if w.done {
		b.runNow(w.row, w.args, func(*batch, [][]byte) any { return w.reply })
	}
}

// atOnce returns the words of a command that does not wait, as it is in a transaction.
func (b *batch) atOnce(c *command.Command, words command.Request) (command.Request, error) {
	wait, err := b.work.Env.ParseBlocking(c, words)
	return wait.NonBlocking, err
}

// tryAtOnce carries out such a command in a transaction where its keys are in several slots.
func (b *batch) tryAtOnce(c *command.Command, args [][]byte) any {
	wait, err := b.work.Env.ParseBlocking(c, command.Request{DB: b.ss.DB, Args: args})
	if err != nil {
		return err
	}
	var reply command.Reply
	for i := range wait.Keys() {
		b.quorums()
		reply, err = b.work.Several(b.Context, c, wait.Attempt(i, waitq.Ticket{}).Request)
		if err == nil {
			reply, err = reply.Decoded()
		}
		if err != nil {
			return err
		}
		if !reply.IsNothing() {
			break
		}
	}
	return b.encoded(reply)
}

func (b *batch) encoded(r command.Reply) proto.Encoded { return proto.Encoded(r.Append(nil, b.Proto)) }

// forsake ends the waiting of a client whose connection ends.
func (c *conn) forsake(w *waiting) {
	b := c.s.getBatch(c.ctx, c.session)
	b.endWait(w)
	c.s.putBatch(b)
}

// await waits until the session's waiting client has its reply. It returns false if the connection ends before.
func (c *conn) await(w *waiting) bool {
	for !w.done {
		err := c.sleep(w)
		called, reason := w.wakeUp()
		switch {
		case reason != nil && *reason != "":
			w.reply, w.done = *reason, true
			return true
		case reason != nil:
			w.reply, w.done = proto.NullArray{}, true
			return true
		case called:
			b := c.s.getBatch(c.ctx, c.session)
			if b.hooked {
				b.s.Pause.Wait(b.Context, b.ss.client.Gone, w.row.Writes)
			}
			b.try(w, true)
			c.s.putBatch(b)
			if c.session.Closed {
				return false
			}
		case errors.Is(err, os.ErrDeadlineExceeded) && !w.until.IsZero() && !time.Now().Before(w.until):
			w.reply, w.done = proto.NullArray{}, true
			if w.Idle = w.coalesced; w.Idle {
				c.session.timedOut = time.Now()
			}
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			return false
		}
	}
	return true
}

// sleep returns when the client is called, has left, or has waited long enough. What it sends meanwhile is kept.
func (c *conn) sleep(w *waiting) error {
	c.bounded = true
	for {
		c.SetReadDeadline(w.until)
		if _, draining := c.draining(); draining {
			return errStopping
		}
		if !w.fallAsleep(c.Conn) {
			return nil
		}
		if c.framer.Buffered() >= maxBehind {
			time.Sleep(behindPause)
			return os.ErrDeadlineExceeded
		}
		n, err := c.Conn.Read(c.framer.Space())
		c.framer.Wrote(n)
		c.s.stats.BytesIn.Add(int64(n))
		if err != nil {
			return err
		}
	}
}
