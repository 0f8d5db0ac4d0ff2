// Package endpoint finds out what is at one end of a copy (Redis, Valkey, Kvrocks or dynaring; one
// server, a replica or a cluster), and opens clients that fit it.
//
// It must never write to the server.
package endpoint
