// Package maxdata connects the bound on a node's data (package bound) to the cluster.
//
//	table.go  the settings, in a replicated register, and how files and flags seed them
//	meter.go  this node's usage, and why it cannot hold the bound
//	usage.go  polls the usage of all members
//
// The cluster's value of a setting wins over a node's file or flag. While there is no max-data,
// the other settings evict nothing, so a node may have values of its own: from its file, or from a
// CONFIG SET that the cluster could not take. It keeps proposing the latter, and its file's
// evict-databases. The change that sets max-data makes that node's values the cluster's.
//
// A node must never evict or refuse writes by a max-data that the cluster has not chosen.
package maxdata
