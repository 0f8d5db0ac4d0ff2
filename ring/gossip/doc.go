// Package gossip spreads a cluster's membership history and detects failed nodes, with
// memberlist (SWIM) underneath. It keeps the history and the members' addresses on disk.
//
// One goroutine, the state loop (state_loop.go), owns the state. Everything that can change it
// (memberlist's delegates, [Gossip.Add], [Gossip.Merge]) sends it a message. The loop persists
// first, then publishes an immutable [View], then broadcasts. So no callback of memberlist ever
// waits for a disk, and no event is acted on that a crash could take back.
//
// A cluster is founded when an operator says so ([Gossip.Init]), or when all its first nodes
// answer (first_nodes.go). Its new nodes agree on one founding event with single-decree Paxos
// (paxos.go, founder.go), so that there cannot be two.
// A new node finds its cluster through its seeds (seeds.go) and adds its Join event
// (enroll.go). A member keeps redialling lost members (reconnect.go). change.go checks an
// operator's changes. For the status, beacon.go detects blocked UDP, and newcomer.go the nodes that wait to join.
//
// The package must never move ownership by itself (a node that looks dead is only marked as
// down), merge two clusters, or make a restarting member wait for other nodes.
package gossip
