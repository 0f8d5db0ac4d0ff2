// Package wire defines the messages between replicas, and their encoding. Package peer numbers their
// kinds. Each request and each answer has an Append function and a Decode function.
//
//	protocol.go  how old a message may be, and how long a busy peer is waited for
//	read.go      digest reads
//	apply.go     replicated writes, hints and commit records
//	page.go      scans and bulk transfers
//	count.go     key counts
//	compare.go   Merkle tree comparison
//	collect.go   tombstone collection
//	changes.go   the change feed
//
// No input may make a decoder panic, or allocate much more than the input's length: what cannot be
// decoded is [ErrMalformed]. Messages must stay compatible, in both directions, with every peer
// version from [peer.Oldest] on. The package does no I/O.
package wire
