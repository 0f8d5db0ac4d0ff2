// Package unconfirmed tracks the one-phase commits that a node shows, but that no second node is
// known to hold. Such a transaction has no commit record, and is lost as a whole if the node crashes
// or loses its disk. So no part of it may reach another node by itself (invariant: atomic commit):
//
//   - Whoever sends cells that it has read from the replica, for a peer's read, for repair or for a
//     two-phase commit, first waits at a [Barrier] for the transactions in their slots.
//   - A later write needs no barrier, as it follows the transaction on each connection. If a copy of
//     the transaction fails, that order is broken: the transaction is stalled, and later writes to its
//     slots wait too, while package quorum sends it again.
//
// model_test.go shows that each rule is needed. The package keeps no cells and does no I/O.
package unconfirmed
