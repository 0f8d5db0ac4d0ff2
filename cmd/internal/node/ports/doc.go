// Package ports opens a node's TCP listeners and its Unix socket, and explains a failure in terms
// of the flag to change.
//
// It must never accept a connection: the servers that are given the listeners do that.
package ports
