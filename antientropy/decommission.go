package antientropy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Merger merges ring histories into this node's. *gossip.Gossip implements it.
type Merger interface {
	Membership
	Merge(history []byte) (changed bool, err error)
	// CommitToLeave rules out that this node's leave is cancelled, unless its history is no longer h.
	CommitToLeave(h *ring.History) error
}

// DecommissionOptions configure a Decommission.
type DecommissionOptions struct {
	Self   string
	Clock  *hlc.Clock // must have observed the ring's history
	Logger *slog.Logger
	// ExpectsClients reports whether clients are connected, or a load balancer may send some; nil: they are not waited for.
	ExpectsClients func() bool
	// Snapshots are those that backups read from this node.
	Snapshots Snapshots
	Commits   Commits
	Registers []Register
	Stalls    *stall.Tracker // nil: none
}

// Register is a member's part in a value that a majority chooses. *register.Register implements it.
type Register interface {
	// NeedsHandover reports whether the members that leave might take the latest value with them.
	NeedsHandover() bool
	HandOver(ctx context.Context) error
}

// Snapshots is a member's part in backups. *snapshot.Service implements it.
type Snapshots interface {
	// SuspendIfIdle makes the member refuse new snapshots until Resume, unless it holds one.
	SuspendIfIdle() bool
	Resume()
}

// Commits are the two-phase commits that a member coordinates. *txn.Participant implements it.
type Commits interface {
	// SuspendCommits waits for those under way, and lets no other begin until ResumeCommits.
	SuspendCommits(ctx context.Context) error
	ResumeCommits()
}

// Decommission ends the membership of a node that was asked to leave, once other nodes hold all
// its data. It also removes dead members that have been replaced.
type Decommission struct {
	DecommissionOptions
	store   *replica.Replica
	strays  interface{ Count() int }
	peers   Peers
	members Merger
	job     stall.Job

	held      int          // strays, hints and in-doubt transactions at the last poll; only Run uses it
	commits   []wire.TxnID // see passCommitBarrier; only Run uses it
	idleSince atomic.Int64 // when the node began to wait only for its clients, Unix ns; 0: it still has data or slots
}

// NewDecommission returns a Decommission that does nothing before Run.
func NewDecommission(o DecommissionOptions, store *replica.Replica, strays interface{ Count() int }, peers Peers, members Merger) *Decommission {
	job := o.Stalls.Job(stall.Leave, "the leave of "+o.Self)
	return &Decommission{DecommissionOptions: o, store: store, strays: strays, peers: peers, members: members, job: job}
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
	for wasLeaving := false; wakeup.Sleep(ctx, decommissionPoll) == nil; {
		v := d.members.View()
		m, ok := v.Ring.Member(d.Self)
		if ok {
			d.removeReplaced(v, m.Actor)
		}
		if m.Leaving && !wasLeaving {
			d.Logger.Info("decommission: this node is leaving, and hands its data over to the others")
		}
		if ok && !m.Leaving && wasLeaving {
			d.Logger.Info("decommission: the leave is cancelled, and this node stays")
		}
		wasLeaving = m.Leaving
		if drained, obstacle := d.checkDrained(v); !drained {
			d.job.EndPass(obstacle)
			d.idleSince.Store(0)
			d.commits = nil
			if ok && !m.Leaving {
				d.Commits.ResumeCommits()
			}
			continue
		}
		if d.idleSince.CompareAndSwap(0, time.Now().UnixNano()) {
			d.job.EndPass(nil)
			d.Logger.Info("decommission: all data is handed over; stopping once backups have ended and clients have disconnected", "drain-time", clientDrainTime)
		}
		if d.ExpectsClients != nil && d.ExpectsClients() && time.Since(time.Unix(0, d.idleSince.Load())) < clientDrainTime {
			continue
		}
		if d.passCommitBarrier() {
			d.job.EndPass(d.leaveBetweenBackups(ctx, v, m.Actor))
		}
	}
	return nil
}

// passCommitBarrier reports whether the commit records that this node held at its first call are gone. It does not wait for
// later ones, because a busy client always has one. Their other holders delete or recover them.
func (d *Decommission) passCommitBarrier() bool {
	open := d.store.CommitRecords().IDs()
	if len(d.commits) > 0 {
		open = slices.DeleteFunc(open, func(id wire.TxnID) bool { return !slices.Contains(d.commits, id) })
	}
	d.commits = open
	return len(open) == 0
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

// checkDrained reports whether this node is leaving, and has no slots, hints, strays or in-doubt transactions.
// There is no obstacle while it sheds them, nor while other members work on its slots: they report their own stalls.
func (d *Decommission) checkDrained(v *gossip.View) (drained bool, obstacle error) {
	if m, ok := v.Ring.Member(d.Self); !ok || !m.Leaving {
		return false, nil
	}
	isUp := func(name string) bool { return name == d.Self || d.peers.Up(name) }
	down := stall.RequireUp(v.Ring.Names(), isUp)
	if !d.otherMemberAlive(v) {
		return false, cmp.Or(down, errors.New("gossip knows of no other live member"))
	}
	if !ownsNothing(v.Ring, d.Self) {
		return false, stall.RequireUp(slices.DeleteFunc(slices.Clone(v.Ring.Names()), func(name string) bool {
			return isUp(name) || len(v.Ring.PendingOf(name))+len(v.Ring.Confirming(name)) == 0
		}), isUp)
	}
	before, strays, records, hints := d.held, d.strays.Count(), d.store.CommitRecords().InDoubt(), 0
	for _, h := range d.store.HintAccounts().Stats() {
		hints += int(h.Cells)
	}
	if d.held = strays + hints + records; d.held == 0 || d.held < before || v.Ring.Changing() {
		return d.held == 0, nil
	}
	return false, cmp.Or(down, fmt.Errorf("it still holds keys of other nodes (%d), hints (%d) or unfinished transactions (%d)", strays, hints, records))
}

// HandOverRegisters returns nil once no value of a register can be lost with this node, which leaves alone or with
// its site (invariant: revocations last). A minority of the voters does not wait, so it can leave while another site is away.
func (d *Decommission) HandOverRegisters(ctx context.Context) error {
	if !slices.ContainsFunc(d.Registers, Register.NeedsHandover) {
		return nil
	}
	// Whoever begins a later round has to know who leaves. A member that is down learns that as it connects.
	v := d.members.View()
	if _, err := broadcastHistory(ctx, d.peers, v, d.Self, v.Ring.Everyone(), v.History); err != nil {
		return err
	}
	for _, r := range d.Registers {
		if err := r.HandOver(ctx); err != nil {
			return err
		}
	}
	return nil
}

// announceRemoval sends the Remove event to all live members, and applies it here last: the
// event stops this node, which could not tell the others afterwards.
func (d *Decommission) announceRemoval(ctx context.Context, v *gossip.View, actor uint64) error {
	// Another member may know an event that makes this node stay.
	for _, m := range v.Ring.Members() {
		if m.Name == d.Self || !d.peers.Up(m.Name) {
			continue
		}
		if knows, err := hasSameHistory(ctx, d.peers, v, m.Name); !knows {
			return cmp.Or(err, fmt.Errorf("%s has a different ring history", m.Name))
		}
	}
	if err := d.HandOverRegisters(ctx); err != nil {
		return err
	}
	if err := d.members.CommitToLeave(v.History); err != nil {
		return err
	}
	// A member that knows of the removal takes slots over without asking this node (invariant: mutual exclusion).
	if err := d.Commits.SuspendCommits(ctx); err != nil {
		return err
	}
	id := ring.EventID(rand.Uint64())
	h, err := v.History.With(ring.Event{ID: max(id, 1), Time: d.Clock.Now(), Kind: ring.Remove, Name: d.Self, By: actor})
	if err != nil {
		return err
	}
	if _, err := broadcastHistory(ctx, d.peers, v, d.Self, v.Ring.Members(), h); err != nil {
		return err
	}
	if _, err = d.members.Merge(h.Encoded()); errors.Is(err, gossip.ErrNotRunning) {
		return nil // this node stops already: it got the event from another node
	}
	return err
}
