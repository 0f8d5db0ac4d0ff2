// Package vote decides whether an owner votes for a write of a strict key. Its promise is that of any two writes that one owner has
// voted for, one has seen the other. Two majorities of a key's owners share an owner, so the same holds for any two writes that
// are acknowledged (invariant: strict keys). That needs no leader, epoch or clock.
//
// # Rules
//
// A strict write carries a [wire.Ballot], which says what its writer had seen of the key, and in which groups of owners it needs a majority.
//
//  1. Seen. An owner votes for a write that has seen all that the owner holds of the key. It merges the write in either case.
//  2. Disk. It answers only after an fsync. So its cell has every write that it has ever voted for, also after a crash.
//  3. Log. Copies overtake each other, come twice, or come after repair has brought their writes. So an owner also votes for a write
//     that has seen an earlier state of its cell, and is ordered with each write that the owner has voted for since. The [Log] has
//     the recent states. It is in memory: forgetting costs a vote, and no safety.
//  4. Owners. A vote counts only if the ballot names every group of owners that the owner knows after the merge. So the old group
//     alone votes for nothing once a new owner has begun its last comparison with it.
//  5. Transfer. What a new owner has after that comparison stands for the votes of the old owners, even if the comparison has changed
//     nothing: a renewal leaves no trace once its version is replaced. So rule 3 goes back to a state from before that comparison only
//     for a ballot that names the old group too, and never beyond a change that a new owner has got without a vote.
//
// Package replica applies rules 2 and 4, and package quorum counts the votes.
//
// The package must never do I/O, block, or read a clock.
package vote
