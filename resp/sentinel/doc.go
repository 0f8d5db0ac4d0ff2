// Package sentinel answers what clients ask a Redis Sentinel, so that clients without cluster mode
// fail over by themselves. Every node takes writes, so clients are spread by their IP addresses, and each has
// its own "master". Some clients drop all their connections whenever the answer changes. So all Sentinels must
// give a client the same answer, and keep it when another node returns. The "replicas" are the other ready
// nodes, at their replica ports.
//
//	server.go      accepts clients, and holds the current view
//	view.go        the master and the replicas of a client
//	assignment.go  which clients a failover moves, and where to
//	election.go    how Sentinels agree on an assignment
//	reader.go      the memory of long commands
//	conn.go        the commands of a connection
//	query.go       SENTINEL, INFO and ROLE
//	subscribe.go   subscriptions
//	events.go      what subscribers are told when a node drops out
//	names.go       the master names that have been answered
//	news.go        what Sentinels tell each other
//
// The port needs no login, as many clients send no password to a Sentinel. So it must never tell
// more than the nodes' addresses, and never change data, or how a node treats its clients.
package sentinel
