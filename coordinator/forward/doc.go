// Package forward runs commands on other nodes. A node forwards a command if it does not own the
// key, or does not lead the slot of a read-modify-write. That node is the command's origin. The
// command travels as the client sent it, and its reply comes back as RESP.
//
//	forward.go       the origin's side: [Forwarder.Forward]
//	reroute.go       trying another node, and hedging reads
//	settle.go        what has become of writes whose leader is lost
//	fence.go         repeating a SET instead, beside nodes of release 0.14
//	serve.go         the receiver's side: a bounded queue, workers, and the [Executor]
//	exec.go          [Exec] and its wire format
//	chunk_server.go  replies too large for one message, which chunk_client.go pulls
//
// A forwarded command is never forwarded again, and a write that may have started on some node is
// never sent a second time unless it is settled or fenced. The package does not know what any command does.
package forward
