// Package sites links the sites of a cluster that is active in several data centres. Each site has its
// own ring, and runs every command by itself. This package replicates the results asynchronously, and
// carries out the changes that involve several sites. docs/design/sites.md has the protocols.
//
//	link.go        sends one copy of each write to each other site
//	hints.go       keeps what a site has not acknowledged, and hands it off later
//	relay.go       stores the writes of other sites at this site's W
//	exchange.go    Merkle anti-entropy between sites, which repairs whatever else is lost
//	monitor.go     asks all members for their backlog, and so knows which sites answer
//	gap.go         tells which site lacks writes that are not in flight
//	suspension.go  goes on without a site that is away, so that tombstones can be collected
//	transition.go  loads a new site, moves a home, and drains a site that leaves
//	change.go      checks an operator's changes; status.go reports on all of this
//	strict.go      while there are strict keys, every database needs a home
//
// # What depends on sites
//
// What the history says of sites is in package ring (site*.go). These hooks carry writes and wait for them:
//
//   - coordinator/quorum/sites.go ships and relays cells.
//   - The files second_site.go in coordinator, quorum and txn wait for a second site if a client's
//     route.Quorum asks for one. FLUSHDB then sends old tombstones too (coordinator/keyspace/sweep.go), and
//     a script waits for all of its declared keys (resp/script/run.go).
//   - replica/hint keeps an account of hints for each site, which no read sees.
//   - antientropy/wan.go and rebalance_pull.go fetch large values and whole ranges from another site.
//     restore.go there leaves a restored node's slots to a site that is still active.
//   - resp/pubsub and resp/script/scriptsync pass messages and scripts on.
//
// These change what a command stores or answers:
//
//   - replica/group_operation.go replicates an increment with its whole cell, because it may overtake the SET
//     that it builds on. It also gives clocks room for the owners of every site.
//   - LTRIM never writes the remaining elements anew, and XADD chooses its run differently, where
//     command.Call.HasOtherWriters. Each site has its own sides for entry ids (route.Router.Side).
//   - [ring.Ring.CheckWrite] keeps a database's writes at its home, in quorum and txn. resp/dispatch/sites.go
//     asks early, for a clear reply. In coordinator, blocking, activeexpiry and eviction follow the home too.
//   - [ring.Ring.CheckServes] refuses commands while a site loads.
//   - antientropy/tombstone and coordinator/eviction ask the members of a [ring.Scope] before they drop
//     data, and coordinator/quorum/leader_final_expiry.go drops none. Eviction counts the reads of all sites.
//   - resp/backup names and prunes backups by site, and promises only that site's writes.
//
// These concern the members:
//
//   - ring/gossip/site.go chooses a new node's site, and keeps rumours from moving local leaders.
//   - ring/peer/latency.go adds the distance to time limits.
//   - ring/clustertime and ring/paxos/register/site.go let a site that is cut off go by its own members.
//   - cmd/internal/node wires this package, and reports on it. resp/admin/sites.go takes the operator's commands.
//
// # Rules
//
// The package must never make a command wait for another site unless the client has asked for that, or
// let a cell pass between two sites that a suspension separates. In a cluster with one site it sends
// nothing.
package sites
