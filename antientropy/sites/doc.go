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
//
// What the history says of sites is in package ring (site*.go). The hooks elsewhere are:
//
//   - coordinator/quorum/sites.go ships and relays cells.
//   - The files second_site.go in coordinator, quorum and txn wait for a second site.
//   - [ring.Ring.CheckWrite] guards writes in quorum and txn; resp asks it early, for a clear reply.
//   - antientropy/tombstone and coordinator/eviction ask the members of a [ring.Scope].
//   - ring/gossip/site.go chooses a new node's site, and keeps rumours from moving local leaders.
//
// The package must never make a command wait for another site unless the client has asked for that, or
// let a cell pass between two sites that a suspension separates. In a cluster with one site it sends
// nothing.
package sites
