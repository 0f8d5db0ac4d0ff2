// Package replica is this node's replica: it applies cells, mints dots, keeps the order of
// writes to each key, caches hot cells, and answers its peers.
//
// All writes go through lanes. A lane is one goroutine that owns every n-th slot, where n is
// the number of lanes. It takes whole batches off a bounded queue and carries them out in
// order; each operation sees the pending writes of those before it. Then the lane hands all
// changes to the store as one batch. Nothing else in the process writes cells. So lanes give
// per-key order, atomic read-modify-write and group commit at once. Readers see all that a
// batch writes to a slot, or nothing (together.go).
//
//	Update, Apply ─ warm the cache ─▶ lane queue ─▶ lane ─▶ storage.Apply
//	                                                 │ cache, Applied
//	                                                 └▶ syncer ─ Wait ─▶ Durable
//
// There is one exception: tables of rows that another replica hands over (intake.go) go into
// the store directly, while the lanes of their slots are stopped.
//
// Reading needs no lane: [Replica.Get] answers from a bounded cache of
// immutable cells and falls back to the store.
//
// The fields of a large hash or set have rows of their own (large.go), so that a write costs the same
// whatever its size. Those of a sorted set have others beside them, by which the members are found in the order of
// their scores (order.go, members.go). Replicas that differ in a few writes exchange these (recent.go). Whoever lacks more of
// a very large one takes it in page by page, while it goes on being written (pages.go).
//
// # Where to look
//
//	replica.go       what a replica is made of, and how work reaches its lanes; batch.go is the work
//	                 that others give it
//	lane.go          the life of a group of operations: queue.go, group.go, tx.go, then flight.go, while the
//	                 disk syncs. together.go shows readers a group's writes to a slot as one
//	turn.go          a transaction's turn on some slots, and trial.go its uncommitted state; record.go keeps
//	                 what it has written, in whatever slots, until all owners have their parts
//	minted.go        how far this node's counters have come
//	get.go           reads a cell; held.go with the hints of it, scan.go many, count.go counts keys
//	large.go         collections with a row for each field; large_keep.go writes them, walk.go goes over
//	                 their rows. part.go reads a few of them, look.go those of streams, elements.go and
//	                 find.go those of lists, members.go those of sorted sets, by their order (order.go), in
//	                 memory or in the store (members_find.go)
//	changes.go       what a group has done to the rows of a large collection, so that it reads its own writes;
//	                 ranks.go numbers these rows
//	index.go         finds the pending entries of one consumer; excerpt.go a few bytes of a long string
//	stage.go         writes the rows of a very large collection beside the lanes, before its head
//	recent.go        what replicas that differ in a few writes send each other; pages.go takes in a
//	                 large collection, intake.go whole ranges of rows
//	collect.go       drops cells that others hold, or that are dead everywhere
//	damage.go        which rows are damaged; scrub.go looks for them, mend.go replaces them
//	room.go          what is still taken while the disk is full
//	watch.go         says which slots have changed, for clients that wait; and which keys, for those that cache them
//	serve.go         answers other nodes; serve_bulk.go, pool.go and paced.go do what takes longer
//
// The packages below this one are rooms of their own: cache, filter, follow, hint, overlay, rank, recent, secondary and tree; wire is
// what replicas say to each other, and peer how it travels.
//
// # What is kept for other nodes
//
// A hint is a cell in a row that names the owner it is kept for. It is merged, cached and
// made durable like the replica's own cells, but it is not hashed, raises no floor, and Get
// never returns it. [Replica.Held] returns the replica's own cell merged with all hints of
// it; peers that read get the same. Package hint counts them, by owner and slot, and refuses those
// beyond [Options.HintLimit].
//
// # How far counters have come
//
// Each row records the highest dot that this node has minted for it, and the next dot
// continues from there (minted.go). When a row is deleted, its slot's floor rises to that
// counter, and the counters of a row without a record begin above the floor. So no dot is
// minted twice, and deleted rows leave no gaps in the clocks of the slot's other cells
// (invariant: unique dots).
//
// # What is hashed and counted
//
// Package merkle keeps hashes of the replica's own cells, and numbers of keys, for each slot. They
// always match what the store holds, as each lane adds their changes to its batch. By the hashes
// replicas find out where they differ; [Replica.Scrub] checks, one slot at a time, that they match
// the cells and that the rows can be read. [Replica.Count] uses the numbers, which are those of
// database 0 (count.go).
//
// # Damaged rows
//
// A row is damaged if its checksum does not match its bytes, or if it holds no valid cell.
// Reading or writing it fails. Unless no other owner holds the cell, a write must not treat
// it as absent: it could then mint a dot a second time, or replace versions that it has not
// seen. A damaged row is remembered (damage.go) and stays until [Replica.Repair] replaces it
// with what the other owners hold (mend.go), under the next incarnation. A damaged hint is
// deleted, and its owner is marked for a full compare.
//
// # How cells are deleted
//
// [Replica.Drop] deletes a cell that its owners have acknowledged, but only if it is still
// the cell that they were sent. [Replica.Collect] deletes a dead cell of which all owners
// hold the same copy, after [Replica.Inspect] has confirmed this twice. Both raise the
// slot's floor in the same batch (invariant: unique dots). Before a node drops increments of its own that
// others still hold, it moves on to its next incarnation.
//
// Only a message that was sent before can bring a deleted cell back. So cells that were sent
// longer than [wire.MaxMessageAge] ago, by the clock that the two nodes share, are refused, and
// Inspect reports slots whose hints have changed too recently for a safe answer (invariant: no resurrection).
//
// The replica must never mint one dot twice (invariant: unique dots), or carry out one operation twice. It
// must never acknowledge what the store has refused or, where the durability mode asks for a
// sync, what is not synced yet (invariant: no lost writes). It must never drop a cell that has changed since its
// owners acknowledged it, or let an older cell replace a newer one in the cache. It knows
// nothing of quorums: those belong to the coordinator.
package replica
