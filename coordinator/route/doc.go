// Package route decides which node gets a request, and how long and how much may be asked of it. It
// is the lowest layer of the coordinator. Its one type with state is [Router].
//
//	route.go, leader.go  which node runs a command; which node leads a slot
//	quorum.go            R and W
//	status.go            the one Status of each node, derived from all detectors
//	health.go            degraded nodes, which can be reached but cannot store
//	latency.go           response times, from which hedge delays follow
//	admission.go         admission windows: backpressure instead of timeouts
//	limits.go            the time limits of a request
//	driver.go            the pooled state machine that reads, writes and forwarding build on
//	cut_link.go          relays, which hide a cut link
//	relay_request.go     sending a request through a relay, and serving as one
//	relay_read.go        a fallback relays a read to an owner
//	refuse.go            refusing reads of slots that this node does not own
//	ring_change.go       routing a request again when it meets a change of owners
//	shortage.go          which slots have no quorum now, for health checks
//	errors.go            the errors of all layers; error_reply.go maps them to RESP
//
// # Busy is not broken
//
// A request begins once the admission windows of the nodes that it needs have room. Until then its
// client waits, and nothing more is read from that client. A node that is slow but makes progress
// is busy: requests wait for it beyond their deadline, up to wire.MaxBusy, and it is never degraded
// for being late. A node that is silent or stuck gets no new requests if others can serve them. But what only it can
// answer waits for peer.MaxHiccup, because a pause looks like a failure until it ends.
//
// A node whose disk is full, fails or hangs is degraded while its health checks say so. It runs
// commands only if no other node can. It is still sent the cells that it owns, but a fallback gets a hint at once.
// A node that package outlier has ejected counts as degraded too, but keeps its place in quorums.
//
// # Who tries again
//
// [NotStarted] says that another node may run a command. Five loops try again, each for its own unit:
//
//	coordinator/retry.go  single calls, at the origin; a call must not overtake a later one on its key
//	txn/onephase.go       a slot's calls, only if all were refused, and all together
//	txn/reroute.go        a two-phase commit, around the leaders that have refused its locks
//	forward/reroute.go    forwarded commands, within their deadline; it also hedges reads
//	quorum/get_driver.go  a quorum read, which stays at its node and asks the owners of a newer ring
//
// The package must never decide who owns a slot, which is the ring's job, or change a cell.
package route
