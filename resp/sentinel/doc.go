// Package sentinel answers what clients ask a Redis Sentinel, so that clients without cluster mode
// fail over by themselves. Every node takes writes, so there is no election: the "master" of a
// client is the ready node that its IP address hashes to (view.go). Sentinels that agree on the
// ready nodes therefore agree on the answer, which matters because some clients drop all their
// connections whenever it changes. The "replicas" are the other ready nodes, at their replica ports.
//
//	server.go     accepts clients, and holds the current view
//	conn.go       the commands of a connection
//	query.go      SENTINEL, INFO and ROLE
//	subscribe.go  subscriptions
//	events.go     what subscribers are told when a node drops out
//	names.go      the master names that have been answered
//	news.go       how Sentinels pass on names
//
// The port needs no login, as many clients send no password to a Sentinel. So it must never tell
// more than the nodes' addresses, and never change data, or how a node treats its clients.
package sentinel
