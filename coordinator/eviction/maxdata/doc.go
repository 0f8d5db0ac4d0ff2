// Package maxdata is the bound on the bytes of live data on each node: its cluster-wide settings,
// every node's usage, and admission control for commands that grow data.
//
//	settings.go    max-data, maxmemory-policy and the other settings, as an immutable value
//	parameters.go  the same as text, for CONFIG
//	monitor.go     the latest settings, and the usage of all nodes
//	admission.go   backpressure while eviction is behind, and refusal if a node is full
//
// Package merkle counts the bytes, package clusterconfig replicates the settings, and package usage
// exchanges the usage.
//
// Admission control applies to clients alone: it must never delay or refuse replication, hinted
// handoff or repair. Without max-data it must cost a command no more than an atomic load.
package maxdata
