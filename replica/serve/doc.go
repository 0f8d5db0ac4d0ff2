// Package serve answers the requests that peers send to a replica (package wire): it decodes each
// request, runs it on the right goroutine, and encodes the answer.
//
// A request arrives on the goroutine that reads its connection, so only what memory can answer is
// answered there. The rest goes to the replica's lanes or to one of three bounded worker pools:
//
//	point  reads and writes of cells that are not cached, probes, large messages
//	bulk   scans and counts for clients
//	paced  anti-entropy and transfers, throttled so that clients keep the disk
//
// When the point pool is full, the connection's reader does the work itself: backpressure on the
// peer that sent too much, and on nobody else. The other two pools refuse the request.
//
// The package must answer every request exactly once, and must never keep a request's body after
// [Server.Serve] returns.
package serve
