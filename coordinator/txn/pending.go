package txn

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
)

// pendingCommits are the commits under way at this node, for which a barrier waits.
type pendingCommits struct {
	mu  sync.Mutex
	all map[*pendingCommit]bool
}

// pendingCommit is a commit that this node coordinates or resolves, or another node's record that it is storing.
type pendingCommit struct {
	by    leadership.NodeEpoch // of that other node; zero: the commit is this node's
	slots []uint16
	done  chan struct{}
}

func ownCommit(cells []wire.KeyedCell) *pendingCommit {
	c := new(pendingCommit)
	for i := range cells {
		c.addSlot(cells[i].Key.Slot)
	}
	return c
}

func (c *pendingCommit) addSlot(slot uint16) {
	if len(c.slots) == 0 || c.slots[len(c.slots)-1] != slot {
		c.slots = append(c.slots, slot)
	}
}

func (c *pendingCommit) isOwn() bool { return c.by.Node == "" }

func (s *pendingCommits) begin(c *pendingCommit) (end func()) {
	c.done = make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*pendingCommit]bool{}
	}
	s.all[c] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, c)
		close(c.done)
	}
}

// await waits for some of the commits that have begun before it, and returns the slots of those that outlast ctx.
func (s *pendingCommits) await(ctx context.Context, which func(*pendingCommit) bool) leadership.Slots {
	s.mu.Lock()
	earlier := slices.DeleteFunc(slices.Collect(maps.Keys(s.all)), func(c *pendingCommit) bool { return !which(c) })
	s.mu.Unlock()
	for _, c := range earlier {
		select {
		case <-c.done:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var unfinished []uint16
	for _, c := range earlier {
		if s.all[c] {
			unfinished = append(unfinished, c.slots...)
		}
	}
	return leadership.SlotsOf(unfinished)
}
