// Package vote decides whether an owner votes for a write of a strict key. Its promise is that of any two writes that one owner has
// voted for, one has seen the other. Two majorities of a key's owners share an owner, so the same holds for any two writes that
// are acknowledged (invariant: strict keys). That needs no leader, epoch or clock.
//
// # Rules
//
// A strict write carries a [wire.Ballot], which says what its writer had seen of the key, and among which owners it counts votes.
//
//  1. Seen. An owner votes for a write that has seen all that the owner holds of the key. It merges the write in either case.
//  2. Disk. It answers only after an fsync. So its cell has every write that it has ever voted for, also after a crash.
//  3. Log. Copies overtake each other, come twice, or come after repair has brought their writes. So an owner also votes for a write
//     that has seen an earlier state of its cell, and is ordered with each write that the owner has voted for since. The [Log] has
//     the recent states. It is in memory: forgetting costs a vote, and no safety.
//  4. Owners. A vote counts only if, after the merge, the owner knows the same owners as the ballot names. So no old majority votes
//     once a new owner has begun its last comparison with it.
//  5. Transfer. What a new owner gets by that comparison stands for the votes of the old owners. So rule 3 never goes back
//     beyond a change that a new owner has got without a vote.
//
// Package replica applies rules 2 and 4, and package quorum counts the votes.
//
// The package must never do I/O, block, or read a clock.
package vote
