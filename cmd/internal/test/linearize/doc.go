// Package linearize tests whether some servers behave as one Redis (invariant: linearizability). A few
// clients race on two new keys with the commands of a [Mix]. Porcupine then searches for an order of the
// commands that respects real time, and in which a sequential model gives the same replies. The model
// also has a time, so a command that has waited must not count its TTL from before.
//
// One server may be failing. A write that it answers with UNCERTAIN, or not at all, takes effect before any write of
// its keys that is sent after the error, or never. After any other error, a write has no effect.
//
// The model must never share code with the server, nor allow a reply that Redis cannot give.
package linearize
