package sentinel

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// groupsPerNode is over how many nodes the clients of a failed node can be spread.
const groupsPerNode = 4

// assignment says which node is the master of which clients. A client's IP address hashes to a node, and
// to one of that node's groups. The assignment has the master of each group, which is one of its keys. So
// its size does not depend on the clients. It is immutable.
type assignment map[string][groupsPerNode]string

// newAssignment makes each node the master of its own groups.
func newAssignment(nodes []string) assignment {
	a := assignment{}
	for _, name := range nodes {
		a[name] = [groupsPerNode]string(slices.Repeat([]string{name}, groupsPerNode))
	}
	return a
}

func (a assignment) nodes() []string { return slices.Sorted(maps.Keys(a)) }

// compareForClient orders nodes by rendezvous hashing: the greatest is the client's.
func compareForClient(ip, a, b string) int {
	return cmp.Or(cmp.Compare(xxhash.Sum64String(ip+" "+a), xxhash.Sum64String(ip+" "+b)), cmp.Compare(a, b))
}

// masterOf returns the name of a client's master; "" if the assignment is empty.
func (a assignment) masterOf(ip string) string {
	if len(a) == 0 {
		return ""
	}
	node := slices.MaxFunc(a.nodes(), func(a, b string) int { return compareForClient(ip, a, b) })
	return a[node][xxhash.Sum64String(ip)%groupsPerNode]
}

// failOver gives each group whose master is not ready to the ready node that has fewest. Other clients move only
// when a new member becomes ready, and takes its part. The groups of former members are kept until then, because
// to drop them moves their clients. ready is sorted, not empty, and among the members.
func (a assignment) failOver(members, ready []string) assignment {
	if len(a) == 0 {
		a = newAssignment(members)
	}
	next := newAssignment(ready)
	if maps.Copy(next, a); len(next) > len(a) {
		maps.DeleteFunc(next, func(name string, _ [groupsPerNode]string) bool { return !slices.Contains(members, name) })
	}
	load := map[string]int{}
	for _, masters := range next {
		for _, m := range masters {
			load[m]++
		}
	}
	for _, name := range next.nodes() {
		masters := next[name]
		for i, m := range masters {
			if !slices.Contains(ready, m) {
				masters[i] = slices.MinFunc(ready, func(a, b string) int { return cmp.Compare(load[a], load[b]) })
				load[masters[i]]++
			}
		}
		next[name] = masters
	}
	return next
}

// appendTo appends the nodes in order, each with the positions of its groups' masters:
//
//	([name as bytes] [position uvarint]×groupsPerNode)…
func (a assignment) appendTo(b []byte) []byte {
	nodes := a.nodes()
	for _, name := range nodes {
		b = codec.AppendBytes(b, name)
		for _, m := range a[name] {
			at, _ := slices.BinarySearch(nodes, m)
			b = binary.AppendUvarint(b, uint64(at))
		}
	}
	return b
}

func decodeAssignment(b []byte) (_ assignment, ok bool) {
	var (
		nodes     []string
		positions []uint64
	)
	r := codec.Read(b)
	for len(r.Rest) > 0 && !r.Bad {
		nodes = append(nodes, string(r.Bytes()))
		for range groupsPerNode {
			positions = append(positions, r.Uint())
		}
	}
	if r.Bad || len(nodes) == 0 || slices.Max(positions) >= uint64(len(nodes)) {
		return nil, false
	}
	a := assignment{}
	for n, name := range nodes {
		var masters [groupsPerNode]string
		for i := range masters {
			masters[i] = nodes[positions[n*groupsPerNode+i]]
		}
		a[name] = masters
	}
	return a, true
}
