// Package probe is `dynaring probe`: the health check of a container that has no shell and no curl.
// It asks /health or /ready of a node's HTTP port, and turns the answer into an exit code.
//
// It must never change anything, need a password or wait long.
package probe
