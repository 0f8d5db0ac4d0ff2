package topology

import (
	"cmp"
	"slices"
)

// Port numbers a node's ports of the cluster view: MasterPort, and from 1 on its replica ports.
type Port uint8

const (
	// MasterPort is where a node is the master of its own shard.
	MasterPort Port = 0
	// MaxReplicaPorts is in how many shards a node can be a replica.
	MaxReplicaPorts = 4
)

// Replica is a replica port in its shard. It serves all slots of the shard, whether its node owns
// them or not.
type Replica struct {
	*Endpoint
	Node, Master int // indexes in SlotTable.Nodes
}

// AssignReplicas fills in Replicas. Within one zone, a node's replica ports are in its own shard: every read needs
// the leader anyway. Above all, a node's return then changes no other shard's replicas. Redisson finds a shard by one
// of its former slots, and if the returning master has just taken that slot, files the change under the wrong shard for ever.
//
// Clients in several zones need an address of each shard nearby. So the members form a circle in which the zones take
// turns, and a node's k-th replica port joins the shard of the k-th node before it. A node that leads no slots keeps
// its place, so that its failure moves no replica to another shard.
func (t *SlotTable) AssignReplicas() {
	circle, leads := make([]int, len(t.Nodes)), make([]bool, len(t.Nodes))
	turn, inZone := make([]int, len(t.Nodes)), map[string]int{}
	for i, n := range t.Nodes {
		turn[i] = inZone[n.Zone]
		inZone[n.Zone]++
		circle[i], leads[i] = i, len(t.Led(i)) > 0
	}
	slices.SortFunc(circle, func(a, b int) int {
		return cmp.Or(cmp.Compare(turn[a], turn[b]), cmp.Compare(t.Nodes[a].Zone, t.Nodes[b].Zone))
	})
	for at, master := range circle {
		for k := range len(circle) - 1 {
			node := master
			if len(inZone) > 1 {
				node = circle[(at+1+k)%len(circle)]
			}
			if ports := t.Nodes[node].ReplicaPorts; k < len(ports) && leads[node] && leads[master] {
				t.Replicas = append(t.Replicas, Replica{&ports[k], node, master})
			}
		}
	}
}

// ReplicasOf returns the replicas in a node's shard.
func (t *SlotTable) ReplicasOf(master int) []Replica {
	return slices.DeleteFunc(slices.Clone(t.Replicas), func(r Replica) bool { return r.Master != master })
}

// Own returns a port of this node.
func (t *SlotTable) Own(p Port) *Endpoint {
	self := &t.Nodes[t.Self]
	if p == MasterPort || int(p) > len(self.ReplicaPorts) {
		return &self.Endpoint
	}
	return &self.ReplicaPorts[p-1]
}

// Shard returns the master of the shard that a port of this node is in. A replica port that no shard
// needs follows its own node, and only its own clients are told of it.
func (t *SlotTable) Shard(p Port) int {
	own := t.Own(p)
	for _, r := range t.Replicas {
		if r.Endpoint == own {
			return r.Master
		}
	}
	return t.Self
}

// PlainReplicas returns the plain view's replica ports of up to n other nodes that are up.
func (t *SlotTable) PlainReplicas(n int) (out []Replica) {
	for k := 1; k < len(t.Nodes) && len(out) < n; k++ {
		if i := (t.Self + k) % len(t.Nodes); t.Nodes[i].Up && t.Nodes[i].PlainReplica.Port != 0 {
			out = append(out, Replica{&t.Nodes[i].PlainReplica, i, t.Self})
		}
	}
	return out
}

// ReplicationOffset returns the offset that a master and its replicas report. Replicas never lag, but
// clients do not read from one whose offset is 0.
func ReplicationOffset(replicated bool) int {
	if replicated {
		return 1
	}
	return 0
}
