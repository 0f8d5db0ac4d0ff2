// Package usage connects the bound on a node's data (package maxdata) to the cluster. Package
// clusterconfig keeps its settings.
//
//	meter.go  this node's usage, and why it cannot hold the bound
//	usage.go  announces it in the health checks, and polls the members when writers need credit
//
// A node must never evict or refuse writes by a max-data that the cluster has not chosen.
package usage
