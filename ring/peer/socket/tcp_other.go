//go:build !linux

package socket

import "net"

// Unacknowledged returns 0: only Linux tells.
func Unacknowledged(net.Conn) int { return 0 }

// Cork does nothing. So a command may be lost that a client sends at the moment in which a
// stopping server ends its connection.
func Cork(net.Conn) {}

// WasReset returns false: it is of no use without Unacknowledged.
func WasReset(net.Conn) bool { return false }
