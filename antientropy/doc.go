// Package antientropy moves cells between replicas outside of requests, so that all owners of a
// slot come to hold the same versions, and no node keeps what it does not own. Each part runs
// by itself:
//
//   - Exchange compares the slots that two owners share by their hashes, from ranges of slots
//     down to single cells, and makes both hold the same (Dynamo, SOSP 2007, section 4.7). A
//     slot is compared when it has changed and is quiet again; all of them when a peer comes
//     back, and every few minutes. Schedule and differences are pure: schedule.go, diff.go.
//     Large hashes and sets are not sent as a whole: repair.go, take.go.
//   - Takeover pulls the slots that this node is coming to own from their
//     present owners, and compares them, before it announces that it is ready
//     (section 4.9). DESIGN.md has how owners change; Departure ends the membership
//     of a node that leaves.
//   - Handoff delivers hints (section 4.6). Strays gives back what this node holds in slots of
//     others.
//   - Collect drops tombstones that nobody needs any more (invariant: no resurrection).
//   - Scrubber checks the cells and hashes that are stored for each slot.
//   - Pacer decides how much of the node all of that may take (section 6.5).
//
// These parts move cells, never operations. A cell merges into what is there, so moving cells
// twice, or in any order, does no harm. A cell that was read here is stored elsewhere within
// wire.OpLifetime or not at all.
//
// The package must never decide who owns what (package ring does), drop a cell that is not
// known to be where it belongs, or delay a request.
package antientropy
