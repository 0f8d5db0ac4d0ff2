//go:build !linux

package output

import "net"

// HasInput, HungUp and Cork do nothing on systems other than Linux. There, a command may be
// lost that a client sends at the moment in which a stopping server ends its connection.
func HasInput(net.Conn) bool { return false }

func HungUp(net.Conn) bool { return false }

func Cork(net.Conn) {}

// sender takes nothing, so an outbox writes all replies with a deadline, or in its own goroutine.
type sender struct{}

func newSender(net.Conn) *sender { return nil }

func (*sender) write([]byte) (int, error) { return 0, nil }

func unacknowledged(net.Conn) int { return 0 }
