// Package tlsconn is the server's end of a client's TLS connection. Its [Conn] behaves like a TCP
// socket where crypto/tls does not:
//
//   - A write that times out can be continued, and [Conn.TryWrite] does not wait at all.
//   - Close does not wait for the client.
//   - A read returns all records that have arrived, so that a pipeline stays one batch.
//   - [Conn.HasInput] and [Conn.HungUp] see what crypto/tls has buffered.
//
// For that, crypto/tls encrypts into a buffer, and the Conn writes the buffer to the socket.
//
// Accept must never do I/O on a connection. The handshake runs on the goroutine that first uses
// the connection, and the server bounds its time as part of the time to log in.
package tlsconn
