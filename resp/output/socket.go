package output

import (
	"net"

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

// Cork is [socket.Cork], with or without TLS.
func Cork(c net.Conn) { socket.Cork(tlsconn.Socket(c)) }

func unacknowledged(c net.Conn) int { return socket.Unacknowledged(tlsconn.Socket(c)) }
