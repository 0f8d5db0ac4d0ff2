// Package health determines whether a node can serve, and if not, why: its condition for /health
// and /ready, and the failures that other members report before they
// stop.
//
// A health check must never write, and never send a request to another node: it has to answer while
// the disk or the network hangs.
package health
