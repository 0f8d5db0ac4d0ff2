// Package latency makes a connection behave as a long link does, for --site-delay: every byte arrives
// late, in both directions, and many are under way at once. It needs no privileges.
//
// It must never lose or reorder the bytes of an open connection, or make a write wait for the delay.
package latency
