// Package antientropy is the background replication of a node. It moves cells between replicas
// outside of client requests, so that all owners of a slot converge and no node keeps what it
// does not own. Each part runs by itself (section numbers: Dynamo, SOSP 2007):
//
//   - [Exchange] (merkle_*.go) compares Merkle trees with the other owners of each slot and
//     repairs the cells that differ (section 4.7).
//   - [Handoff] (hinted_handoff.go) delivers hints to their owners (section 4.6).
//   - [Strays] (strays*.go) returns cells that lie in slots of other nodes, and drops slots that have moved.
//   - [Rebalancer] (rebalance*.go) pulls the slots of which this node is a pending owner, and
//     completes their handover (section 4.9).
//   - [Decommission] (decommission.go) ends the membership of a node that leaves.
//   - [Scrubber] (scrub.go) verifies stored rows and hashes, and [DamageRepairer]
//     (damage_repair.go) replaces damaged rows from the other owners.
//   - [Status] (status.go) reports how far all of this is.
//
// Package tombstone collects tombstones, package sites replicates between data centres,
// package pace limits the rate of all background work, and package stall reports work that makes no progress.
// docs/design/anti-entropy.md has the protocols.
//
// These parts move cells, never operations. Cells are CRDTs, so delivering one twice, or out of
// order, does no harm. A cell that was read here is stored elsewhere within wire.OpLifetime or
// not at all (invariant: no resurrection).
//
// The package must never decide who owns what (package ring does), drop a cell before its
// owners have acknowledged it, or delay a request.
package antientropy
