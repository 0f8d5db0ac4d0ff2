// Package eviction keeps a node's data within max-data, by deleting keys in the order of
// maxmemory-policy.
//
// A node that is over the bound chooses victims among its own keys, and sends them in batches to the
// leaders of their slots ([command.Evict]). A leader deletes a key only if it is still exactly as
// the node has seen it. So a key is evicted once, however many owners choose it, and a write that
// the node has not seen survives. The delete is an ordinary tombstone, which anti-entropy spreads.
// A collection's elements would not survive with an unseen PERSIST. So where the expiry decides, a
// collection is first made to expire, and deleted once all members know that.
//
// Victims come from a sweep over the store, like the hand of a CLOCK cache: a key is a victim if its
// heat is below a cutoff, which is a low quantile of the keys that the sweep has seen before. That
// needs no list of keys in memory, and treats all names alike.
//
//	evictor.go  when to evict, how much, and the batches to the leaders
//	stagger.go  which of the owners begins
//	policy.go   which keys may be evicted, and their heat
//	persist.go  the two phases in which a volatile collection is evicted
//	sweep.go    the walk over the store
//	cutoff.go   the quantile
//	stale.go    the probe that tells whether the replica has missed deletes
//	expired.go  the purge of expired values
//
// The other parts of the feature are below this package:
//
//	maxdata  the settings, the usage of all nodes, and admission control for writes
//	usage    measures this node's usage, and polls that of the other members
//	access   when and how often keys are used, for LRU and LFU
//
// Its hooks elsewhere are:
//
//	resp/maxdata.go                  admits, delays or refuses a client's write
//	resp/key_usage.go                records the uses of keys, which resp/dispatch/access.go lists
//	coordinator/command/evict.go     the command by which a slot leader deletes a victim
//	replica/merkle/bytes.go          counts the bytes of live data
//	cmd/internal/node/clusterconfig  replicates the settings
//
// The package must never evict a key without an expiry under a volatile policy, one outside
// evict-databases, or a strict key. It must not evict for bytes that the other owners have already freed.
package eviction
