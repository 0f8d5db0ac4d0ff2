// Package slottable derives the Redis Cluster slot table (CLUSTER SLOTS, SHARDS, NODES and MOVED)
// from the ring and the health of its members, so that cluster-aware clients talk to a slot's
// leader directly.
//
// A table must cover every slot, whichever nodes are down.
package slottable
