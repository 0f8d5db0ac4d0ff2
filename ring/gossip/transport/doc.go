// Package transport stands between memberlist and the network. It bounds what a stranger can make
// memberlist hold, and ends every stream at shutdown.
//
// Memberlist authenticates a message only when all of it has arrived, and without a cluster secret
// not at all. It also allocates for announced lengths, and decompresses what it is sent. So an
// incoming stream counts as not authenticated for its whole life (package preauth), memberlist sees
// its message only when that is complete (stream.go), and messages of a form that no node sends
// are dropped (screen.go).
//
// The package must never change a message, or refuse one that a node of this or the previous
// release sends.
package transport
