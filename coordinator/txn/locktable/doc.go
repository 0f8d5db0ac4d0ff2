// Package locktable is a slot leader's table of exclusive slot locks, with FIFO wait queues and
// TTLs.
//
// A transaction requests all slots that it needs from one leader at once, and is granted all of
// them together. It holds them until it releases them or its TTL expires. Waiters are served
// in order of arrival: a transaction that needs fewer slots never overtakes an earlier one. A
// lock holder may add slots only if no other transaction holds or awaits them. The holder never
// waits for added slots, because waiting out of lock order could deadlock.
//
// The package must never block, read a clock, or know what the transactions do.
package locktable
