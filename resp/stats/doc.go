// Package stats counts and times what clients do, for INFO, SLOWLOG, LATENCY, ACL LOG and the
// node's Prometheus endpoint: [Counters] for the whole server, [Traffic] for each kind of
// command, a [Meter] for each command, and the logs of slow commands, latency spikes and denied
// access. Every type may be used from any goroutine, and its zero value is ready for use.
//
// Nothing here grows without a limit, whatever clients send, and no log keeps a password.
package stats
