// Package coordinator runs commands on keys, on whichever node the client is connected to (Dynamo,
// sections 4.3 to 4.6). Its errors tell "nothing was stored" (NOQUORUM) from "it may have been
// stored" (UNCERTAIN).
//
// # Three paths
//
//   - Single key: [Pipeline.Run]. A command runs here as a quorum read or write, or is forwarded to
//     an owner. The slot's leader orders all commands but DPUT, DGET and DDEL.
//   - Transaction: [Pipeline.Transact], which enters package txn. MULTI, multi-key commands,
//     blocking pops and scripts take this path.
//   - Keyspace: SCAN, DBSIZE and FLUSHDB cover many slots, through package keyspace.
//
// To follow a write such as DPUT, begin in pipeline.go. nodeOf asks [route.Router.Route] for an owner
// of the key. If that is another node, package forward takes the command to its [Runner.Execute]. At the
// owner, setWrite makes the command a [quorum.Write], and package quorum describes the remaining steps.
//
// # Packages
//
// [Coordinator] only wires these. Each may import those below it, and none above.
//
//	plan         which commands of a pipeline run together
//	txn          slot locks, two-phase commit, recovery
//	keyspace     scanning, counting and sweeping all keys; expiry notifications, with activeexpiry
//	dblock       the locks that keep clients out of a database while it is flushed
//	blocking     the wait queues of blocking commands, whose logic is in waitq
//	coalesce     merging the batches of concurrent clients, with batcher
//	forward      running a command on another node
//	quorum       reads at R and writes at W: sloppy quorum, hints, read repair
//	commitpoint  when a leader's write has committed, and what has become of a request without an answer
//	leadership   who leads a slot: probers, epochs and failovers; its driver runs it in a node
//	route        choosing nodes; their health and latency; relays; admission control; errors
//	command      how a command is described and run; the commands themselves are in resp/commands
//	strict       which keys are strict
//
// Two features that work across nodes have their folders here: snapshot, from which resp/backup writes
// its files, and eviction.
//
// # Files
//
//	pipeline.go              one client's batch of commands, run in waves
//	schedule.go              routing them, and asking package plan; full_disk.go plans again after a refusal
//	atomic_batch.go          keeping MSET, DEL and MGET on one slot atomic in such a batch
//	single_slot_snapshot.go  the same for reads such as SINTER
//	cross_slot_snapshot.go   the same for reads across slots
//	read_order.go            keeping the order of reads that run side by side
//	retry.go                 running commands again that were refused before they started
//	strict_txn.go            a transaction with a strict key is strict as a whole
//	second_site.go           pops and scripts that wait for a second site
//	deferral.go              bounding the memory of a batch, also for external.go
//	steps.go                 removing a long range in several writes, and finishing what another node has begun
//	execute.go               running the commands that other nodes forward; receipts.go gives their replies to the copies
//	ask.go                   running commands for other commands
//	transact.go              the way into package txn
//	flush*.go                FLUSHDB and FLUSHALL; share.go has other commands wait for them
//	multikey.go              RENAME, SMOVE and the like, composed of single-key commands
//	pagedcopy.go             RENAME, COPY and MOVE of a key that no request has the memory for; postponed_copy.go has them in a transaction
//	staging.go               RESTORE of such a key
//	waiter.go                a blocked client; wait_turn.go keeps its place in the order, wait_probe.go avoids
//	               work for idle ones
//
// The tests here run whole clusters of coordinators in virtual time (rig_test.go).
//
// The coordinator never mints a dot, changes a cell or decides who owns a slot: the replica and the
// ring do. It runs an operation again only once its first run can never take effect (invariant: exactly once).
package coordinator
