// Package clusterconfig keeps the parameters of CONFIG that have one value for the whole cluster.
//
//	table.go          the parameters, in a replicated register, and how files and flags seed them
//	edits.go          an edit of the file changes the settings for eviction at the next start
//	maxmemory.go      why an upgraded cluster takes no bound from that line alone
//	redis_version.go  the version of Redis that the cluster announces
//	strict.go         strict-prefixes: when the cluster may have them, and when a node has learnt them
//	strict_line.go    how a file or flag seeds and edits them
//	barrier.go        CONFIG SET waits until they hold at all members
//
// The cluster's value of a setting wins over a node's file or flag, unless that was just edited. While there is no max-data,
// the settings for eviction evict nothing, so a node may have values of its own: from its file, or from a
// CONFIG SET that the cluster could not take. It keeps proposing the latter, and its file's
// evict-databases. The change that sets max-data makes that node's values the cluster's.
//
// A node may always have its own notify-keyspace-events, min-replicas-… and limits of encodings in the same way.
// Those of its file stay its own.
//
// Only an operator may make the cluster announce a newer version of Redis than it did before.
// No node may have strict-prefixes of its own.
package clusterconfig
