// Package keys reads a live database with commands that any client may send: SCAN, EXISTS, DUMP and
// the expiry. It hides whether the database is one server or a cluster.
//
// It must never write, never return a copy's bookkeeping, and never hold more than one batch of
// values in memory.
package keys
