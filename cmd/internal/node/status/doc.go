// Package status reports the state of a node and of its cluster: the node's own [Record], which
// members request from each other, and the replies of DCLUSTER STATUS, RING, SETTLED and HISTORY.
// From the members' records, it also decides when a rolling restart may go on (rollout.go).
//
// It must never change anything, or name a key to a user who may not read it, and
// a member that does not answer must never make a report fail.
package status
