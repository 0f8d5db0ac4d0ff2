package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Why a push/pull is not merged.
var (
	errJoining   = errors.New("that node has not joined a cluster yet")
	errNameInUse = errors.New("the name of this node is in use")
	errDuplicate = errors.New("it knows another process that acts as the same member")
)

// delegate implements memberlist's callbacks. Most of them run with memberlist's lock held, so
// they only read memory and leave messages in the inbox.
type delegate struct {
	inbox           *inbox
	queue           *memberlist.TransmitLimitedQueue
	view            func() *View
	checkCompatible func(Meta) error // Options.CheckCompatible
	listen          string           // the address that memberlist advertises
	log             *slog.Logger

	votes    chan<- vote
	diverged chan<- divergence
	offers   chan struct{} // capacity 1: a new node was offered a history
	beacons  beacons

	mu         sync.Mutex
	self       Meta
	encoded    []byte
	candidate  uint64 // the cluster that this node is about to join, while self has none
	member     Meta   // a live one of that cluster
	foreign    map[uint64]ForeignCluster
	newcomers  map[string]newcomer
	joinErrors map[string]error // why this node cannot join, by the address of the other node
}

func (d *delegate) setSelf(m Meta) error {
	b, err := m.Encode()
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.self, d.encoded = m, b
	return nil
}

// clusterID returns the cluster that this node belongs to, or is about to join.
func (d *delegate) clusterID() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.self.Cluster != 0 {
		return d.self.Cluster
	}
	return d.candidate
}

// forgetCandidate lets a new node join the cluster of whichever node answers next.
func (d *delegate) forgetCandidate() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.candidate, d.member = 0, Meta{}
}

// lastMember returns a live member of the cluster that this node is about to join.
func (d *delegate) lastMember() (Meta, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.member, d.member.Cluster != 0
}

// takeJoinErrors returns, and forgets, the errors that have kept this node from joining, by the
// address of the other node: a *NameTakenError, which may be temporary, a *newcomerError, or a
// fatal error.
func (d *delegate) takeJoinErrors() map[string]error {
	d.mu.Lock()
	defer d.mu.Unlock()
	outs := d.joinErrors
	d.joinErrors = nil
	return outs
}

// hasJoinError reports whether takeJoinErrors would return an error for an address.
func (d *delegate) hasJoinError(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.joinErrors[addr] != nil
}

// addJoinError records why a node keeps this one from joining. d.mu is held.
func (d *delegate) addJoinError(p *memberlist.Node, why error) {
	if d.joinErrors == nil {
		d.joinErrors = map[string]error{}
	}
	if len(d.joinErrors) < maxNodes {
		d.joinErrors[p.Address()] = why
	}
}

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.encoded
}

// NotifyMsg implements memberlist.Delegate: an event that was broadcast, a vote or a beacon.
func (d *delegate) NotifyMsg(b []byte) {
	if len(b) > 0 && b[0] == beaconFormat {
		d.beacons.reset(string(b[1:]))
		return
	}
	if !isVote(b) {
		d.receive(bytes.Clone(b))
		return
	}
	v, err := decodeVote(bytes.Clone(b))
	if err != nil {
		d.log.Debug("cannot decode a Paxos message", "err", err)
		return
	}
	select {
	case d.votes <- v:
	default:
	}
}

// MergeRemoteState implements memberlist.Delegate: a whole history, or its digest. If the
// digests differ, each of the two nodes sends the other what that may lack.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	summary, b := cutSummary(b)
	cluster, digest, addr, ok := decodeDigest(b)
	if !ok {
		d.receive(b)
		return
	}
	if cluster != d.clusterID() || digest == d.view().History.Digest() {
		return
	}
	select {
	case d.diverged <- divergence{addr, summary}:
	default: // the next push/pull sees it too
	}
}

func (d *delegate) receive(b []byte) {
	if own := d.view().History.Encoded(); len(own) > 0 && bytes.HasSuffix(b, own) {
		return // nearly always: comparing a large cluster's history is faster than reading it
	}
	cluster, h, err := decodeState(b)
	switch {
	case err != nil:
	case h.Len() == 0 || h.Digest() == d.view().History.Digest():
		return
	case cluster != d.clusterID():
		err = fmt.Errorf("%w: %016x", ring.ErrForeignCluster, cluster)
	default:
		err = d.inbox.putEvents(h)
		wakeup.Signal(d.offers)
	}
	if err != nil {
		d.log.Debug("ignoring a gossip message", "err", err)
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.queue.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(join bool) []byte {
	v := d.view()
	if !join && v.Ring != nil {
		return encodeSummary(v.History, d.listen)
	}
	return encodeState(v.History.Cluster(), v.History)
}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.recordLiveness(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.recordLiveness(n, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.recordLiveness(n, false) }

func (d *delegate) recordLiveness(n *memberlist.Node, alive bool) {
	d.mu.Lock()
	self := d.self.Name
	d.mu.Unlock()
	if n.Name != self {
		d.inbox.putNode(n, alive)
	}
}

// NotifyMerge implements memberlist.MergeDelegate: it keeps clusters apart before anything
// of the other one is merged. A joining node gets an answer, but is not merged before it
// has joined.
func (d *delegate) NotifyMerge(peers []*memberlist.Node) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	ours := d.self.Cluster
	if ours == 0 {
		ours = d.candidate
	}
	for _, p := range peers {
		if p.State == memberlist.StateDead || p.State == memberlist.StateLeft {
			continue
		}
		m, err := DecodeMeta(p.Meta)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", p.Name, err)
		case m.Cluster == 0:
			if m.Actor != d.self.Actor {
				d.recordNewcomer(m, p.Address())
			}
			if d.self.Cluster == 0 && m.Actor != d.self.Actor {
				d.addJoinError(p, &newcomerError{Name: m.Name, Addr: p.Address(), sameName: m.Name == d.self.Name})
			}
			return fmt.Errorf("%s: %w", p.Name, errJoining)
		case ours == 0:
			ours = m.Cluster
		case m.Cluster != ours:
			d.recordForeign(m.Cluster, peers)
			return fmt.Errorf("%w: %s belongs to %016x, this node to %016x", ring.ErrForeignCluster, p.Name, m.Cluster, ours)
		}
		if isDuplicate(d.view(), p, &m) {
			return fmt.Errorf("%w: %s at %s", errDuplicate, p.Name, p.Address())
		}
		if d.self.Cluster == 0 && d.checkCompatible != nil && p.Name != d.self.Name {
			if err := d.checkCompatible(m); err != nil {
				d.addJoinError(p, fatal{err})
				return err
			}
		}
		if d.self.Cluster == 0 && p.Name == d.self.Name && m.Actor != d.self.Actor && p.Address() != d.listen {
			d.addJoinError(p, &NameTakenError{Name: p.Name, Actor: m.Actor, Addr: p.Address()})
			return fmt.Errorf("%w: by the node at %s", errNameInUse, p.Address())
		}
		if d.self.Cluster == 0 && p.Name != d.self.Name && p.State == memberlist.StateAlive {
			d.member = m
		}
	}
	d.candidate = ours
	return nil
}

// isDuplicate reports whether the remote side lists, as alive, a different process under the
// name of a member that is alive here. If the member has only moved, this ends as soon as all
// members have noticed. Otherwise one side runs on copies of data directories, and its events,
// such as the removal of a member, must not reach the other side.
func isDuplicate(v *View, p *memberlist.Node, m *Meta) bool {
	known := v.Members[p.Name]
	return v.Alive[p.Name] && known.Start != 0 && m.Start != 0 && known.Start != m.Start &&
		known.Cluster == m.Cluster && known.GossipAddr != m.GossipAddr
}

// NotifyAlive implements memberlist.AliveDelegate: it rejects nodes of other clusters, and
// nodes without one. It accepts rumours about this node itself, so that memberlist can refute
// them.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	d.mu.Lock()
	self := d.self.Name
	d.mu.Unlock()
	if n.Name == self {
		return nil
	}
	m, err := DecodeMeta(n.Meta)
	switch {
	case err != nil:
		return err
	case m.Name != n.Name:
		return fmt.Errorf("%w: %q calls itself %q", ErrBadMeta, n.Name, m.Name)
	case m.Cluster == 0:
		return errJoining
	case m.Cluster != d.clusterID():
		return fmt.Errorf("%w: %016x", ring.ErrForeignCluster, m.Cluster)
	}
	return nil
}

// NotifyConflict implements memberlist.ConflictDelegate. Which of two nodes
// has the name is decided by the history, not here.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.log.Debug("two nodes under one name", "name", existing.Name, "at", existing.Address(), "and", other.Address())
}

// eventBroadcast is an event that is being gossiped. No two are the same.
type eventBroadcast []byte

func (eventBroadcast) Invalidates(memberlist.Broadcast) bool { return false }

func (b eventBroadcast) Message() []byte { return b }

func (eventBroadcast) Finished() {}

// UniqueBroadcast implements memberlist.UniqueBroadcast.
func (eventBroadcast) UniqueBroadcast() {}
