// Package rdbfile writes and reads RDB files, the snapshots of Redis and Valkey, as streams.
//
//	"REDIS" and 4 digits, or "VALKEY" and 3    the RDB version
//	fa name value                              an AUX field
//	f5 source                                  a function library
//	fe number                                  the database of the keys that follow
//	[fc expiry 8] type key value               a key; package rdb has the types and values
//	ff checksum 8                              CRC64 of all before it, or 0; since version 5
//
// format.go has the opcodes that are only read, and the AUX fields in which a backup keeps what
// Redis lacks. Redis ignores these.
//
// A [Writer] writes version 10, which Redis 7.0 and all later servers load, or on request version
// 12. A [Reader] reads the files of Redis up to 8.10 and of Valkey up to 9.1. Both hold one piece
// of a value at a time, so their memory depends on the longest string, on the groups and producers
// of one stream and on the packed field expiries of one hash, and not on the size of the file.
//
// A Reader must never trust a length, drop data without saying so, or return io.EOF for a file
// that is incomplete or fails its checksum.
package rdbfile
