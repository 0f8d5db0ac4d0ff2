// Package txn is the transaction engine. MULTI, multi-key commands, blocking pops, scripts and MIGRATE
// all enter it through [Run]. A pipeline's MSETs and DELs of one slot enter together, through [CommitBatches],
// and reads that need locks through [ReadUnderLocks].
// docs/design/transactions.md describes the protocols, and each failure; docs/design/leadership.md says who
// leads a slot. The files in coordinator/testdata/traces show the messages, one by one.
//
// A transaction commits when W nodes have its commit record or, if it needs no record first, when another member has admitted
// its copies (package commitpoint).
//
// Begin with attempt, in engine.go: it locks, runs, prepares and commits. Each file below calls only into later ones,
// except where the engine enters itself: a merged commit is a [Run], a leader runs shipped scripts within a prepare, and a node
// serves its own messages.
//
// A transaction ([Txn]) runs at the coordinator, which is the node that the client is connected to:
//
//	atomic_batch.go  MSET and DEL of one slot
//	locked_read.go   the locks that a node's readers of several slots share
//	engine.go        Run: attempts and retries
//	implicit.go      transactions that no client has asked for
//	txn.go           what a transaction's body may do; WATCH
//	merge.go         group commit: one two-phase commit for the transactions that wait at this node
//	delegation.go    the scripts of a hot slot: its leader runs and commits them
//	ship.go          a script whose slot is not here: its leader runs it
//	unvalidated.go   reads of the clock and of the keyspace, which need the locks first
//	workspace.go     any other script: its calls run here, and the leaders validate them
//	protocol.go      the choice of a protocol
//	bulkcopy.go      RENAME and COPY of very large collections
//	onephase.go      one-phase commit: one slot, no lock
//	time.go          the one time of a transaction
//	state.go         what an attempt has done so far
//
// One attempt at two-phase commit ([TwoPhase]):
//
//	commit.go       second phase: commit record, commit at the leaders, replication
//	admission.go    the second phase without a record first, whose commit point is that of package commitpoint
//	fence.go        no commit on locks that are lost
//	full_disk.go    which transactions a full disk admits
//	twophase.go     first phase: the leaders prepare the commands
//	second_site.go  the keys that another site has to confirm
//	acquire.go      takes the slot locks, in lock order; ttl.go renews their TTLs
//	reroute.go      chooses another owner when a leader cannot prepare
//
// A participant is a node that leads one of the slots, or holds the commit record ([Participant]):
//
//	serve.go          serves the messages, and grants slot locks
//	expire.go         ends the locks of coordinators that have failed
//	prepared_reads.go has reads wait for the commits of their keys
//	leadership.go     its part in package leadership: barriers (pending.go), and the epochs of locks and records
//	receipts.go       says what has become of a delegated request (packages commitpoint and receipt)
//	recover.go        recovers in-doubt transactions
//	commit_record.go  stores commit records at W nodes
//	prepare.go        prepares, commits and aborts; replies.go bounds the replies
//	retry.go          repeats commands that a leader has refused
//	call.go           sends the messages
//	lock.go           the holders of slot locks (package locktable)
//
// All of them use the definitions in participant.go, message.go, effects.go and options.go.
//
// The engine never makes a write of a two-phase commit visible before the commit point, never waits
// for a lock out of lock order, and never runs a body again after its writes may have taken effect.
package txn
