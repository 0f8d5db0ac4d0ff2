// Package preauth bounds, in time and in number, the connections that have not authenticated yet.
// Every port of a node uses it:
//
//	conn, err := listener.Accept()
//	ticket := limiter.Admit(conn)
//	go func() {
//		err := authenticate(conn) // fails if the limiter closes conn
//		if !ticket.Release() || err != nil {
//			conn.Close()
//			return
//		}
//		serve(conn)
//	}()
//
// The timeout runs from Admit to Release, so sending one byte at a time does not extend it. At the
// limit, a new connection evicts the oldest one of the source address that has most. Refusing the
// new one instead would let idle connections lock everybody out.
//
// The package must never read from a connection, wrap it or set its deadlines, and never close one
// that has been released: an authenticated connection costs nothing here.
package preauth
