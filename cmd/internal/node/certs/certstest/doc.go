// Package certstest writes self-signed certificates for tests of TLS. The server itself must never
// import it.
package certstest
