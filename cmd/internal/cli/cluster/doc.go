// Package cluster is `dynaring cluster`, the operator's tool: it founds a cluster, changes its
// members, and prints the findings of package report with tables and an exit code.
//
// It is a Redis client like any other, and must never import a node's internals.
package cluster
