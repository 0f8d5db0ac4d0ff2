package node

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// This file is about changes of the members. The node passes on what operators ask for,
// and makes sure that no node works with an old history.

// versionSeat is the version of the protocol between nodes that brought wire.KindFencing.
const versionSeat peer.Version = 3

// greet merges the history of a peer that this node has just connected to. Owners may have
// changed while the two were not connected, and this node would still ask the old ones.
func (n *Node) greet(who peer.Identity, v peer.Version, ask func(kind uint8, body []byte) ([]byte, error)) error {
	defer n.coordinator.Met()
	n.failures.forget(who.Name)
	if v >= versionSeat && n.seats.start() != 0 {
		if err := n.seats.introduce(who, ask); err != nil {
			return err
		}
	}
	if v >= versionClock {
		n.hearClock(who, ask)
	}
	if v >= versionShelf {
		if err := n.shelves.compare(ask); err != nil { // keepShelves does it again
			n.log.Debug("scripts and functions cannot be compared", "with", who.Name, "err", err)
		}
	}
	history, err := ask(wire.KindGreet, binary.LittleEndian.AppendUint64(nil, n.gossip.View().History.Digest()))
	if err != nil || len(history) == 0 {
		return err
	}
	if _, err = n.gossip.Merge(history); errors.Is(err, gossip.ErrNotRunning) {
		return nil // this node stops
	}
	return err
}

// serveGreet answers another node's greet with the history, or with nothing if both nodes
// know the same history.
func (n *Node) serveGreet(req *peer.Request) {
	h := n.gossip.View().History
	if len(req.Body) == 8 && binary.LittleEndian.Uint64(req.Body) == h.Digest() {
		req.Reply(nil)
		return
	}
	req.Reply(h.Encoded())
}

// refuseRemoved fails the request of a node that was removed, and reports whether it did.
// Such a node may only greet, which tells it of its removal. A node that has left by itself
// is not refused: it still finishes the commands of its last clients.
func (n *Node) refuseRemoved(req *peer.Request) bool {
	gone, ok := n.gossip.View().Ring.Removed(req.From.Actor)
	if !ok || gone.By == gone.Name || req.Kind == wire.KindGreet {
		return false
	}
	req.Fail(codeRemoved, gone.Name+" is no member of this cluster any more")
	return true
}

// moving says who is leaving, and whether owners are changing.
func moving(r *ring.Ring) []string {
	var out []string
	for _, m := range r.Members() {
		if m.Leaving {
			out = append(out, m.Name+" is leaving")
		}
	}
	if r.Changing() {
		out = append(out, "slots are changing hands")
	}
	return out
}

// Change carries out a change of the members that an operator asks for.
func (c cluster) Change(ctx context.Context, m gossip.Change) error {
	if c.n.gossip.View().Ring == nil {
		return coordinator.ErrLoading
	}
	m.W = c.n.cfg.W
	err := c.n.gossip.Change(m)
	if err == nil && m.Kind == ring.Leave {
		err = c.n.checkLeave(ctx, m.Name)
	}
	if err == nil && m.Kind == ring.Replace && m.To == m.Name {
		err = c.n.checkCancel(ctx, m.Name)
	}
	return refusal(err)
}

// checkLeave fails with a *gossip.RefusedError if a member that was asked to leave stays after
// all: another one may have been asked at the same moment, through another member. So checkLeave
// first asks the members for their histories. A change that a member is asked for after
// its answer has a later time than this leave, and gives way to it.
func (n *Node) checkLeave(ctx context.Context, name string) error {
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if m, ok := n.gossip.View().Ring.Member(name); !ok || m.Leaving {
		return nil
	}
	return &gossip.RefusedError{Reason: name + " stays: another member was asked to leave, or was removed, at the same moment, and too few would be left without both: let another node join first, or say --force"}
}

// checkCancel fails with a *gossip.RefusedError if a member was replaced although its replacement
// was cancelled: the new node may have joined at the same moment.
func (n *Node) checkCancel(ctx context.Context, name string) error {
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if m, ok := n.gossip.View().Ring.Member(name); ok && !m.Leaving {
		return nil
	}
	return &gossip.RefusedError{Reason: name + " has been replaced already: the new node has just joined"}
}

// catchUp merges the histories of the other members that can be reached.
func (n *Node) catchUp(ctx context.Context) error {
	v := n.gossip.View()
	up := slices.DeleteFunc(n.others(v.Ring), func(name string) bool { return !n.peers.Up(name) })
	digest := binary.LittleEndian.AppendUint64(nil, v.History.Digest())
	// Who has the same history, or does not answer, is left out: its history comes later.
	for _, history := range n.ask(ctx, up, wire.KindGreet, digest, statusTimeout) {
		if _, err := n.gossip.Merge(history); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// refusal makes sure that a client is told why its change was refused.
func refusal(err error) error {
	if refused := (*gossip.RefusedError)(nil); errors.As(err, &refused) {
		return resp.Refusal{Err: refused}
	}
	return err
}
