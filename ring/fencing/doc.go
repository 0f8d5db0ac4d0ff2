// Package fencing is identity fencing: it decides which process may act as a member of the
// cluster.
//
// A member is a data directory, known by its actor. Directories can be copied, and rolled back
// to an earlier state by a backup or a snapshot of the machine. Two processes must never act as
// the same member at the same time, and a process on an old directory must not go on as if it
// had missed nothing. So every start of a node gets a random id, a [Start]. The directory keeps
// its own starts ([History]), and every member keeps the last start that it has seen of each
// other member ([Registry]).
//
// A node sends a [Claim] with its start when it starts, and each time it connects to a member.
// The member compares it with the last start that it has seen:
//
//	that start is                                       the verdict is
//	unknown, or this very one                           [Accepted]
//	one of the directory's earlier ones, and has ended  [Accepted]
//	running at another address                          [Duplicate]: this process is a duplicate
//	none that the directory has had, and has ended      [Stale]: the directory is an old copy
//	(the ring has another directory under this name)    [Superseded]: an old copy for certain
//
// The member cannot know which starts the directory has had. So it answers with the start that
// it knows, and if the node has had that one, it claims again with [Claim.After] set.
//
// The package is pure. It must never decide by a name, an address or a clock alone: all of them
// can be copied too.
package fencing
