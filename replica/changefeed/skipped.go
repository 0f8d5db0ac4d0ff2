package changefeed

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// A client often reads a key just after it was written. If that read subscribes to the slot, only the slowest
// owner reports the write, and the client would be invalidated for a value that it has. So nodes remember the
// latest changes that they have filtered out, and these count as votes when the slot is subscribed to.

// maxSkipped bounds a skipLog.
const maxSkipped = 4096

// skipLog is a ring buffer of changes that were filtered out.
type skipLog struct {
	mu    sync.Mutex
	votes []skippedVote
	next  int
}

type skippedVote struct {
	owner string
	state wire.KeyState
}

// record adds an owner's change, if it is a write.
func (l *skipLog) record(owner string, c *wire.Change) {
	if c.To != 0 && (c.Source == wire.Origin || c.Source == wire.Replicated) {
		l.add(owner, wire.KeyState{Slot: c.Key.Slot, Key: hashKey(c.Key), Digest: c.To})
	}
}

func (l *skipLog) add(owner string, state wire.KeyState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next == len(l.votes) {
		l.votes = append(l.votes, skippedVote{})
	}
	l.votes[l.next], l.next = skippedVote{owner, state}, (l.next+1)%maxSkipped
}

// inAddedSlots returns who has which state in the slots that one filter adds to another.
func (l *skipLog) inAddedSlots(before, after *wire.ChangeFilter) map[wire.KeyState][]string {
	if before == nil || after == nil || before.Slots == after.Slots {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	holders := map[wire.KeyState][]string{}
	for _, v := range l.votes {
		if after.Slots.Has(v.state.Slot) && !before.Slots.Has(v.state.Slot) {
			holders[v.state] = append(holders[v.state], v.owner)
		}
	}
	return holders
}

// setFilter replaces the filter. No client has read the slots that it adds, so a state there that a majority has
// is visible without an announcement, unless a client may listen to a prefix of its key.
func (in *inbox) setFilter(filter *wire.ChangeFilter) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for s, holders := range in.skipped.inAddedSlots(in.filter.Swap(filter), filter) {
		id, owners := stateID{s.Key, s.Digest}, in.owners(s.Slot)
		having := passing(owners, func(owner *string) bool { return slices.Contains(holders, *owner) })
		if len(having) >= ring.Majority(len(owners)) && len(filter.Keys) == 0 && in.dedupe.states[id] == nil {
			wakeup.Signal(in.wake)
			in.dedupe.remember(&state{id: id, owners: owners, first: time.Now(), phase: visible})
		}
	}
}
