// Package tombstone garbage-collects tombstones and expired versions.
//
// A tombstone may be dropped only when no version that it replaced exists any more: on no disk, in
// no memory and in no message (invariant: no resurrection). There is no grace period. Instead the
// first owner of a slot runs this protocol (collector.go):
//
//  1. Scan its own cells for dead ones, the candidates (scan.go).
//  2. First confirmation: every owner holds the same dead cell, and no voter has a stray copy or
//     a hint of it (protocol.go asks, verdict.go judges).
//  3. Wait for [SafetyDelay], after which older messages are refused.
//  4. Barrier: all voters have the same ring history, and have synced their logs.
//  5. Second confirmation: as the first, and no such copy has come or gone recently.
//  6. Every owner drops the cell if it is still unchanged.
//
// docs/design/anti-entropy.md has the proof, and invariant_test.go checks it on a model.
//
// That needs a quiet key. The dead fields of a collection are also swept while it is busy (sweep.go), and
// while a member blocks collection, expired strings shrink to markers (expired_values.go).
//
// The voters are the key's owners, or all members if the key has escaped: the [Auditor] tracks that. The
// package must never drop a cell unless all its voters have answered. So a member that is down blocks
// those cells until it returns or is removed, and no others (blockers.go).
package tombstone
