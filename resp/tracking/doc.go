// Package track remembers which clients may have which keys in their caches, as the tracking table of Redis does: by the key's
// name alone, whatever its database, and by the client's number. It also knows the prefixes of clients that hear of all
// keys that begin with them. It is bounded: beyond its limit it gives up keys, whose clients then have to forget them.
//
// The package never sends anything, and does not know whether a client is still there.
package tracking
