// Package mesh gives a node's components one view of the other members, by combining gossip (who is
// a member, who is alive) with the peer connections (who can be called). It has the fan-out helpers
// [Mesh.Ask] and [Mesh.Send], keeps the order of messages also around a cut link (ordered.go), and
// explains why a member is unreachable.
//
// It must never change the membership, or count quorums: packages membership and coordinator do
// that.
package mesh
