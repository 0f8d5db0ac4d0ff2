package antientropy

import (
	"time"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/antientropy/tombstone"
)

// Status is a node's outstanding background work, and what anti-entropy has done so far. Nodes send
// it to each other as a part of their status, so the JSON keys are part of the protocol.
type Status struct {
	// Resyncs lists the other owners that have just become reachable again. Either side may
	// still lack writes that the other has.
	Resyncs map[string]Resync `json:"Reunions,omitempty"`

	Strays    int           // cells in slots of others
	Unsynced  int           `json:"Unstepped"` // (slot, other owner) pairs not known to be in sync since the slot's last change
	Lag       time.Duration // for how long the oldest of those has been so
	Pending   int           `json:"Coming"` // slots of which this node is a pending owner
	Pulled    int           // of those, received so far
	Rebalance Progress      `json:"Takeover"` // zero if there is nothing to pull

	// Missed says, by other owner, for how long it has lacked a change of a slot: since it was down,
	// or could not be repaired.
	Missed map[string]time.Duration `json:",omitempty"`

	Stalls []stall.Stall `json:",omitempty"`

	LastFull        map[string]time.Time // by other owner: when all shared slots were last in sync
	Exchange        ExchangeStatus
	Scrub           ScrubStatus
	Tombstones      tombstone.Status `json:"Collect"`
	Handoff         HandoffStatus
	ReturnedStrays  StraysStatus `json:"Returned"`
	BackgroundShare float64      `json:"Slices"` // share of the highest background rate that is granted now, up to 1
	Rate            float64      // the same in bytes a second
}

// Resync is how many of their shared slots two owners have compared since they reconnected.
// Until all are done, either may lack what was written meanwhile.
type Resync struct{ Slots, Done int }

// typicalMaxRate is about how many bytes a second a node pulls when nothing slows it down.
const typicalMaxRate = 64 << 20

// ExpectedRate returns how many bytes a second background work may be expected to move on the
// node now.
func (s *Status) ExpectedRate() float64 { return min(s.Rate, typicalMaxRate) }

// FillStatus fills in the exchange's part of a status. up says which other members are up.
func (e *Exchange) FillStatus(s *Status, up map[string]bool) {
	c := &e.counts
	s.Exchange = ExchangeStatus{
		Compared: c.compared.Load(), Differed: c.differed.Load(),
		Sent: c.sent.Load(), Received: c.received.Load(), Bytes: c.bytes.Load(),
	}
	s.LastFull = map[string]time.Time{}
	if e.views.View().Ring == nil {
		return
	}
	wall, now := time.Now(), e.store.Uptime()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.updateSchedule(now) // a peer that has only just come back may lack writes
	s.Unsynced, s.Lag = e.schedule.countUnsynced(now, e.store)
	s.Resyncs, s.Missed = e.schedule.resyncs(up), e.schedule.missedFor(now)
	for name, p := range e.schedule.plans {
		if p.fullySynced != never {
			s.LastFull[name] = wall.Add(p.fullySynced - now)
		}
	}
}

// Unsynced returns how many slots are not known to be in sync with some peers, and for how long.
func (e *Exchange) Unsynced(peers []string) (int, time.Duration) {
	now := e.store.Uptime()
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(peers) == 0 {
		return 0, 0
	}
	return e.schedule.countUnsynced(now, e.store, peers...)
}
