// Package topology describes the cluster as Redis clients see it. A listener shows one of two
// views: the plain view, in which the node looks like a single Redis server, or the cluster view,
// in which it looks like a member of a Redis Cluster. A [SlotTable] is what the cluster view
// reports: the leader and the owners of every hash slot.
//
// The package only describes. It never decides where a key is stored or which node runs a command.
package topology
