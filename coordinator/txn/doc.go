// Package txn is the transaction engine. MULTI, multi-key commands, blocking pops, scripts and MIGRATE
// all enter it through [Run]. A pipeline's MSETs and DELs of one slot enter together, through [CommitUnits].
// docs/design/transactions.md describes the protocols, and each failure. The files in
// coordinator/testdata/traces show their messages, one by one.
//
// The coordinator is the node that the client is connected to ([Manager]):
//
//	engine.go      Run: attempts and retries
//	txn.go         what a transaction's body may do; WATCH; effects.go sums its calls up
//	protocol.go    the choice of a protocol
//	onephase.go    one-phase commit: one slot, no lock
//	twophase.go    two-phase commit, first phase: the leaders prepare the commands
//	workspace.go   the first phase of a script: its calls run here, and the leaders validate them
//	ship.go        that of a script whose slot is not here: its leader runs it
//	acquire.go     takes the slot locks, in lock order; lease.go renews their leases
//	reroute.go     chooses another owner when a leader cannot prepare; retry.go, when it cannot run a command
//	commit.go      second phase: commit record, commit at the leaders, replication
//	full_disk.go   which transactions a full disk admits
//	merge.go       group commit: one two-phase commit for the transactions that wait at this node
//	units.go       MSET and DEL of one slot, which survive the death of their leader
//	perslot.go     a one-phase commit for each slot, for what is too large
//	bulkcopy.go    RENAME and COPY of very large collections
//
// A participant is a node that leads one of the slots, or holds the commit record ([Participant]):
//
//	participant.go    serves the messages (message.go), which call.go sends
//	lock.go           grants slot locks (package locktable), and expires their leases
//	prepare.go        prepares, commits and aborts; replies.go bounds the replies
//	leadership.go     slot leadership: one node at a time runs a slot's read-modify-writes
//	order.go          the same for SET and reads, which wait for no failing node
//	takeover.go       failover: what a node waits for before it leads in place of a crashed one
//	commit_record.go  stores commit records at W nodes
//	recover.go        recovers in-doubt transactions
//
// The engine never makes a write of a two-phase commit visible before the commit point, never waits
// for a lock out of lock order, and never runs a body again after its writes may have taken effect.
package txn
