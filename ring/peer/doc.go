// Package peer is the RPC transport between nodes: requests and replies as framed, checksummed,
// multiplexed binary messages, over connections that it keeps open by itself.
//
// Each node dials every other node once per [Class]. A node's requests travel on the
// connections that it dialled (call.go), and the replies come back on the same ones. The
// connections that it accepted carry the requests of other nodes (request.go). Frames are
// coalesced: a sender only appends to its connection's buffer, one goroutine per connection
// writes whatever has gathered (flush.go), and the reader handles every complete frame it has
// before it reads again. Only on an otherwise idle connection does the sender write its frame
// itself, without waiting. A failure detector (failure_detector.go) times calls out, and pings
// peers that fall silent. keepalive.go finds dead connections, mtu_probe.go a path that drops
// large packets, and evidence.go serves the health checks.
//
// Guarantees: a call's done function runs exactly once; the error tells whether the request
// certainly had no effect ([NotSent]) or may have had one; delivery is at most once; an error
// on a connection ends only that connection; every queue is bounded.
//
// The package must never interpret a request, retry a request, block a caller of [Peers.Call],
// make a sender wait for a lock that is held across I/O, hold a lock across a callback, or decide
// who is a member.
//
// # Wire format
//
// A connection opens with the handshake drawn in hello.go: the cluster, name, actor and class
// of both ends, the protocol versions that each speaks (version.go) and, when a secret is set,
// an HMAC-SHA256 challenge in both directions. The secret itself never travels. The challenge
// authenticates who opened the connection; it does not encrypt or sign what follows, which is
// what [Options].TLS is for. Then come frames, drawn in frame.go, each with the sender's hybrid
// clock and a checksum. No frame is read before the handshake has succeeded, and until then
// package preauth bounds a connection. Without a secret, other keys may take its place (keys.go).
// A plain connection can be upgraded to TLS (upgrade.go).
//
// kind.go numbers the kinds of requests, and gates.go lists what each version has introduced. A [Mux]
// hands requests to their handlers: cmd/internal/node/peers.go has the table. Package
// socket has the system calls, and replica/wire encodes the messages between replicas.
package peer
