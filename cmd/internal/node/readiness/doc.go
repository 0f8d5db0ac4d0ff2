// Package readiness tells a node's Sentinel which nodes are ready for clients.
//
// Each node that has a Sentinel port says in its health checks (package outlier) how well it can
// serve. Gossip would take too long to notice a frozen node, and does not know of a node that
// lives but lacks a quorum. A node that is no longer among the ready ones ends its clients'
// connections, since most client libraries ask a Sentinel again only then.
//
// tracker.go decides, without I/O; monitor.go feeds it. The package must never move
// data or ownership, and never end a connection in a cluster whose Sentinels nobody asks.
package readiness
