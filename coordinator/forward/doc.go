// Package forward runs commands on other nodes. A node forwards a command if it does not own the
// key, or does not lead the slot of a write. That node is the command's origin. The
// command travels as the client sent it, and its reply comes back as RESP.
//
//	forward.go       the origin's side: [Forwarder.Forward]
//	reroute.go       trying another node, and hedging reads
//	settle.go        what has become of writes whose leader is lost
//	serve.go         the receiver's side: a bounded queue, workers, and the [Executor]
//	exec.go          [Exec] and its wire format
//	chunk_server.go  replies too large for one message, which chunk_client.go pulls
//
// A forwarded command is never forwarded again. A write that may have started on some node is sent a second time only once
// settling has shown that its first run can never commit (invariant: exactly once). The package does not know what any command does.
package forward
