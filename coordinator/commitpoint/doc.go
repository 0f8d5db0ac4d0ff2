// Package commitpoint decides when a leader's write has committed: once another member has admitted its copy. Its promises
// are that Redis commands are linearizable beside one failing node or link, and that no request runs twice under any faults.
//
// The package has no lock, clock or goroutine, so the transcripts in testdata and the model run the very code that a node
// runs. Package quorum drives it, package replica holds the writes, and package forward names the requests.
//
//	request.go   a request, and the processes that may admit its copies
//	stamp.go     what a copy says besides its cells
//	leader.go    which writes a leader may store, and which it has to drop
//	member.go    which copies a member admits, and how long it keeps them
//	receipts.go  the replies that a member remembers
//	settle.go    what has become of a request that has no answer
//
// # Rules
//
// They apply to each Redis write at W ≥ 2. Epochs, revocations and failovers are those of package leadership.
//
//  1. Hold. A leader runs a write, sends its copies, and holds the result in memory. Further updates of its keys wait.
//  2. Admission. A copy names an epoch. A member refuses it if that is revoked, and otherwise admits it. That is the commit point.
//  3. Store. The leader stores the write once all its copies are admitted. The reply waits for that, and for W disks.
//  4. Drop. If the epoch is revoked first, or no admission comes, the leader drops the write, and revokes its epochs. A failover
//     precedes its next update.
//  5. Order. A copy names the pending copies that it follows in its slots. A member admits it only after those.
//  6. Tail. A member keeps an admitted copy in memory until the leader says that W disks have it. If the epoch is revoked first,
//     the leader is lost, or it has missed its quorum, the member stores the copy at a quorum of owners. No failover passes
//     before that.
//  7. Record. Whoever admits or holds the copy of a transaction with several keys stores a commit record before it, and
//     deletes that with the tail. A restart loses the tail, and repair goes key by key.
//  8. Reads. The leader shows what it has stored. A read that finds more at another owner waits for the slot's held writes.
//  9. Revocation. Only a leader revokes its epoch, or a node whose prober misses it. The leader first lets its pending copies
//     be admitted.
//  10. Requests. A request has an ID, and names the leader's first epoch that its origin has not revoked, and the processes that
//     may admit its copies. The copies carry all of that, and the replies as receipts. Other processes get the cells only after
//     the admission.
//  11. Settling. An origin that has lost its leader, or a leader that has dropped a write, has the named processes revoke the
//     request's epoch, and pass rule 6. A receipt gives its reply. Without one, the request runs again only if every named
//     process has answered, and has forgotten nothing. Any other outcome is uncertain.
//
// # Why a request cannot run twice
//
// Only the named processes admit its copies, and only until they revoke its epoch. Each of them has done so before it says that
// it has no receipt. So no copy is admitted, or ever will be. The leader stores nothing that is not admitted, and so the first
// run is on no disk. A process that has restarted is not the one that was named: it admits nothing, and cannot tell.
//
// The package must never do I/O, block, or read a clock.
package commitpoint
