// Package topology describes the cluster as Redis clients see it. A listener shows one of two
// views: the plain view, in which the node looks like a single Redis server, or the cluster view,
// in which it looks like a member of a Redis Cluster. A [SlotTable] is what the cluster view
// reports: a master for every hash slot, and its replicas.
//
// Client libraries rely on Redis's rules: an address is in one shard, and all slots of a shard have the
// same replicas. Some also keep the role in which they have first seen an address. So a node has
// separate ports for the two roles, and no port ever changes its role.
//
// The package only describes. It never decides where a key is stored or which node runs a command.
package topology
