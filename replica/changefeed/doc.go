// Package changefeed is the change feed: it lets a node hear what changes on all others, for clients that cache what they have read,
// and for those that subscribe to events of keys. resp/invalidate.go says what a node then tells its clients.
//
// A node that has such clients is a follower of every member: it says so, and repeats that every [heartbeat]. From then on the member
// reports each key that it stores, whatever has brought it: a client, another owner, a repair, a hint ([replica.Replica.OnChanges]).
// A member without followers does nothing of this.
//
// # One announcement for one change
//
// A report has the digests of the key's cell before and after. The follower counts the reports of one digest as votes for that
// state (dedupe.go), and announces it to its clients when a majority of the owners have it: then every quorum read returns this
// state or a later one. The reports of the remaining owners are duplicates, and are dropped.
//
//	origin               owner 2   owner 3   follower
//	  |--- report -------------------------->|  holds the answer
//	  |--- copy ---------->|                 |
//	  |                    |--- report ----->|  majority: invalidates
//	  |<-- answer ---------------------------|
//	  |--- copy ---------------------->|---->|  duplicate
//
// To announce the first report would be wrong: a client that reads again at once, perhaps on another connection, may reach only
// owners that lack the write. The origin's report names the client, for NOLOOP (author.go). An expiry is announced when all owners
// have reported it, as each goes by its own clock.
//
// # Why nobody keeps an old value
//
// The origin acknowledges a write only when all followers have answered its report, which they do after the announcement. A client's
// node notes a key before it reads it, so a read either begins after the announcement, or the client is told, also behind its reply.
//
// A report is dropped only if no read since the announcement can have missed its state. In all other cases clients are told again:
//
//   - No majority reports a state within [maxDelay]: it is announced then, and again with each report until a majority has it. So
//     is what read repair, hinted handoff or anti-entropy bring after [stateMemory].
//   - A weak read, such as one at R = 1, can miss a majority. The replica that serves it says so in its next reports of the slot
//     (reads.go), and these are announced.
//   - A sloppy read, which fallbacks answer, can miss any owner. Its node says so at the next beat: clients forget everything, and for
//     a while every report is announced. The same holds as long as a member runs a release without digests.
//   - The owners of a slot change, or too few can be reached: every report of the slot is announced.
//
// model_test.go checks these rules for every order of writes, copies, reports and reads.
//
// # Lost reports
//
//   - An answer is lost, or a follower does not answer for [replyTimeout]: the member goes on, and tells it only events. It
//     answers the next beat with another number. Then the follower has its clients forget everything, and forgets all votes.
//   - A member does not answer, has started again, or is new: likewise. Until it answers again, it may take writes that are
//     not reported. What clients read meanwhile they forget when it is back.
//   - The follower dies: its clients lose their connections, and with them what they have cached.
//
// So a client goes on with an old value after a write was acknowledged only while a member and the client's node have lost
// each other and do not know it yet: at most for beat + replyTimeout, less than a second.
//
// The package never decides which client is told, and never makes a lane wait.
package changefeed
