// Package tracking is the server's side of client-side caching (CLIENT TRACKING).
//
// The [Tracker] keeps a tracking table, as Redis does: which clients may have cached which keys,
// by the key's name alone, whatever its database; and which clients listen to which prefixes. It
// learns of writes on any node from the change feed, and pushes invalidations. The table is
// bounded: a key that is evicted from it is invalidated.
//
// A client is never left with a stale value. An invalidation that could overtake the reply with the
// old value is sent after that reply, or both before and after it.
package tracking
