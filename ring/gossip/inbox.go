package gossip

import (
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// maxNodes bounds the nodes that are remembered, members or not.
const maxNodes = 4096

// nodeUpdate is what memberlist last said of a node.
type nodeUpdate struct {
	meta  []byte
	addr  memberlist.Address
	alive bool
}

// inbox is where memberlist's callbacks leave their messages without blocking. The state loop
// drains it.
type inbox struct {
	signal chan struct{} // capacity 1: the inbox is not empty

	mu      sync.Mutex
	nodes   map[string]nodeUpdate
	history *ring.History
	others  bool // any other node was ever heard of
}

func newInbox() *inbox { return &inbox{signal: make(chan struct{}, 1), nodes: map[string]nodeUpdate{}} }

func (b *inbox) notify() { wakeup.Signal(b.signal) }

// putNode records whether a node is alive. n belongs to memberlist, and is valid only during
// the call.
func (b *inbox) putNode(n *memberlist.Node, alive bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.nodes[n.Name]; !ok && len(b.nodes) >= maxNodes {
		return
	}
	b.others = true
	b.nodes[n.Name] = nodeUpdate{slices.Clone(n.Meta), n.FullAddress(), alive}
	b.notify()
}

// putEvents adds a history. It fails if the history that is waiting here is another cluster's.
func (b *inbox) putEvents(h *ring.History) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	next, err := b.history.Merge(h)
	if err != nil {
		return err
	}
	b.history = next
	b.notify()
	return nil
}

// drain empties the inbox.
func (b *inbox) drain() (map[string]nodeUpdate, *ring.History) {
	b.mu.Lock()
	defer b.mu.Unlock()
	nodes, h := b.nodes, b.history
	b.nodes, b.history = map[string]nodeUpdate{}, nil
	return nodes, h
}

// sawOthers reports whether memberlist ever knew another node.
func (b *inbox) sawOthers() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.others
}
