// Package budget estimates the memory that one command or transaction takes, so that a node can refuse
// what it has no room for (--request-memory). The costs are measured peaks. They leave out garbage, which
// a node collects before its heap outgrows its memory. Deltas count by their bytes, which is too little for tiny
// elements and keys. But a higher cost would refuse requests that an earlier release has run.
//
// The limit applies only to a client's request, and only before its commit. It must never refuse
// replication or recovery.
package budget
