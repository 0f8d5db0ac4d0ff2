package resp

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/peer/socket"
)

// conn is a client's connection. It reads a batch of whole commands, carries the batch out, and
// only then reads the next one. It does not use redcon's server, whose reader panics on some
// lengths that a client may send, and grows without bound before AUTH.
//
// Only the connection's goroutine calls the methods, except drain.
type conn struct {
	net.Conn
	s       *Server
	ctx     context.Context // of its commands
	session *connState
	in      *socket.Reader // of Conn; other goroutines close the connection through it
	framer  proto.Framer
	pending *pendingLogin // nil once the client has authenticated: see admission.go

	batch       []proto.Request // the commands to be carried out next
	protocolErr error           // the protocol error that follows these commands; nothing is read after it

	// arrived is when the first batch of the latest read began; zero: none has yet. The later
	// batches of a long pipeline have been waiting since then.
	arrived time.Time

	hasDeadline bool // the next read has a deadline
	replied     bool // the last batch has sent replies
	ended       bool // no further command is carried out

	drainUntil atomic.Int64 // Unix ns until which a stopping server waits for the client; 0: not set
}

// run serves the client until the client or the server ends the connection. A panic ends
// the connection too, without an error reply: the client may have got half of another reply.
func (c *conn) run() {
	c.s.opts.Panics.Catch(func() {
		if secure, ok := c.Conn.(*tlsconn.Conn); ok && !c.acceptTLS(secure) {
			return
		}
		c.serve()
	})
	if w := c.session.blocked; w != nil {
		c.s.opts.Panics.Catch(func() { c.abandonWait(w) })
	}
	if c.protocolErr == proto.ErrTLS && !c.session.TLS {
		c.s.tlsFailures.ReportTLSOnPlainPort(c.Conn)
	}
	c.Close()
}

// acceptTLS runs the handshake, and reports whether the client is to be served.
func (c *conn) acceptTLS(secure *tlsconn.Conn) bool {
	ticket := c.s.admission.handshakes.Admit(c.pending.socket)
	err := secure.Handshake() // the limiter or the drain interrupts it
	if !ticket.Release() || err != nil {
		c.s.Log.Debug("a client's TLS handshake failed", "addr", c.session.Addr, "err", err)
		return false
	}
	if c.s.refuseClient(c.Conn) {
		return false
	}
	c.logInByCertificate(secure.CommonName())
	if c.session.Authenticated && !c.finishLogin() {
		writeRefusal(c.Conn, errMaxClients)
		return false
	}
	return true
}

// logInByCertificate logs the client in as the user that its verified certificate names, if
// tls-auth-clients-user says so. Without such a user it stays what any new client is.
func (c *conn) logInByCertificate(name string) {
	if name == "" || !c.s.Settings().CertificateUser {
		return
	}
	if l, ok := c.s.Logins.ByCertificate(name, c.session.Addr); ok {
		c.session.LogIn(l)
	}
}

// serve reads and carries out commands until the connection ends. If a command blocks, the
// commands behind it wait too.
func (c *conn) serve() {
	for !c.ended {
		if w := c.session.blocked; w != nil {
			c.ended = !c.awaitUnblock(w) || !c.runBatch()
		} else if c.runBuffered() {
			if err := c.readCommands(); err != nil && !c.outlasts(err) {
				return
			}
		}
	}
}

// readCommands reads and carries out commands, until one blocks or ends the connection. A client
// that has not authenticated gets a single read, outside of Stream, so that a limiter which evicts
// it frees its file descriptor at once.
func (c *conn) readCommands() error {
	if c.pending == nil {
		return c.in.Stream(c.framer.Space, c.handleInput)
	}
	n, err := c.in.Read(c.framer.Space())
	if n == 0 {
		return err
	}
	c.handleInput(n)
	return nil
}

// handleInput carries out the commands that a read of n bytes has completed.
func (c *conn) handleInput(n int) socket.Next {
	c.framer.Wrote(n)
	c.s.Counters.BytesIn.Add(int64(n))
	c.s.Counters.Reads.Add(1)
	c.replied, c.arrived = false, time.Time{}
	switch {
	case !c.runBuffered():
		return socket.Stop
	case c.replied && c.session.Out.AllSent(): // the write would have failed after a reset
		return socket.AwaitInput
	}
	return socket.ReadAgain
}

// newCommandSpool returns the place where a long command waits for its end.
func (s *Server) newCommandSpool() proto.Spool {
	return output.NewSpool(output.SpoolOptions{TempFile: s.TempFile, Log: s.Log}, false, proto.RESP2)
}

// outlasts reports whether the connection stays open after a read has failed.
func (c *conn) outlasts(err error) bool {
	if _, draining := c.draining(); draining {
		return output.HasInput(c.Conn)
	}
	return errors.Is(err, os.ErrDeadlineExceeded) && c.session.Out.ReadWithin(c.s.Settings().IdleTimeout)
}

// runBuffered carries out the whole commands that have been read, and prepares the next read. It
// returns false if the client blocks, or the connection ends.
func (c *conn) runBuffered() bool {
	for c.takeBatch() {
		if c.ended = !c.runBatch(); c.ended || c.session.blocked != nil {
			return false
		}
	}
	c.session.SetInput(c.framer.Buffered(), c.framer.Free())
	c.setIdleDeadline()
	return true
}

// takeBatch takes the next batch from the framer, and reports whether there is one. While a client
// has not authenticated, a batch is one command: if that is AUTH, the next has higher limits.
func (c *conn) takeBatch() bool {
	limit := maxBatch
	if !c.session.Authenticated {
		limit = 1
	}
	if c.pending != nil {
		c.limitPending()
	}
	c.framer.MaxCommand = c.s.Settings().MaxCommand
	c.batch, c.protocolErr = c.framer.Next(limit, !c.session.Authenticated)
	return len(c.batch) > 0 || c.protocolErr != nil
}

// runBatch carries out the batch up to the first command that blocks, and reports whether the
// connection stays open.
func (c *conn) runBatch() bool {
	c.session.Epoch.Add(1)
	defer c.session.Epoch.Add(1)
	b := c.s.getBatch(c.ctx, c.session)
	c.session.LastActive.Store(b.Now)
	b.out = c.session.Out
	if c.arrived.IsZero() || c.session.blocked != nil { // the time blocked is no latency
		c.arrived = b.lapStart
	}
	if w := c.session.blocked; w != nil {
		b.endWait(w)
	}
	ran := b.run(c.batch)
	if c.pending != nil {
		c.pending.replied += b.sent + len(b.buf)
		if c.session.Authenticated && !c.finishLogin() {
			b.buf, c.session.Closed = proto.AppendError(b.buf[:0], string(errMaxClients)), true
		}
	}
	waits := c.session.blocked != nil
	if c.protocolErr != nil && !c.session.Closed && !waits {
		b.buf, c.session.Closed = proto.AppendError(b.buf, c.protocolErr.Error()), true
	}
	c.s.Counters.AddBatch(b.Now, int64(ran), b.failed, b.Keys.Found, b.Keys.Missed)
	c.s.Traffic.AddBatch(&b.answered, b.failed, b.lapStart.Sub(c.arrived))
	last := !waits && c.endsAfter(c.batch[:ran])
	if last {
		output.Cork(c.Conn)
	}
	if cache := c.session.Cache; cache.EverTracked() {
		c.s.Tracker.FinishBatch(cache, b.failed > 0, func() {
			if !c.session.Closed {
				b.buf = b.out.AppendHeld(b.buf)
			}
			b.writeReplies()
		})
	} else {
		b.sendReplies()
	}
	c.batch, c.replied = c.batch[ran:], b.sent > 0
	c.s.putBatch(b)
	return !c.session.Closed && !last
}

// setIdleDeadline sets the deadline of the next read from the idle timeout (CONFIG SET
// timeout).
func (c *conn) setIdleDeadline() {
	defer c.applyDrainDeadline()
	idle := c.s.Settings().IdleTimeout
	if c.session.Subscribed || c.session.Monitor { // it only listens, and need not send anything
		idle = 0
	}
	if idle == 0 && !c.hasDeadline {
		return
	}
	var until time.Time
	if c.hasDeadline = idle > 0; c.hasDeadline {
		until = time.Now().Add(idle)
	}
	c.SetReadDeadline(until)
}

// Close writes what is still queued, closes the connection, and removes it from the
// server's lists of clients, monitors and subscribers.
func (c *conn) Close() error {
	c.framer.Close()
	o := c.session.Out
	c.s.stopPushes(c.session.Client)
	o.Drain()
	var err error
	if c.session.holdSocket {
		c.s.held.add(c.Conn)
	} else {
		c.linger()
		err = c.Conn.Close()
	}
	o.Wait()
	c.s.Clients.Remove(c.session.Client)
	return err
}
