package resp

import (
	"cmp"
	"errors"
	"os"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/session"
)

// Blocking commands, such as BLPOP. A blocked client costs no more than an idle one: its
// goroutine sleeps in a read of the socket, and so notices when the client leaves. Commands
// that the client sends meanwhile are buffered until it has its reply. The wait queues are in
// coordinator/waitq.

// blockedClient is a client that waits for a key.
type blockedClient struct {
	*coordinator.Waiter
	command   *dispatch.Command
	args      [][]byte
	deadline  time.Time // zero: for ever
	coalesced bool      // with the timeouts of other clients

	reply any  // for the client, once it is known
	done  bool // the reply is known

	popped *command.Reply // of the attempt that has succeeded

	wakeup session.Wakeup
}

// maxPendingInput is how many bytes the server buffers behind a blocked command. Beyond that it
// stops reading and polls, so the client wakes up to pendingInputPoll late.
const (
	maxPendingInput  = 1 << 20
	pendingInputPoll = 10 * time.Millisecond
)

// Timer coalescing. While minCoalescing clients or more are blocked at a node, a timeout of at
// least minCoalesced is rounded up to a multiple of timerSlack, as in Redis, whose timer ticks
// ten times a second. Idle workers then time out and block again together, and share the nodes'
// wake-ups and messages.
const (
	minCoalescing = 16
	minCoalesced  = time.Second
	timerSlack    = 100 * time.Millisecond
)

// setTimeout sets the deadline of the wait. others is how many other clients are blocked at
// this node.
func (w *blockedClient) setTimeout(timeout time.Duration, others int64) {
	if timeout == 0 {
		return
	}
	w.deadline, w.coalesced = time.Now().Add(timeout), timeout >= minCoalesced && others >= minCoalescing
	if past := time.Duration(w.deadline.Nanosecond()) % timerSlack; w.coalesced && past > 0 {
		w.deadline = w.deadline.Add(timerSlack - past)
	}
}

// maxTurnWait is how long after its timeout a client still waits for its turn at a key that has elements.
// Under overload, the pops of earlier clients can take that long.
const maxTurnWait = 4 * time.Second

// until returns when the wait times out; zero: never.
func (w *blockedClient) until() time.Time {
	if w.Held() && !w.deadline.IsZero() {
		return w.deadline.Add(maxTurnWait)
	}
	return w.deadline
}

const errUnblocked = command.Fault("UNBLOCKED client unblocked via CLIENT UNBLOCK")

var errStopping = errors.New("the server stops")

// beginWait carries out a blocking command, and blocks the client if there is nothing for it
// yet.
func (b *batch) beginWait(r *dispatch.Command, args [][]byte) {
	if !b.flushBefore(r, args) {
		return
	}
	w := &blockedClient{command: r, args: args}
	wait, err := b.Keys.Env.ParseBlocking(r.OnKeys, command.Request{DB: b.ss.DB, Args: args})
	if err != nil {
		b.steps = append(b.steps, step{row: r, args: args, db: b.ss.DB, err: err})
		b.flush()
		return
	}
	w.setTimeout(wait.Timeout, b.s.Counters.Waiting.Load())
	w.Waiter = coordinator.NewWaiter(b.s.Backend, r.OnKeys, &wait, func() { w.wakeup.Wake(session.NotUnblocked) })
	w.Idle = w.coalesced && time.Since(b.ss.timedOut) < timerSlack
	if b.runAdmitted(func() { b.tryBlocked(w, false) }); w.done {
		b.endWait(w)
		return
	}
	b.ss.blocked, w.wakeup.Command = w, &wait
	b.ss.Blocked.Store(&w.wakeup)
	b.s.Counters.Waiting.Add(1)
}

// tryBlocked makes one attempt at a blocking command, and sets the reply if it succeeds or
// fails. If the client was woken, and has disconnected or lost its login meanwhile, what the
// attempt has popped is put back.
func (b *batch) tryBlocked(w *blockedClient, woken bool) {
	reply, ok, err := w.Try(b.Context, b.Pipeline())
	switch {
	case err != nil:
		w.reply, w.done = err, true
	case ok && woken && (b.ss.Killed() || output.HungUp(b.ss.Socket) || !b.ss.CatchUp(b.s.Logins)):
		b.giveBack(w, &reply)
	case ok:
		w.reply, w.done, w.popped = b.encoded(w.ClientReply(&reply)), true, &reply
	}
}

// giveBack puts back what was popped for a client that is gone, and ends its session.
func (b *batch) giveBack(w *blockedClient, popped *command.Reply) {
	if err := w.GiveBack(b.Context, b.Pipeline(), popped); err != nil {
		b.s.Log.Error("cannot put back what was popped for a blocked client that has disconnected", "err", err)
	}
	b.ss.Closed = true
}

// missesReply reports whether the client certainly does not get the last reply. A client that has hung up may have
// closed only its sending half, as netcat does, so the reply has to be sent to find out.
func (b *batch) missesReply() bool {
	if b.ss.Closed || b.out == nil || !output.HungUp(b.ss.Socket) {
		return b.ss.Closed
	}
	b.sendReplies()
	return b.ss.Closed || b.out.IsRejected()
}

// retryAfterPause is retryBlocked, once no CLIENT PAUSE holds the command back.
func (b *batch) retryAfterPause(w *blockedClient) {
	defer b.unmarkWriting()
	if !b.passesPause(w.command.Writes) {
		w.Suspend(b.Context)
		if !b.awaitUnpause(w.command.Writes) {
			b.ss.Closed = true
			return
		}
	}
	b.retryBlocked(w)
}

// retryBlocked makes another attempt for a client that was woken, if it may still run its command.
// The attempt counts as a batch, so that CLIENT KILL waits for it.
func (b *batch) retryBlocked(w *blockedClient) {
	b.ss.Epoch.Add(1)
	defer b.ss.Epoch.Add(1)
	defer b.Keys.Share.Release()
	if err := cmp.Or(b.Authorize(w.command, w.args), b.checkWrite(w.command, w.args)); err != nil {
		w.reply, w.done = err, true
	} else if !b.closeIfKilled() {
		b.tryBlocked(w, true)
	}
}

// endWait takes a client out of the wait queues, and answers it if its reply is known.
func (b *batch) endWait(w *blockedClient) {
	b.midWrite = true // what was popped may have to be given back
	defer func() { b.midWrite = false }()
	defer b.Keys.Share.Release()
	w.Leave(b.Context)
	if b.ss.blocked == w {
		b.ss.blocked = nil
		b.ss.Blocked.Store(nil)
		b.s.Counters.Waiting.Add(-1)
	}
	if w.done {
		b.runNow(w.command, w.args, dispatch.Always(w.reply))
	}
	if w.popped != nil && b.missesReply() {
		b.giveBack(w, w.popped)
	}
}

// nonBlocking returns the non-blocking form of a blocking command, for a transaction.
func (b *batch) nonBlocking(c *command.Command, req command.Request) (command.Request, error) {
	wait, err := b.Keys.Env.ParseBlocking(c, req)
	return wait.NonBlocking, err
}

// tryAtOnce carries out a blocking command without blocking, in a transaction, where its keys
// are in several slots.
func (b *batch) tryAtOnce(c *command.Command, args [][]byte) any {
	wait, err := b.Keys.Env.ParseBlocking(c, command.Request{DB: b.ss.DB, Args: args})
	if err != nil {
		return err
	}
	var reply command.Reply
	for i := range wait.Keys() {
		reply, err = b.Pipeline().MultiKey(b.Context, c, wait.Attempt(i, waitq.Turn{}).Request)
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
	return &reply
}

func (b *batch) encoded(r command.Reply) proto.Encoded { return proto.Encoded(r.Append(nil, b.Proto)) }

// abandonWait takes a client whose connection ends out of the wait queues.
func (c *conn) abandonWait(w *blockedClient) {
	b := c.s.getBatch(c.ctx, c.session)
	b.endWait(w)
	c.s.putBatch(b)
}

// awaitUnblock waits until the blocked client has its reply. It returns false if the connection
// ends first.
func (c *conn) awaitUnblock(w *blockedClient) bool {
	for !w.done {
		err := c.sleep(w)
		woken, unblock := w.wakeup.Disarm()
		switch {
		case c.session.Killed(): // an element that has come since belongs to the next client
			return false
		case unblock == session.UnblockError:
			w.reply, w.done = errUnblocked, true
			return true
		case unblock == session.UnblockTimeout:
			w.reply, w.done = proto.NullArray{}, true
			return true
		case woken:
			b := c.s.getBatch(c.ctx, c.session)
			b.retryAfterPause(w)
			c.s.putBatch(b)
			if c.session.Closed {
				return false
			}
		case errors.Is(err, os.ErrDeadlineExceeded) && !w.deadline.IsZero() && !time.Now().Before(w.until()):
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

// sleep returns when the client is woken, disconnects or times out. It buffers what the client
// sends meanwhile.
func (c *conn) sleep(w *blockedClient) error {
	c.hasDeadline = true
	for {
		c.SetReadDeadline(w.until())
		if _, draining := c.draining(); draining {
			return errStopping
		}
		if !w.wakeup.Arm(c.Conn) {
			return nil
		}
		if c.framer.Buffered() >= maxPendingInput {
			time.Sleep(pendingInputPoll)
			return os.ErrDeadlineExceeded
		}
		n, err := c.Conn.Read(c.framer.Space())
		c.framer.Wrote(n)
		c.s.Counters.BytesIn.Add(int64(n))
		if err != nil {
			return err
		}
	}
}
