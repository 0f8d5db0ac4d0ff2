// Package follow lets a node hear what changes on all others, for clients that cache what they have read, and for those
// that subscribe to events of keys. resp/track says what a node then tells its clients.
//
// A node that has such clients follows every member: it says so, and repeats that every [beat]. From then on the member
// reports each key that it stores, whatever has brought it: a client, another owner, a repair, a hint ([replica.Replica.Report]).
// Whoever wanted it stored is answered when all followers have answered. A member without followers does nothing of this.
//
// # Why nobody keeps an old value
//
// A client's node notes a key before it reads it. The read asks R owners, and a write is acknowledged when W have stored
// it. So one owner has done both. If it had the write first, the client has read the new value. Else its report came after
// the client's node had noted the key, and before the write was acknowledged. That client is told to forget the key. If the
// reply to its read is still on the way, it is told once more behind that.
//
// Quorums need not overlap for this to be true in the end: every owner reports, also when a hint or a repair brings it a write
// later. Nobody reads an old value after the last owner's report. So one write may be reported several times, and a client that
// reads at once may have to read again.
//
// # What may go wrong
//
//   - An answer is lost, or a follower does not answer for [answerWithin]: the member goes on, and tells it only events. It
//     answers the next beat with another number. Then the follower has its clients forget everything.
//   - A member does not answer, has started again, or is new: likewise. Until it answers again, it may take writes that are
//     not reported. What clients read meanwhile they forget when it is back.
//   - The owners of a slot change: everybody who stores something reports it, whether it owns the slot or not.
//   - The follower dies: its clients lose their connections, and with them what they have cached.
//
// So a client goes on with an old value after a write was acknowledged only while a member and the client's node have lost
// each other and do not know it yet: at most for beat + answerWithin, less than a second.
//
// The package never decides what a client is told, and never makes a lane wait.
package follow
