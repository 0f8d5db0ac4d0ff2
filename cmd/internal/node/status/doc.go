// Package status reports the state of a node and of its cluster: the node's own status record,
// which members request from each other, and the replies of DCLUSTER STATUS, RING, SETTLED and
// HISTORY.
//
// It must never change anything, and a member that does not answer must never make a report fail.
package status
