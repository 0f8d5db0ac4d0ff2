package escape

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Audits is how many audits in a row must find no copy of a key. The first may come before the copy has
// arrived. Members answer at different moments, so one more may miss a commit record as it becomes a stray.
const Audits = 3

// Tracker holds the escaped keys of one replica. Members go by the IDs of their actors. Until
// SetMembers, all keys have escaped. It is pure, and its methods may be used concurrently.
type Tracker struct {
	mu      sync.Mutex
	recent  [Audits]set // since the last audit, and between the earlier ones
	members map[uint64]*member
	absent  []*member // those that have not answered since the last audit began, or since SetMembers
}

type member struct {
	actor   uint64
	audited time.Duration // when the last audit began that it has answered; 0: none
	missed  bool          // the last audit
	charged set           // what it may hold while it is absent
	// charges is how many more audits charge it. It gets no further copies once nobody has contact with it.
	charges int
}

// Add records that whole slots and single keys have passed between this node and one that does not own them.
func (t *Tracker) Add(slots []uint16, keys ...pin.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent[0].add(slots, keys)
}

// SetMembers sets the members, this node included. Any of them may hold any key of the unknown slots:
// those whose owners have changed, or that nobody has tracked so far.
func (t *Tracker) SetMembers(actors []uint64, unknown []uint16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all set
	all.add(unknown, nil)
	former := t.members
	t.members, t.absent = map[uint64]*member{}, nil
	for _, actor := range actors {
		m := former[actor]
		if delete(former, actor); m == nil {
			m = &member{actor: actor}
		}
		m.charged.merge(all)
		m.charges = Audits // a member that has gone cannot report its contacts
		t.members[actor], t.absent = m, append(t.absent, m)
	}
	for _, m := range former {
		t.recent[0].merge(m.charged) // it may have passed them on
	}
}

// Audit takes the reports of the members that have answered an audit. It began at this node's uptime
// began, at least [pin.QuietPeriod] after the end of the last one, and has ended now.
func (t *Tracker) Audit(reports map[uint64]Report, began, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.absent = nil
	for actor, m := range t.members {
		if _, answered := reports[actor]; !answered {
			t.absent, m.missed = append(t.absent, m), true
		}
	}
	var found set
	for actor, r := range reports {
		m := t.members[actor]
		for _, absent := range t.absent {
			if m.audited == 0 || r.Idle[absent.actor] <= now-m.audited {
				absent.charges = Audits
			}
		}
		found.add(r.Slots, r.Keys)
		found.merge(m.charged) // it may have passed them on
		*m = member{actor: actor, audited: began, charges: Audits}
	}
	for _, m := range t.absent {
		if m.charges > 0 {
			m.charges--
			for _, s := range append(t.recent[:], found) {
				m.charged.merge(s)
			}
		}
	}
	copy(t.recent[1:], t.recent[:])
	t.recent[0] = found
}

// HasEscaped reports whether a member that does not own a key may hold a version that its cell has seen.
func (t *Tracker) HasEscaped(k wire.Key, cell *version.Cell) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := pin.KeyOf(k.DB, k.Key)
	if len(t.members) == 0 || slices.ContainsFunc(t.recent[:], func(s set) bool { return s.has(k.Slot, key) }) {
		return true
	}
	var writers []vclock.Actor // a client's context can name a write that no node here has seen
	if cell != nil && len(t.absent) > 0 {
		writers = cell.Actors()
	}
	return slices.ContainsFunc(t.absent, func(m *member) bool {
		return m.charged.has(k.Slot, key) || m.missed && slices.ContainsFunc(writers, func(a vclock.Actor) bool { return a.ID == m.actor })
	})
}
