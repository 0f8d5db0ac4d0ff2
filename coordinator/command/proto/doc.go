// Package proto is the Redis serialization protocol, RESP2 and RESP3.
//
// A [Framer] cuts the bytes from a client into whole commands. The Append functions are the
// module's only encoder of replies: they use tidwall/redcon for the RESP2 types, and add the RESP3
// types, which redcon lacks. [AppendValue] encodes a reply that is given as a Go value.
//
// The package does no I/O but through a [Spool], and never lets a length that a client has announced
// decide how much memory is allocated.
package proto
