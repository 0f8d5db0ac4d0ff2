package antientropy

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage/version"
)

// Merger merges ring histories into this node's. *gossip.Gossip implements it.
type Merger interface {
	Membership
	Merge(history []byte) (changed bool, err error)
}

// DecommissionOptions configure a Decommission.
type DecommissionOptions struct {
	Self   string
	Clock  *version.Clock // must have observed the ring's history
	Logger *slog.Logger
	// Clients returns how many clients are connected; nil: clients are not waited for.
	Clients func() int
	// Snapshots are those that backups read from this node.
	Snapshots Snapshots
}

// Snapshots is a member's part in backups. *snapshot.Service implements it.
type Snapshots interface {
	// SuspendIfIdle makes the member refuse new snapshots until Resume, unless it holds one.
	SuspendIfIdle() bool
	Resume()
}

// Decommission ends the membership of a node that was asked to leave, once other nodes hold all
// its data. It also removes dead members that have been replaced.
type Decommission struct {
	DecommissionOptions
	store   *replica.Replica
	strays  interface{ Count() int }
	peers   Peers
	members Merger

	idleSince atomic.Int64 // when the node began to wait only for its clients, Unix ns; 0: it still has data or slots
}

// NewDecommission returns a Decommission that does nothing before Run.
func NewDecommission(o DecommissionOptions, store *replica.Replica, strays interface{ Count() int }, peers Peers, members Merger) *Decommission {
	return &Decommission{DecommissionOptions: o, store: store, strays: strays, peers: peers, members: members}
}

const (
	// decommissionPoll is how often a leaving node checks whether it can stop.
	decommissionPoll = 250 * time.Millisecond
	// clientDrainTime is how long a node without data still forwards its clients' requests.
	// Meanwhile load balancers notice that it is not ready, and send the clients elsewhere.
	clientDrainTime = 10 * time.Second
)

// Run ends the membership when it is time to, and returns when ctx ends.
func (d *Decommission) Run(ctx context.Context) error {
	for pace.Sleep(ctx, decommissionPoll) == nil {
		v := d.members.View()
		m, ok := v.Ring.Member(d.Self)
		if ok {
			d.removeReplaced(v, m.Actor)
		}
		if !ok || !m.Leaving || !d.otherMemberAlive(v) || !d.isDrained(v.Ring) {
			d.idleSince.Store(0)
			continue
		}
		if d.idleSince.CompareAndSwap(0, time.Now().UnixNano()) {
			d.Logger.Info("decommission: all data is handed over; stopping once backups have ended and clients have disconnected", "clients have", clientDrainTime)
		}
		if d.Clients != nil && d.Clients() > 0 && time.Since(time.Unix(0, d.idleSince.Load())) < clientDrainTime {
			continue
		}
		if err := d.leaveBetweenBackups(ctx, v, m.Actor); err != nil && ctx.Err() == nil {
			d.Logger.Warn("decommission: cannot announce this node's removal, will try again", "err", err)
		}
	}
	return nil
}

// leaveBetweenBackups announces this node's removal, unless a backup has a snapshot here. That
// snapshot may be older than the handover, so the backup would no longer be consistent without it.
func (d *Decommission) leaveBetweenBackups(ctx context.Context, v *gossip.View, actor uint64) error {
	if !d.Snapshots.SuspendIfIdle() {
		return nil
	}
	err := d.announceRemoval(ctx, v, actor)
	if _, stays := d.members.View().Ring.Member(d.Self); stays {
		d.Snapshots.Resume()
	}
	return err
}

// Idle reports whether the node is about to stop, and only waits for clients and backups.
func (d *Decommission) Idle() bool { return d.idleSince.Load() != 0 }

// removeReplaced removes dead members that were replaced, once other nodes own all their slots.
// Only the first live member does this.
func (d *Decommission) removeReplaced(v *gossip.View, by uint64) {
	for _, m := range v.Ring.Members() {
		if v.Alive[m.Name] && m.Name != d.Self {
			return
		}
		if m.Name == d.Self {
			break
		}
	}
	for _, m := range v.Ring.Members() {
		if !m.Replaced || v.Alive[m.Name] || !ownsNothing(v.Ring, m.Name) {
			continue
		}
		if err := d.members.Add(ring.Event{Kind: ring.Remove, Name: m.Name, By: by}); err != nil {
			d.Logger.Warn("cannot remove a replaced node, will try again", "name", m.Name, "err", err)
			return
		}
		d.Logger.Info("removed a node that was replaced", "name", m.Name)
	}
}

// ownsNothing reports whether a member is neither an owner nor a pending owner of any slot.
func ownsNothing(r *ring.Ring, name string) bool {
	return !slices.ContainsFunc(r.Ranges(), func(s ring.Segment) bool { return s.Preference.Role(name) != ring.None })
}

// otherMemberAlive reports whether another member is alive, and so can learn that this node
// leaves.
func (d *Decommission) otherMemberAlive(v *gossip.View) bool {
	return slices.ContainsFunc(v.Ring.Members(), func(m ring.Member) bool { return m.Name != d.Self && v.Alive[m.Name] })
}

// isDrained reports whether this node has no slots, hints, strays or commit records.
func (d *Decommission) isDrained(r *ring.Ring) bool {
	keeps := func(h hint.Stats) bool { return h.Cells > 0 }
	return ownsNothing(r, d.Self) && d.store.CommitRecords().Len() == 0 && !slices.ContainsFunc(d.store.HintAccounts().Stats(), keeps) && d.strays.Count() == 0
}

// announceRemoval sends the Remove event to all live members, and applies it here last: the
// event stops this node, which could not tell the others afterwards.
func (d *Decommission) announceRemoval(ctx context.Context, v *gossip.View, actor uint64) error {
	// Another member may know an event that makes this node stay.
	for _, m := range v.Ring.Members() {
		if m.Name == d.Self || !d.peers.Up(m.Name) {
			continue
		}
		if knows, err := hasSameHistory(ctx, d.peers, v, m.Name); err != nil || !knows {
			return err
		}
	}
	id := ring.EventID(rand.Uint64())
	h, err := v.History.With(ring.Event{ID: max(id, 1), Time: d.Clock.Now(), Kind: ring.Remove, Name: d.Self, By: actor})
	if err != nil {
		return err
	}
	if _, err := broadcastHistory(ctx, d.peers, v, d.Self, h.Encoded()); err != nil {
		return err
	}
	if _, err = d.members.Merge(h.Encoded()); errors.Is(err, gossip.ErrNotRunning) {
		return nil // this node stops already: it got the event from another node
	}
	return err
}
