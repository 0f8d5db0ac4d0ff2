// Package register keeps a few bytes that all members share, and that change in one order, at a
// majority. The pure package ring/paxos decides; this package adds disk, network and time.
//
//	register.go  this node's acceptor, and its rows
//	exchange.go  requests to and from other nodes
//	change.go    the proposer: a client's change, and the rounds that a node runs by itself
//	site.go      what a new node goes by while other sites are away
//
// The proposer pushes a chosen value to all members before it replies. Nodes also compare their
// values when they connect, and periodically.
//
// A vote must never be sent before it is on disk, and a value must never be used before it is
// chosen.
package register
