// Package coordinator carries out commands on keys. It decides which node runs a command,
// reads from R nodes, writes to all owners and answers once W nodes have stored the write.
// Its errors tell "nothing was stored" from "it may have been stored" (paper, sections 4.3
// to 4.6).
//
// The files, in the order in which a request meets them:
//
//	pipeline.go runs commands together, in waves (waves.go); execute.go does that for
//	            commands that other nodes pass on; faults.go turns errors into replies.
//	            together.go is transactions in one slot, whole.go those over several;
//	            several.go commands on several keys together; old_apart.go what is left of
//	            them where some nodes are of the previous release
//	deferral.go bounds what a batch of reads holds; chunk_server.go and chunk_client.go carry a large
//	            reply from an owner to the forwarding node; external.go reads for SORT and SUNION
//	route.go    chooses the node that runs a command
//	forward.go  passes commands on to that node, whole; reroute.go tries other nodes
//	            where nothing was started, exec.go is the wire format, serve.go runs
//	            what was passed on to this node, refuse.go keeps this node from
//	            answering for slots that it does not own, through.go lets an owner reach
//	            others through the node that has passed a command on to it
//	read.go     the read driver: digests, clocks and merging; poll.go decides who is asked:
//	            pure; ask.go asks them, standin.go says what nodes can answer in
//	            place of owners, repair.go sends stale replicas what they lack
//	write.go    the write driver; check.go reads first where the write needs that,
//	            cover.go decides who keeps the copies: pure; replicate.go sends
//	            them what the local replica has minted, sender.go also waits for
//	            the copy of the owner that passed the write on, and owed.go keeps a
//	            transaction whole that few nodes have got; latest.go gives a SET a later
//	            time where an older one would still be shown
//	transact.go a transaction over several slots, until it is decided; borrow.go asks the
//	            leaders for their turns, and to try its commands; lend.go is their part (package
//	            lend) with try.go, step.go the wire format; speculate.go predicts the replies of a long
//	            transaction, and sends its calls in batches
//	copying.go  RENAME and its like of a very large key, and the writes that wait for it
//	alone.go    lets only one node at a time lead a slot (package leadership), though for a moment after each
//	            change nodes name different ones
//	record.go   keeps what was decided until all owners have it; spread.go brings it to them
//	waiter.go   a client that waits for a key: what it tries, and when; wait.go calls those of
//	            all nodes (package waitq), wait_tell.go is what nodes tell each other of them;
//	            wait_probe.go finds out cheaply that a client has to wait;
//	            pop.go takes elements so that none is lost with its key's leader
//	scan.go     pages of the keyspace from any node; count.go counts its keys, sweep.go
//	            finds every cell that has a live copy
//	ends.go     notices when keys expire, for those who want to be told
//	feed.go     what reads and writes tell the change feed, for clients that cache keys
//	flow.go     how much of this node's work another one may have at a time;
//	            patience.go how long a request may take, and which node is to blame
//	tally.go    the quorum itself: pure; joint.go while a slot changes owners
//	outlast.go  when all writes that began under an older ring are over
//	latency.go  when a peer is late
//	health.go   which peers cannot store
//
// # Busy and broken
//
// A request begins when the nodes that it needs have room for it. Until then its client
// waits, and this node reads nothing more from it. A node that is slow but still gets work
// done is busy, not broken: requests wait for it beyond their time limit, up to
// wire.MaxBusy, and it is never passed over for being late.
//
// # What an owner lacks
//
// Before an owner answers a read, or carries out a write that depends on what is there, it asks others
// whether they have more of the key. Small cells come back whole. Of a large collection it gets the writes
// that it lacks, has the local replica merge them, and then looks again. An owner that was away for long
// may lack more than the others remember. It then passes its commands on to one of them, until the exchange
// has brought everything (package antientropy). After a partition, both sides may lack much: only then do
// nodes compare single fields, those that a command names.
//
// # The sloppy quorum
//
// A request uses the first N healthy nodes of a key's preference list, in place of the
// first N. In a write, each owner's copy is a leg. Where an owner is down when the write
// starts, fails, or is late while the caller waits, the next fallback covers for it: it
// keeps the cells as a hint for that owner. Each node is asked once, so that
// acknowledgements come from distinct nodes, and those of fallbacks count like those of
// owners. A coming node is sent the cells too, but that copy never counts. After W is
// reached the remaining owners may still answer, and fallbacks cover in the background for
// those that do not. No cell is sent once wire.OpLifetime has passed since it was
// written or read here.
//
// An owner that runs a command for another node first tries to reach the other owners through
// that node, and turns to fallbacks only if that fails.
//
// A read asks fallbacks in place of owners that cannot be reached, or that have not
// answered after half of its time. A cell that a fallback keeps is as good as an owner's
// copy, but only an owner can say that there is no cell.
//
// Where no owner can be reached, the first reachable fallback runs the command itself, as a
// stand-in. Its own replica mints the dot, and keeps the result until it is returned to the
// owners (package antientropy). The command changes what the stand-in knows of the key: its
// own hints, and those of the other nodes that it reaches.
//
// Nodes that can be called but cannot store, because their disk is full, fails or hangs,
// are passed over until they answer a probe. They run no commands. They are still sent the
// cells that they own, but a fallback covers for them at once.
//
// Every path takes a batch; one command is a batch of one. A driver is one batch's state,
// taken from a pool that belongs to its Coordinator. Peers may answer after the caller has
// left, so the last one to use a driver returns it to the pool. Peers' answers arrive on
// the goroutines that read the connections, where nothing may block.
//
// The coordinator never mints a dot, changes a cell or decides who owns what: the replica
// and the ring do. An operation is handed to the local replica once. Other replicas are
// sent its result, never the operation, however many attempts that takes. An operation that
// may have been started on another node is never started again.
package coordinator
