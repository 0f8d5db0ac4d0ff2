// Package replica is this node's replica: it mints dots for the writes that the node coordinates,
// merges replicated cells, keeps hints for other nodes, and serves reads. It knows nothing of quorums
// or of the ring: those belong to the coordinator.
//
// # Writes
//
// All writes go through lanes. A lane is the single writer of every n-th slot, where n is the number
// of lanes. It takes batches off a bounded queue, runs their operations in order, each seeing the
// ones before, and commits them all as one storage batch: a group. That gives per-key order, atomic
// read-modify-write and group commit at once. Readers see all of a batch's writes to a slot, or none.
//
//	Update, Apply ─ prefetch ─▶ queue ─▶ lane ─▶ store
//	                                      │ cache, Applied
//	                                      └▶ syncer ─ fsync ─▶ Durable
//
// A leader's batch with a [Hold] runs in a group of its own, which stays in memory while its copies travel. The lane stores
// that group once the caller says that it is admitted, and otherwise drops it (package commitpoint). Further updates of its
// rows, and transactions on its slots, wait in order. All other work goes on.
//
// Only bulk ingestion and the drop of whole slots bypass the lanes, and pause them meanwhile. A cluster-wide
// snapshot pauses them too ([Replica.PauseLanes]).
//
// Reads need no lane: [Reader.Get] answers from a cache of immutable cells, or else from the store.
//
// # Parts
//
// A [Replica] itself takes the writes. Its other parts have doors of their own: the embedded [Reader],
// [merkle.Tree] and [scan.Scanner], and [Replica.CommitRecords], [Replica.HintAccounts],
// [Replica.Damage], [Replica.BigKeys] and [Replica.Expiring].
//
// # Files
//
// From the bottom up:
//
//	replica.go, batch.go  the state that all parts share, and the batches that callers submit
//	read*.go              the [Reader]: reads through the cache and the Bloom filters
//	group*.go             the write set of one storage batch: its rows, operations, merges, votes and commit
//	highwater.go          keeps dots unique across deletes and restarts
//	leaf_*.go             confirm a peer's read, and apply its write, by a Merkle leaf instead of the store
//	lane*.go              the single writers, each with a queue of work, a loop and a syncer; lane_hold.go has their held groups
//	full_disk.go          measures writes for package fulldisk, and enforces its verdicts
//	hooks.go              tells blocked clients and the change feed of stored writes
//	submit.go             turns batches into work; staging.go writes huge collections off the lane
//	txn*.go               the participant's side of two-phase commit: lock, prepare, record, commit
//	workspace.go          runs a script's commands over this replica; minter.go gives them the leader's dots
//	ingest.go, pull*.go   receive a range of slots, and one large collection
//	tombstone.go          collects tombstones, and drops delivered hints and strays
//	drop_slots.go         drops whole slots that have moved away
//	repair.go             scrubs slots and repairs damaged rows
//	spill.go, legacy.go   tidy up after missed writes, and after older releases
//	peer.go               connects package serve to the lanes and the cache
//	run.go                options, wiring, statistics
//
// # Packages below
//
//	serve, wire                peers' requests: handlers and encoding
//	collection                 large collections
//	scan                       range reads and key counts
//	merkle                     the Merkle tree for anti-entropy, and the key counts
//	cache                      the cell cache
//	vote                       whether a write of a strict key gets this owner's vote
//	hint, recent, changefeed   accounts of hints, the log of recent deltas, the change feed
//	pin                        the keys whose tombstones must stay, as an old copy may exist
//	escape                     the keys of which other nodes than their owners may have copies
//	damage, disktime, panics   corrupt rows, disk latency, containment of panics
//	knobs                      the thresholds and fast paths that the simulation varies
//	budget                     the memory that one request may take; group_cost.go counts it
//
// The folder index has data that are derived from the cells:
//
//	bloom       the Bloom filters
//	tombstones  the cells that are dead, or die next
//	fieldttl    the hashes whose fields expire
//	keyage      for how long each key has been unchanged
//	bigkeys     the largest keys
//	siblings    the keys with many siblings
//
// # Hints
//
// A hint is a cell that is kept for hinted handoff, in a row that names its owner. It is merged,
// cached and synced like the replica's own cells, but it is not in the Merkle tree, raises no floor,
// and Get never returns it. [Reader.GetWithHints] and peers' reads return the own cell merged with its
// hints.
//
// # Deleting cells
//
// [Replica.Drop] deletes a cell that its owners have acknowledged, but only if it has not changed
// since. [Replica.Collect] deletes a tombstone or expired cell of which all owners hold the same
// copy, after [Replica.Inspect] has confirmed that twice. Both raise the slot's floor in the same
// batch (invariant: unique dots).
//
// Only a message that was sent earlier can bring a collected cell back. So the replica refuses cells
// that were sent longer than [wire.MaxMessageAge] ago, and Inspect reports keys whose other copies have
// moved too recently for a safe answer (invariant: no resurrection).
//
// # What must never happen
//
// The replica must never mint a dot twice (invariant: unique dots), or apply an operation twice. It
// must never store or show a held write before it is admitted. It must never acknowledge a write
// that the store has refused or, where the durability mode requires a sync, that is not synced yet
// (invariant: no lost writes). It must never treat a damaged row as an absent one while another owner
// holds its cell, or let an older cell replace a newer one in the cache.
package replica
