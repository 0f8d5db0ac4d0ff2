// Package local is `dynaring local`: it runs a cluster of one or more sites on one machine, one child
// process per node, restarts nodes that crash, and reports their state.
//
// It must never leave a node running after it has ended, and never show a password in a command
// line.
package local
