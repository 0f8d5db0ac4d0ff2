// Package session is the state of client connections. A [Session] belongs to its connection's
// goroutine. Its [Client] is the part that other goroutines may use, and the [Registry] lists the
// clients of a server. [Pause] is CLIENT PAUSE.
//
// The package never reads from a socket, and never runs a command.
package session
