// Package quorum reads cells at R and writes them at W: Dynamo's sloppy quorum with hinted handoff
// and read repair (Dynamo, sections 4.5 and 4.6). [Quorums.Read] and [Quorums.Write] take batches;
// one command is a batch of one. [Gather] asks nodes any other question, and counts their answers.
//
// # The put
//
// Begin with put.go, which is the paper's put. A DPUT takes these steps, with N = 3 and W = 2:
//
//  1. lookUpOwners finds the key's owners in its preference list.
//  2. writeLocally has this node's replica run the command, mint the new version's dot, and store it.
//  3. While the local disk syncs, sendToOwners sends the version to the other two owners. Their package
//     replica/serve has it merged and synced, and then acknowledges it.
//  4. The local sync and each acknowledgement are one vote, and awaitQuorums returns at the second. The third
//     copy completes in the background, or becomes a hint.
//
// The other ways to write are made of the same steps:
//
//	leader.go           [Leader.Update]: a Redis write is a put at its slot's leader; a read-modify-write first reads a quorum,
//	                    unless it has a lease
//	leader_onephase.go  [Leader.Commit]: a transaction of one slot
//	leader_prepare.go   [Leader.Prepare]: the first phase of two-phase commit, which replicates nothing
//	leader_twophase.go  [Quorums.Replicate]: its second phase, which is steps 3 and 4; leader_announce.go gives messages a place in it
//
// # The commit point
//
// A leader's write at W ≥ 2 differs in step 2: the replica holds it in memory, and stores it only once another member has
// admitted its copy. Package commitpoint has the rules, and these files drive it:
//
//	hold.go          stamps the copies; hold_pending.go decides the writes as admissions and revocations arrive
//	hold_batch.go    a batch that is held, and its outcomes if it is dropped; hold_commit.go is the same for a two-phase commit
//	admit.go         admits the copies of other leaders; admit_tail.go forgets them, or spreads those of a lost leader
//	settle.go        what has become of a request; settle_names.go names the processes that may admit its copies
//
// # The get
//
// Package get is the paper's get, as a pure state machine, and [Quorums.Read] in get.go drives it. A DGET takes these steps, with R = 2:
//
//  1. admitReads finds the key's owners.
//  2. readLocal reads this node's replica.
//  3. askReplicas sends the cell's digest to the owner that the get chooses. That answers with its own cell only if the two differ.
//  4. mergeAnswers takes the get's reply: the merge of the cells, a redirect, or an error.
//  5. Read repair sends the merge to the owners that lack a part of it, as a rule in the background.
//
// The read before a write takes the same steps (put_read_first.go). So does a Redis read, with some around them:
//
//	leader_read.go           [Leader.Read]: a read whose answer is a state that the slot's leader has had
//	leader_barrier.go        what the leader waits for first; leader_renewal_order.go adds the writes that may renew an expired key
//	leader_snapshot.go       the leader's read of its replica, of several keys at one moment
//	leader_follower.go       the read of another owner, for which the leader has to vouch
//
// # Files
//
// A file's prefix is its subject. The decisions are pure, with golden files in testdata, and drivers do the I/O.
// Package tally counts the votes of every request.
//
//	get_driver.go            groups the keys of a read, and runs a get for each group
//	get_local.go             the local replica's answer; get_ask.go gets those of the other nodes
//	get_reply.go             what becomes of each key of a read
//	get_node.go              reading one node, without a quorum
//	get_large.go             reads of cells that are too large to be sent
//	get_repair.go            read repair; get_monotonic.go completes it for WATCH
//
//	put_admission.go         backpressure from all owners
//	put_read_first.go        the quorum read before a write
//	put_batch.go             the writes of one call; put_deltas.go merges their results, and put_frame.go encodes them
//	put_copies.go            which nodes store a write, with put_group.go; put_replicate.go sends it, and put_await.go waits for W
//	put_origin.go            the wait for the copy of a write's origin
//	put_restamp.go           last-writer-wins despite clock skew
//	put_resend.go            values for the replicas that a renewal has reached first
//
//	leader_lease.go          the lease that mostly saves the read before a write; leader_verify.go makes that safe without a clock
//	leader_fence.go          which quorums the slot's next leader is sure to meet
//	leader_final_expiry.go   whether expired data can go at once
//
//	strict.go                strict keys: a majority of the owners, and their votes
//
//	sites.go                 ships and relays cells
//	sites_second.go          the wait for a second site
//
// # The sloppy quorum
//
// A request uses the first N healthy nodes of a key's preference list, instead of the first N. If an
// owner is silent or cannot store, the next fallback stores the cells as a hint for that owner. Each
// node is asked once, so acknowledgements come from distinct nodes. Those of fallbacks count only beside
// those of all remaining owners: a busy owner is never given up. A pending owner is sent the
// cells too, but has no vote. After W is reached, fallbacks still get hints in the background for
// owners that fail. For a forwarded command, an owner is first tried through the command's origin. For a
// leader's write, a fallback counts only in place of an owner that is absent, or that refuses (leader_fence.go).
//
// A read likewise asks fallbacks only if fewer than R owners are left. A hint is as good as an
// owner's copy, but only an owner can say that there is no cell.
//
// If no owner can be reached, the first reachable fallback runs the command as a fallback coordinator. Its
// own replica mints the dot, and holds the result until it is handed off (package antientropy). Its copy
// counts as a hint does. The command sees that node's hints, and those of the other nodes that it reaches.
//
// # Large collections
//
// A peer that differs sends back a small cell whole. Of a large collection it sends the writes that
// this node lacks, which the local replica merges before it is read again. An owner that was away
// for long may lack more writes than its peers remember, or the whole key. Its commands are then
// forwarded to one of them (route.RedirectError) until anti-entropy has caught up. After a network
// partition both sides may lack many writes: only then do nodes compare single fields, those that a
// command names.
//
// # Rules
//
// The package never stores a held write, or ships it to another site, before it is admitted.
// It never mints a dot or changes a cell: the replica does. An operation is given to the
// local replica once, and other replicas are sent its result, never the operation, however many
// attempts that takes (invariant: single minting). No cell is sent once wire.OpLifetime has passed
// since it was written or read here (invariant: no resurrection), except for a commit's first
// copies, which its commit record protects.
// Answers arrive on the connections' readers, where nothing
// may block.
package quorum
