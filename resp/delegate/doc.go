// Package delegate hands the scripts and transactions of an ejected node's clients to a healthy node. The ejected node
// would hold their locks for long, or be cut off with them, while the clients of healthy nodes wait.
//
// The package has the messages and the call. resp/delegation.go decides what is delegated, and runs it. A request that
// may have arrived must never be sent again, or run here.
package delegate
