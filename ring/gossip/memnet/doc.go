// Package memnet is an in-memory network with fault injection: packets for memberlist and
// streams for everything else, between hosts that fail, over links that delay, lose, duplicate
// and cut.
//
//	network.go    hosts, links and their faults
//	defect.go     links that fail in part
//	hold.go       streams whose delivery is held back
//	conn.go       a stream
//	listen.go     listening and dialling
//	transport.go  memberlist's packets and streams
//
// It starts no goroutine and waits only through package time, so whole clusters run on it
// inside a testing/synctest bubble. It is for tests, and must never be part of a node.
package memnet
