package tombstone

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/escape"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// auditShare is each member's share of the time between two audits, so that a node of a large cluster
// sends no more messages than one of twenty.
const auditShare = 500 * time.Millisecond

// auditPause returns the time between two audits. It outlasts all messages, relayed ones too.
func auditPause(r *ring.Ring) time.Duration {
	least := SafetyDelay
	if r.HasOtherSites() {
		least *= 2
	}
	return max(least, time.Duration(len(r.Everyone()))*auditShare)
}

// Auditor keeps the replica's [escape.Tracker] current. It adds what passes between this node and others
// (observe.go), and asks all members from time to time what they hold of slots that they do not own.
type Auditor struct {
	self  string
	store *replica.Replica
	peers Peers
	views Views

	mu     sync.Mutex // orders the changes of roster with the ends of audits, and guards contact.last
	saved  []byte     // the checkpoint of the last clean stop, until the first roster
	roster atomic.Pointer[roster]
	synced atomic.Int64 // the drops that have touched their keys before this uptime are on disk
}

// NewAuditor returns an Auditor. All requests to and from peers must pass its Observe.
func NewAuditor(self string, store *replica.Replica, peers Peers, views Views) *Auditor {
	a := &Auditor{self: self, store: store, peers: peers, views: views}
	a.roster.Store(new(roster))
	return a
}

// checkpointFile has the escapes from a clean stop until the next start.
const checkpointFile = "ESCAPES"

// Load takes what Save has left. It must precede all other calls.
func (a *Auditor) Load(dir *storage.Store) (err error) {
	a.saved, err = dir.ConsumeFile(checkpointFile)
	return err
}

// Save keeps the escapes for the next start, which would otherwise charge a member that is down with all slots.
// The node must have stopped talking to its peers.
func (a *Auditor) Save(dir *storage.Store) {
	if r := a.currentRoster(); r.hasOutsiders {
		_ = dir.SaveFile(checkpointFile, a.store.Escapes.Checkpoint(r.view.History.Digest())) // to fail is safe, as to crash is
	}
}

// Run audits until ctx ends.
func (a *Auditor) Run(ctx context.Context) error {
	for pause := SafetyDelay; wakeup.Sleep(ctx, pause) == nil; {
		if r := a.currentRoster(); r.hasOutsiders {
			a.audit(ctx, r)
			pause = auditPause(r.ring)
		}
	}
	return nil
}

// audit asks all members for their reports. One that fails in any way counts as absent.
func (a *Auditor) audit(ctx context.Context, r *roster) {
	began, reports := a.store.Uptime(), map[uint64]escape.Report{}
	_ = forEachNode(maps.Keys(r.members), func(name string) error {
		report, err := a.ask(ctx, r, name)
		a.mu.Lock()
		defer a.mu.Unlock()
		if err == nil {
			reports[r.members[name].actor] = report
		}
		return err
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.roster.Load().ring == r.ring {
		a.store.Escapes.Audit(reports, began, a.store.Uptime())
	}
}

func (a *Auditor) ask(ctx context.Context, r *roster, name string) (escape.Report, error) {
	if name == a.self {
		return a.report(r)
	}
	body, _, err := peer.Ask(ctx, a.peers, name, peer.KindAudit, r.digest(), callLimit)
	if err != nil {
		return escape.Report{}, err
	}
	return escape.DecodeReport(body)
}

// digest is the request of an audit. A member with another history might take itself for an owner.
func (r *roster) digest() []byte {
	return binary.LittleEndian.AppendUint64(nil, r.view.History.Digest())
}

// Serve answers a KindAudit request. It may wait for the disk.
func (a *Auditor) Serve(req *peer.Request, body []byte) {
	if r := a.currentRoster(); r.ring == nil || !slices.Equal(body, r.digest()) {
		req.Fail(peer.CodeNotOwner, errHistory.Error())
	} else if report, err := a.report(r); err != nil {
		req.Fail(peer.CodeFailed, err.Error())
	} else {
		req.Reply(report.Encode())
	}
}

// report returns this node's report, once no crash can bring back a copy that it leaves out.
func (a *Auditor) report(r *roster) (escape.Report, error) {
	began := a.store.Uptime()
	report := escape.Report{Keys: a.store.Pins().All(), Idle: map[uint64]time.Duration{}}
	hints := slices.Concat(a.store.HintAccounts().All(), a.store.HintAccounts().Sites())
	hints = slices.DeleteFunc(hints, (*hint.Owner).IsEmpty)
	for slot := range uint16(ring.Slots) {
		holds := a.store.Slot(slot).Cells > 0 || slices.ContainsFunc(hints, func(o *hint.Owner) bool { return o.Has(slot) })
		if holds && !slices.Contains(r.ring.Lookup(slot).Owners, a.self) {
			report.Slots = append(report.Slots, slot)
		}
	}
	a.mu.Lock()
	now := a.store.Uptime()
	for name, m := range r.members {
		if m.used.Swap(false) {
			m.last = now
		}
		if name != a.self && !a.peers.Up(name) {
			report.Idle[m.actor] = now - m.last
		}
	}
	a.mu.Unlock()
	if time.Duration(a.synced.Load()) <= a.store.Pins().LastTouch() {
		if err := a.store.Sync(); err != nil {
			return escape.Report{}, err
		}
		if len(report.Slots) > 0 { // a drop may have touched its key, and not be stored yet
			began -= pin.QuietPeriod
		}
		a.synced.Store(int64(began))
	}
	return report, nil
}
