// Package waitq decides whose turn it is where clients wait for a key to have something, as BLPOP
// does. Clients may wait at different nodes. They are served in the order in which they came.
//
// Each key's line is kept by one node, the one that runs the key's read-modify-writes: its
// [LeaderSide] knows who waits, calls clients when there is something, and tells each which elements
// are left to those before it. The [ClientSide] of a client's node knows the clients that wait there, and
// tells the keepers of them.
//
//	client's node                     keeper's node
//	ClientSide.Join   ── Message ────────▶  LeaderSide.ApplyMessage
//	                                  a push: LeaderSide.SlotChanged, LeaderSide.Wakeups
//	Client.Wake ◀── Call ───────────
//	the client's command, as any ──▶  LeaderSide.Take, on the key's lane
//
// Nothing depends on a line but the order of those who wait, and that they are called: a client takes
// its element by a command of its own, so no element is lost or given twice, whatever happens here.
//
// A keeper remembers the [State] in which it last saw each key. Clients that this state has nothing for join and leave a line
// at a constant cost, without a look at the key and without a call: idle workers do that all the time.
//
// The lines are only in memory. When a message may be lost, or a keeper does not know what came before it,
// the desk tells the keeper everything anew. If another node becomes the keeper, the desk tells that one.
// The places in the line stay the same, as they follow from the moments at which the clients came.
//
// The package does no I/O, starts no goroutine, and never decides what a client is answered.
package waitq
