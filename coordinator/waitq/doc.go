// Package waitq is the wait queues of blocking commands, such as BLPOP. Clients may wait at different
// nodes, and are served in the order of their arrival.
//
// A key's queue is at its slot leader. The [LeaderSide] there knows the waiters, wakes them when the
// key has something, and reserves elements for those that came first. The [ClientSide] of a client's
// node tracks the clients that wait there, and registers them with the leaders.
//
//	client's node                        slot leader
//	ClientSide.Join   ── Message ──────▶ LeaderSide.ApplyMessage
//	                                     a push: LeaderSide.KeysChanged, LeaderSide.Wakeups
//	Client.Wake       ◀── Wakeup ───────
//	the client's command, as any ──────▶ LeaderSide.Take, on the key's lane
//
// Only the order and wakeups depend on a queue. A client pops its element with a command of its own,
// so no element is lost or delivered twice, whatever happens here.
//
// A leader remembers the [State] in which it last saw each key. A client for which that state has
// nothing joins and leaves at constant cost, without a read of the key or a wakeup. Idle workers do
// that all the time.
//
// The queues are soft state, in memory only. If a message may have been lost, or a slot has a new
// leader, the ClientSide registers its clients again. They keep their places, which follow from the
// times of their arrival.
//
// The package does no I/O, starts no goroutine, and never decides what a client is answered.
package waitq
