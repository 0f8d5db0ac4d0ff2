package quorum

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/ring"
)

// This file names a request, and the processes that may admit its copies: rule 10 of package commitpoint.

// namedFallbacks is how many fallbacks a request names. Each name costs bytes in every copy, and a node that has to answer.
const namedFallbacks = 2

// processes knows which process runs each node.
type processes struct {
	mu     sync.Mutex                                     // held to replace byNode
	byNode atomic.Pointer[map[string]commitpoint.Process] // copy on write
}

// SetProcess says which process runs a node. It is called for this node before any message arrives, and for a peer with each new
// connection.
func (q *Quorums) SetProcess(node string, start uint64) {
	p := &q.processes
	p.mu.Lock()
	defer p.mu.Unlock()
	all := maps.Clone(*p.byNode.Load())
	all[node] = commitpoint.ProcessOf(node, start)
	if p.byNode.Store(&all); node != q.router.Self() {
		return
	}
	q.pending.Lock()
	q.pending.leader = commitpoint.NewLeader(all[node])
	q.pending.Unlock()
	q.tails.Lock()
	q.tails.member = commitpoint.NewMember(all[node])
	q.tails.Unlock()
}

// processOf returns 0 for a node that this process has never been connected to.
func (q *Quorums) processOf(node string) commitpoint.Process {
	return (*q.processes.byNode.Load())[node]
}

// NewRequestID returns the ID of a request of this node.
func (q *Quorums) NewRequestID() commitpoint.RequestID {
	return commitpoint.RequestID{Origin: q.router.Self(), Time: q.replica.Timestamp(), Nonce: rand.Uint64()}
}

// AppendAdmitters appends the nodes that may admit a leader's copies for some owners, unless it has them already. It leaves out
// those that this node cannot reach, which could not say what they have admitted.
func (q *Quorums) AppendAdmitters(nodes []string, p *ring.Preference, leader string) []string {
	add := func(candidates []string, most int) {
		for _, node := range candidates {
			switch {
			case most == 0 || node == leader:
			case slices.Contains(nodes, node):
				most--
			case q.processOf(node) != 0 && q.router.Status(node).IsReachable():
				nodes, most = append(nodes, node), most-1
			}
		}
	}
	add(p.Owners, len(p.Owners))
	add(p.Pending, len(p.Pending))
	add(p.Fallbacks(), namedFallbacks)
	return nodes
}

// AppendProcesses appends the processes of some nodes.
func (q *Quorums) AppendProcesses(all commitpoint.Processes, nodes []string) commitpoint.Processes {
	for _, node := range nodes {
		all = all.With(q.processOf(node))
	}
	return all
}
