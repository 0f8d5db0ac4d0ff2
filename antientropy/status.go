package antientropy

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
)

// Status is one node's report of its peers, its outstanding background work, and what
// anti-entropy has done so far. It is the answer to KindStatus. The JSON keys are part of the
// protocol between nodes.
type Status struct {
	Node    string
	Now     int64           // its wall clock, Unix ms
	History uint64          // digest of its ring history
	Peers   map[string]bool // whether each other member is up

	// Uptime is for how long its process has run; 0 from releases before 0.10.0.
	Uptime time.Duration `json:",omitempty"`

	// Incompatible explains, by name, why a member is incompatible: no common protocol version, or a
	// refused certificate. It also lists other clusters that this node has met.
	Incompatible map[string]string `json:"Apart,omitempty"`

	// DownReasons says why members are not up: PeerConnecting, PeerOtherSecret or PeerIncompatible.
	DownReasons map[string]string `json:"Sights,omitempty"`

	// Silent are the members that neither answer this node nor refuse its connections.
	Silent []string `json:",omitempty"`

	// Failures are the errors that members reported before they stopped, by name.
	Failures map[string]string `json:",omitempty"`

	// Resyncs lists the other owners that have just become reachable again. Either side may
	// still lack writes that the other has.
	Resyncs map[string]Resync `json:"Reunions,omitempty"`

	Hints     []hint.Stats  // kept for others
	Records   int           `json:",omitempty"` // commit records: transactions that may not be fully applied yet
	Strays    int           // cells in slots of others
	Unsynced  int           `json:"Unstepped"` // (slot, other owner) pairs not known to be in sync since the slot's last change
	Lag       time.Duration // for how long the oldest of those has been so
	Pending   int           `json:"Coming"` // slots of which this node is a pending owner
	Pulled    int           // of those, received so far
	Rebalance Progress      `json:"Takeover"` // zero if there is nothing to pull

	// Missed says, by other owner, for how long it has lacked a change of a slot: since it was down,
	// or could not be repaired. See LagOf.
	Missed map[string]time.Duration `json:",omitempty"`

	// Condition is one word: ok, or why the node cannot serve. Reason explains it in a
	// sentence.
	Condition, Reason string `json:",omitempty"`

	// Certificate says what to do about this node's certificate if it expires soon.
	Certificate string `json:",omitempty"`

	// PeerTLS says that this node has certificates for TLS between nodes, and PlainPeers which
	// peers are connected without TLS all the same. TLSTransition is --peer-tls-transition.
	PeerTLS, TLSTransition bool     `json:",omitempty"`
	PlainPeers             []string `json:",omitempty"`

	// UsersVersion counts the changes to users that the node knows. UsersUnsettled: the members
	// have yet to vote on the users, for example because one of them is new.
	// UsersStale: since its start, the node has reached too few members to know of all changes.
	UsersVersion   uint64 `json:",omitempty"`
	UsersStale     bool   `json:",omitempty"`
	UsersUnsettled bool   `json:",omitempty"`

	// UsersFile says why the users of the node's file are not in force, if anything is left to do.
	// UsersFileDue: the node will apply the file by itself.
	UsersFile    string `json:",omitempty"`
	UsersFileDue bool   `json:",omitempty"`

	// Disk is set while this node's disk hangs: it says for how long, and what to do.
	Disk string `json:",omitempty"`

	// Data is the bytes of live data, and MaxData their bound; 0: none. Bound is set while the node
	// cannot hold that bound: it says why, and what to do.
	Data, MaxData int64  `json:",omitempty"`
	Bound         string `json:",omitempty"`

	// AddrMode and Databases are settings that have to be the same on all members; zero from releases
	// before 0.10.0.
	AddrMode  string `json:",omitempty"`
	Databases int    `json:",omitempty"`

	// Tasks are what the node leaves for the operator to do, a word for each.
	Tasks []string `json:",omitempty"`

	// Clock is set while this node's clock is skewed: it says by how much, and what to do.
	Clock string `json:",omitempty"`

	// Reads are the keys that this node has read for clients, by how many versions they
	// had: none or one, two, three, more.
	Reads []uint64 `json:",omitempty"`

	LastFull        map[string]time.Time // by other owner: when all shared slots were last in sync
	Exchange        ExchangeStatus
	Scrub           ScrubStatus
	Damage          damage.Stats
	Tombstones      tombstone.Status `json:"Collect"`
	Handoff         HandoffStatus
	ReturnedStrays  StraysStatus `json:"Returned"`
	BackgroundShare float64      `json:"Slices"` // share of the highest background rate that is granted now, up to 1
	Rate            float64      // the same in bytes a second
	Stored          uint64       // bytes on disk; 0 where there are no cells

	// DiskFree and DiskSize are bytes of the file system. Both are 0 if they are not known.
	DiskFree, DiskSize uint64 `json:",omitempty"`
}

// Why a member is not up.
const (
	// PeerConnecting: one of the two has only just started, or joined.
	PeerConnecting = "connecting"
	// PeerOtherSecret: the node at its address has another cluster secret.
	PeerOtherSecret = "other-secret"
	// PeerIncompatible: it runs, and Status.Incompatible says why the two cannot connect.
	PeerIncompatible = "apart"
)

// Resync is how many of their shared slots two owners have compared since they reconnected.
// Until all are done, either may lack what was written meanwhile.
type Resync struct{ Slots, Done int }

// typicalMaxRate is about how many bytes a second a node pulls when nothing slows it down.
const typicalMaxRate = 64 << 20

// ExpectedRate returns how many bytes a second background work may be expected to move on the
// node now.
func (s *Status) ExpectedRate() float64 { return min(s.Rate, typicalMaxRate) }

// LagOf returns the age of the oldest write on the node that a peer has missed, and is not known to
// have got since, by hinted handoff or by anti-entropy.
func (s *Status) LagOf(peer string) time.Duration {
	lag := s.Missed[peer]
	for _, h := range s.Hints {
		if h.Owner == peer && h.Cells > 0 {
			lag = max(lag, s.HintAge(h.Oldest))
		}
	}
	return lag
}

// Encode returns the status as nodes send it to each other.
func (s *Status) Encode() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic("antientropy: a status that cannot be written: " + err.Error()) // it holds plain values only
	}
	return b
}

// DecodeStatus parses the output of Encode. It ignores fields that a newer version has added.
func DecodeStatus(b []byte) (s Status, err error) {
	if err := json.Unmarshal(b, &s); err != nil {
		return Status{}, fmt.Errorf("%w: a node's status: %w", wire.ErrMalformed, err)
	}
	return s, nil
}

// FillStatus fills in the exchange's part of a status. s.Peers must be set already.
func (e *Exchange) FillStatus(s *Status) {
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
	s.Resyncs, s.Missed = e.schedule.resyncs(s.Peers), e.schedule.missedFor(now)
	for name, p := range e.schedule.plans {
		if p.fullySynced != never {
			s.LastFull[name] = wall.Add(p.fullySynced - now)
		}
	}
}
