// Package budget estimates the memory that one command or transaction takes, so that a node can refuse
// what it has no room for (--request-memory). The costs are measured peaks. They leave out garbage, which
// a node collects before its heap outgrows its memory.
//
// The limit applies only to a client's request, and only before its commit. It must never refuse
// replication or recovery.
package budget
