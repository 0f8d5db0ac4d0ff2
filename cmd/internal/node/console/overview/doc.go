// Package overview is the console's first page: whether all is well and what to do, the ring as a
// picture, the cluster's rate and latency, and the nodes.
//
// Its findings are those of `dynaring cluster status`, from package report. It must never judge
// the cluster by rules of its own, show a user the findings of another, or ask the cluster more
// often because a user has more consoles open.
package overview
