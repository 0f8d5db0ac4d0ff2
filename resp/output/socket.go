package output

import (
	"net"
	"time"

	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/peer/socket"
)

// HasInput reports whether a connection has received bytes that were not read yet.
func HasInput(c net.Conn) bool {
	if secure, ok := c.(*tlsconn.Conn); ok {
		return secure.HasInput()
	}
	hasInput, _ := socket.Peek(c)
	return hasInput
}

// HungUp reports whether the other end has closed a connection, as far as is known.
func HungUp(c net.Conn) bool {
	if secure, ok := c.(*tlsconn.Conn); ok {
		return secure.HungUp()
	}
	_, hungUp := socket.Peek(c)
	return hungUp
}

// maxAckWait bounds the wait in IsRejected, and ackPoll is how often it looks.
const (
	maxAckWait = time.Second
	ackPoll    = time.Millisecond
)

// IsRejected waits until the client's host has acknowledged all that was sent, and reports whether it has reset the
// connection instead, as it does for a socket that is closed.
func (o *Outbox) IsRejected() bool {
	for began := time.Now(); time.Since(began) < maxAckWait; time.Sleep(ackPoll) {
		wasReset := socket.WasReset(tlsconn.Socket(o.socket)) // first: a client may read its reply, and then reset
		if o.AllSent() && unacknowledged(o.socket) == 0 {
			break
		}
		if wasReset {
			return true
		}
	}
	return false
}

// Cork is [socket.Cork], with or without TLS.
func Cork(c net.Conn) { socket.Cork(tlsconn.Socket(c)) }

func unacknowledged(c net.Conn) int { return socket.Unacknowledged(tlsconn.Socket(c)) }
