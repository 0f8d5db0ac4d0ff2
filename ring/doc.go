// Package ring is consistent hashing: it turns a cluster's membership history into its slot
// table, which names each slot's owners, pending owners and fallbacks.
//
// Membership is a grow-only set of events ([History]), a CRDT: merging two histories is set
// union, so membership needs no leader and has no conflicts. Sorted by (time, id), the events
// are replayed through a pure function ([Replay]) to a [Ring], which maps each slot to its
// preference list. The same history gives the same ring on every node (invariant: deterministic
// ring). A snapshot replaces old events (history_compaction.go), and nodes exchange only what differs ([Summary]).
//
// replay.go applies the events. placement.go chooses the target owners of each ring partition.
// arc.go tracks the handover, the joint quorum that leads from the current owners to the target
// owners. docs/design/ring.md has the reasons.
//
// A cluster with several sites has one history, and a ring for each site (site*.go). A node's ring
// is that of its own site, so its quorums, leaders and locks are local. Package sites links them.
//
// The packages below this one are how the members talk and agree:
//
//	peer         the transport of requests between nodes
//	gossip       spreads the history, and detects failed members (SWIM)
//	mesh         the other members: who is up, and requests to all of them
//	outlier      ejects a member that fails in part
//	preauth      bounds the connections that have not authenticated yet
//	fencing      keeps two processes from using one identity
//	clustertime  the time that most members agree on; clocksync samples their clocks
//	paxos        single-value consensus; register adds disk and network
//	upgrade      the version gate of rolling upgrades
//
// The package is pure: it must never read a clock, a disk or a socket, or start a goroutine. A
// [History] and a [Ring] are immutable. Only a [Replayer] keeps state, as a cache. Liveness
// plays no part here: no slot moves because a node looks dead.
package ring
