// Package leadership decides which node leads a slot, and fences a leader that was replaced. Its promise is mutual
// exclusion beside one failing node or link: of two acknowledged read-modify-writes of a key, one has seen the other. Package commitpoint
// builds on its epochs and failovers, and decides which of a replaced leader's writes count.
//
// [Machine.Step] takes an [Event] and returns [Action]s. It has no lock, clock or goroutine, so the transcripts in
// testdata and the model run the very code that a node runs. Package driver carries the actions out.
//
//	claim.go       a node requests slots from its contenders
//	grant.go       a contender grants them
//	contenders.go  who the contenders are
//	prober.go      what a node does about a peer that does not answer
//	epochs.go      epochs, and their revocation
//	failover.go    what comes before a node leads in another's place
//	confirm.go     what becomes of a read-modify-write that was stored before its epoch was found revoked
//	lease.go       how a leader does without the quorum read
//	round.go       one message to several nodes, which all of the above use
//
// Each slot is stored on N owners, and any two quorums of them overlap. A fallback is another member, which stores a copy in
// place of an owner. A transaction's coordinator locks its slots at their leaders, and commits by storing a commit record,
// which has all of its writes, on a quorum of any members.
//
// # While all nodes answer
//
// Each node routes a slot's commands by its own view, and views can differ. So a node first requests the slot from its
// contenders, the other nodes that may lead it. A contender grants the slot once its own read-modify-writes are over, and the older of two
// claims wins (Ricart and Agrawala, 1981). The node then leads without further messages, until a contender requests the slot.
// Each read-modify-write reads a quorum of the slot's owners, and is acknowledged once a quorum stores its copies.
//
// # When a node does not answer
//
// A node does all its work in an epoch, which is a number that belongs to the node and not to a slot.
//
//  1. A node that cannot reach a peer asks some other members, the probers. If one of them reaches the peer, only a link has
//     failed, and that prober relays the node's messages. If at least one answers, and none reaches the peer, the peer is
//     absent, and the node skips it. A peer that has resigned is absent without a prober.
//  2. In the quorums of a read-modify-write, a fallback counts only if every owner that has not answered is absent, or has refused.
//  3. Work belongs to the epoch in which it began. A node ends its epoch, and so gives up its slots, when it hears that the
//     epoch is revoked.
//  4. Before a node leads in place of an absent contender, it runs a failover: all other members revoke the contender's epochs,
//     store its admitted copies at a quorum, finish their commits, and recover their commit records.
//  5. A write counts only if a member has admitted its copy before revoking its epoch (package commitpoint). The reads of a
//     read-modify-write and the answers to reads and copies carry revocations, so a replaced leader soon learns of its own. A read-modify-write that
//     another node's commit has stored first succeeds if a quorum has stored it before the revocation, or if all
//     contenders say that they have begun no read-modify-write of its slot since. Otherwise that read-modify-write is uncertain.
//  6. A member refuses a commit record of a revoked epoch, and a coordinator is never the first to store its own record. A
//     transaction whose record all have refused runs again. A commit without a record follows rule 5.
//  7. A coordinator commits only if it has revoked none of the epochs in which the leaders have granted its locks.
//  8. A leader that ends a lock without knowing the transaction's outcome ends its epoch, and a failover comes before
//     anybody leads its slots again. The same holds for a leader that drops a write.
//  9. A failover also follows a restart, which loses all locks.
//
// # Leases
//
// A leader reads a quorum because some writes go around it: a DPUT, and a SET at W = 1. A lease saves that read.
//
//  10. A slot's first owner has a lease once the other owners have made their promises, and it has then found all their
//     cells in its own replica. The lease ends when it gives up one of those slots, or is asked whether it has updated one.
//  11. A node that has promised acknowledges no write to the holder's slots before it has released the holder. If the holder
//     is absent, all other members revoke its epoch instead, and the node's writes then count as read-modify-writes for rule 5.
//  12. What rests on a lease counts only once another member has not known of a revocation, after the request has begun.
//
// Package quorum applies rules 2, 5 and 10 to 12 to each read-modify-write, and package txn rules 6 and 7. They ask [Epochs].
//
// # Why a woken leader cannot give out a job
//
// A pops a job, and is paused before it has sent the copies. B misses A, and so does its prober C. In B's failover, both
// revoke A's epoch. Only then does B read the queue, and give the job out.
//
// A wakes, and needs another member to admit its copy. B and C both refuse it, so A drops the pop, which is on no disk. The pop
// runs again, and finds the job gone. Had the copy arrived before the revocation, its member would have stored it at a quorum
// during the failover. A's client would get the job, and B's quorum read would see that it is gone.
//
// Timeouts only decide when a node turns to the probers. Suspecting one node wrongly costs time, and no safety.
//
// # What stays possible
//
// Two connected nodes suffice to declare all others absent, so both sides of a partition lead. Nothing here is stored on
// disk. A member that restarts forgets what it has revoked and which slots it has updated, so a restart beside a fault is a
// second fault. A node that reaches no member at all runs read-modify-writes without an epoch, which only W = 1 acknowledges.
//
// The package must never do I/O, block, or read a clock.
package leadership
