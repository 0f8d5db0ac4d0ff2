// Package paxos is the pure part of a replicated register: a few bytes that all members of a
// cluster share, and that change in one order.
//
// Each version of the register is chosen by one instance of single-decree Paxos. The acceptors
// of an instance are named by the version before it, so a change of membership is a version like
// any other. As in CASPaxos there is no log and no leader: a proposer applies a function to the
// latest value, and a node that is behind skips to the latest value.
//
//	value.go     a version of the register
//	acceptor.go  what a node stores, and how it answers
//	quorum.go    whose answers are enough
//	proposer.go  one change, and its rounds
//	codec.go     messages and stored rows
//
// The package must never read a clock, a disk or a socket. Its caller stores an acceptor before
// it sends the acceptor's reply. docs/design/users.md has the reasons.
package paxos
