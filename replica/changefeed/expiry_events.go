package changefeed

import (
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// maxLead is further than the cluster time of one node is ahead of another's.
const maxLead = 10 * time.Second

// expiryFilter drops the duplicates of "expired" events (invariant: true events). A node emits each expiry
// once, but two nodes may both take themselves for a slot's leader, as after a freeze. So the subscriber
// keeps a high-water mark for each slot, and takes from a new sender only the expiries beyond that. This
// needs no memory for each key, and holds however late a duplicate comes.
type expiryFilter struct {
	now func() time.Time

	mu    sync.Mutex
	marks map[uint16]expiryMark // by slot
}

// expiryMark has the times of a slot's delivered expiries, in Unix ms.
type expiryMark struct {
	sender string // of the last one
	latest int64  // of all senders
	floor  int64  // the latest of the earlier senders
}

// admits reports whether an event from a node is to be delivered, and notes that.
func (f *expiryFilter) admits(from string, e *wire.Event) bool {
	if e.At == 0 {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.marks[e.Key.Slot]
	if m.latest > f.now().Add(maxLead).UnixMilli() { // cluster time was set back
		m = expiryMark{}
	}
	if from != m.sender {
		m.sender, m.floor = from, m.latest
	}
	if e.At <= m.floor {
		return false
	}
	m.latest = max(m.latest, e.At)
	f.marks[e.Key.Slot] = m
	return true
}
