// Package fencing decides which process may act as a member of the cluster.
//
// A member is a data directory, known by its actor. Directories can be copied, and set back to
// an earlier state: by a backup, or a snapshot of the machine. Two processes must never act as
// the same member at the same time, and one on an old directory must not go on as if it had
// missed nothing. So every start of a node gets a random name, a [Start]. The directory keeps
// the starts that it has had ([History]), and every member keeps the last start that it has met of
// each other one ([Book]).
//
// A node that starts, and each time it connects to a member, shows its start. The member looks
// into its book:
//
//	the last start it has met is                        it answers
//	unknown, or this very one                           welcome
//	one of the directory's earlier ones, and has ended  welcome
//	running at another address                          [Taken]: this process is the second one
//	none that the directory has had, and has ended      [Older]: the directory is an old copy
//	(the history has another directory in its place)    [Passed]: it is an old copy for certain
//
// The member cannot know what the directory has had. So it says which start it knows, and the
// node asks again "after" that one, if it has had it.
//
// The package is pure. It must never decide by a name, an address or a clock alone: all of them
// can be copied too.
package fencing
