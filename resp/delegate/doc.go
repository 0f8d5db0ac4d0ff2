// Package delegate hands the scripts and transactions of a node's clients to the leader of one of their slots, in two cases:
//
//   - The node is ejected. It would hold their locks for long, or be cut off with them, while the clients of healthy nodes
//     wait. resp/delegation.go decides what it delegates.
//   - The slot is hot, and the nodes would take turns at its lock. resp/script/delegate.go decides that. Such a request
//     survives its delegate (package receipt).
//
// The package has the messages and the calls. A request that may have arrived must never be sent again, or run here, unless
// all of its holders have fenced it.
package delegate
