// Package blocking connects the wait queues of blocking commands, such as BLPOP, to a node. Package
// waitq decides which client is woken, and does no I/O. [Queues] sends waitq's messages between the
// nodes, tells it when the local replica has stored a key, and notices lost nodes and new leaders.
//
// The package never pops an element or answers a client: a woken client runs its own command again
// (coordinator.Waiter).
package blocking
