// Package socket makes the system calls on the sockets of clients and peers that package net does
// not offer: a write that does not wait, a look at the input, one read a request. Everything
// takes any [net.Conn], and says what it does if that has no file descriptor: over TLS, in the
// simulation, and on systems other than Unix.
//
// The package must never buffer bytes, or make a system call that can block.
package socket
