// Package batcher lets those do their work together who would wait for each other anyway.
//
// A transaction has its slots to itself for several messages between nodes. So the clients of one node that want the same
// slot would take one turn each. Here the first one goes ahead, and of those who come meanwhile, one does the work of all.
// Nobody ever waits for company.
//
// The package must never know what the work is, or start a goroutine.
package batcher
