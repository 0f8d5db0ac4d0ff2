package tlsconn

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
)

// writeChunk is how many bytes are encrypted at a time, and so bounds the records that wait for a
// client who does not read.
const writeChunk = 64 << 10

// Conn is a client's connection over TLS. One goroutine reads it, and calls HasInput and HungUp.
// Any goroutine may call the other methods.
type Conn struct {
	net.Conn  // the socket, for addresses and deadlines
	tls       *tls.Conn
	transport transport
	handshake func() error

	peeked  []byte // read by peek, and not yet by Read: at most one byte
	readErr error  // ends the input, after peeked

	out struct {
		sync.Mutex
		unsent *bytes.Buffer // records that the kernel has not taken; nil: none
	}
}

// Server returns the server's end of a connection whose handshake has not begun.
func Server(socket net.Conn, config *tls.Config, failures *FailureLog) *Conn {
	c := &Conn{Conn: socket}
	c.transport.Conn = socket
	if s, ok := socket.(syscall.Conn); ok {
		c.transport.raw, _ = s.SyscallConn()
	}
	c.tls = tls.Server(&c.transport, config)
	c.handshake = sync.OnceValue(func() error {
		defer c.transport.permit.release()
		err := c.tls.Handshake()
		if isPlainText(err) {
			c.transport.tryWrite([]byte(plainTextReply)) // best effort: the log says it too
		}
		failures.reportHandshake(socket, err)
		c.transport.established.Store(err == nil)
		return err
	})
	return c
}

// Handshake runs the handshake, unless it has run, and logs why it fails. Read and Write call it.
// A deadline or Close interrupts it for good.
func (c *Conn) Handshake() error { return c.handshake() }

// CommonName returns the common name of the client's certificate; "" if the client has shown none
// that was verified. Call it after Handshake.
func (c *Conn) CommonName() string {
	if chains := c.tls.ConnectionState().VerifiedChains; len(chains) > 0 {
		return chains[0][0].Subject.CommonName
	}
	return ""
}

// HasCertificate reports whether the client has shown a certificate that was verified. Call it
// after Handshake.
func (c *Conn) HasCertificate() bool { return len(c.tls.ConnectionState().VerifiedChains) > 0 }

// ConnectionState returns the details of the connection. Call it after Handshake.
func (c *Conn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

// NetConn returns the socket.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read waits for one record, and then adds those that have arrived with it.
func (c *Conn) Read(p []byte) (n int, err error) {
	if err := c.Handshake(); err != nil || len(p) == 0 {
		return 0, err
	}
	if n = copy(p, c.peeked); n > 0 {
		c.peeked = nil
	} else if n, err = c.decrypt(p); n == 0 {
		return 0, err
	}
	if !c.transport.gotOneRecord {
		n += c.poll(p[n:])
	}
	return n, nil
}

// decrypt reads from at most one record, and remembers an error that ends the input.
func (c *Conn) decrypt(p []byte) (int, error) {
	if c.readErr != nil {
		return 0, c.readErr
	}
	n, err := c.tls.Read(p)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.readErr = err
	}
	return n, err
}

// poll reads as much as it can without waiting.
func (c *Conn) poll(p []byte) (n int) {
	c.transport.polling = true
	for err := error(nil); n < len(p) && err == nil; {
		var m int
		m, err = c.decrypt(p[n:])
		n += m
	}
	c.transport.polling = false
	return n
}

// peek finds out what comes next, if it has arrived: a byte, or the end of the input.
func (c *Conn) peek() {
	if len(c.peeked) == 0 && c.transport.established.Load() {
		next := make([]byte, 1)
		c.transport.mayHaveMore = true
		c.peeked = next[:c.poll(next)]
	}
}

// HasInput reports whether Read would return bytes without waiting.
func (c *Conn) HasInput() bool {
	c.peek()
	return len(c.peeked) > 0
}

// HungUp reports whether the input has ended: by close_notify, or because the socket was closed.
func (c *Conn) HungUp() bool { return !c.HasInput() && c.readErr != nil }

// Write writes p. After a timeout the stream goes on with p[n:], as on a TCP socket.
func (c *Conn) Write(p []byte) (n int, err error) { return c.write(p, c.Conn.Write) }

// TryWrite writes as much of p as the kernel takes at once. The stream goes on with p[n:].
func (c *Conn) TryWrite(p []byte) (n int, err error) {
	if n, err = c.write(p, c.transport.tryWrite); errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return n, err
}

// write encrypts p chunk by chunk, and sends the records. The last byte of a chunk counts as
// written only when the kernel has all its records. So while records are unsent, the caller has
// that byte left to write, and the call that brings it sends them.
func (c *Conn) write(p []byte, send func([]byte) (int, error)) (n int, err error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	c.out.Lock()
	defer c.out.Unlock()
	for n < len(p) {
		if c.out.unsent == nil {
			chunk := p[n:min(n+writeChunk, len(p))]
			if _, err := c.tls.Write(chunk); err != nil {
				return n, err
			}
			c.out.unsent = c.transport.takeRecords()
			n += len(chunk) - 1
		}
		if err := c.flush(send); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// flush sends the unsent records, and fails unless all are sent. c.out is locked.
func (c *Conn) flush(send func([]byte) (int, error)) error {
	n, err := send(c.out.unsent.Bytes())
	if c.out.unsent.Next(n); c.out.unsent.Len() > 0 {
		return err
	}
	c.out.unsent.Reset()
	recordBuffers.Put(c.out.unsent)
	c.out.unsent = nil
	return nil
}

// notifyClose sends close_notify, if that needs no waiting. Otherwise the client sees a truncated
// stream, which is true: it has not read all that it was sent.
func (c *Conn) notifyClose() {
	if !c.transport.established.Load() || !c.out.TryLock() {
		return
	}
	defer c.out.Unlock()
	if c.out.unsent != nil || c.tls.CloseWrite() != nil {
		return
	}
	if alert := c.transport.takeRecords(); alert != nil { // else it was sent before
		c.transport.tryWrite(alert.Bytes())
	}
}

// CloseWrite ends the output, and leaves the input open.
func (c *Conn) CloseWrite() error {
	socket, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	c.notifyClose()
	return socket.CloseWrite()
}

// Close closes the connection without waiting for the client.
func (c *Conn) Close() error {
	c.notifyClose()
	return c.Conn.Close()
}

// Socket returns the socket below c if that is a [*Conn], else c.
func Socket(c net.Conn) net.Conn {
	if secure, ok := c.(*Conn); ok {
		return secure.Conn
	}
	return c
}
