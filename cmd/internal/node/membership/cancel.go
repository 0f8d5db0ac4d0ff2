package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file passes the cancellation of a leave on to the leaving member, which alone knows whether it
// comes too late (ring/gossip/departure.go).

// stayTimeout bounds the wait for the leaving member's decision.
const stayTimeout = 3 * time.Second

// checkMayStay fails with a *gossip.RefusedError if a member's leave cannot be cancelled now.
func (m *Manager) checkMayStay(name string) error {
	if name != m.opt.Mesh.Self && !m.opt.Mesh.Peers.Up(name) {
		return &gossip.RefusedError{Reason: name + " is down, and only it can cancel its leave: start it again. If it is gone for good, let another node join, and remove it"}
	}
	return nil
}

// cancelLeave returns when a member has stored that it stays, and this node knows that.
func (m *Manager) cancelLeave(ctx context.Context, change gossip.Change) error {
	if change.Name == m.opt.Mesh.Self {
		return m.stay()
	}
	if _, err := m.plannedEvent(change); err != nil {
		return err
	}
	history, _, err := peer.Ask(ctx, &m.opt.Mesh.Peers, change.Name, peer.KindStay, m.opt.Mesh.View().History.Encoded(), stayTimeout)
	if remote, ok := errors.AsType[*peer.RemoteError](err); ok && remote.Code == codeRefused {
		return &gossip.RefusedError{Reason: remote.Text}
	} else if err != nil {
		return dispatch.Refusal{Err: fmt.Errorf("it is not known whether %s stays: see dynaring cluster status, and try again (%w)", change.Name, err)}
	}
	_, err = m.opt.Mesh.Gossip.Merge(history)
	return err
}

// stay cancels this node's own leave.
func (m *Manager) stay() error {
	change := gossip.Change{Kind: ring.Stay, Name: m.opt.Mesh.Self}
	if _, err := m.plannedEvent(change); err != nil {
		return err
	}
	return m.opt.Mesh.Gossip.Change(change)
}

// ServeStay cancels this node's leave, and answers with its history. The request has the sender's history,
// because this node may not have heard of the leave yet.
func (m *Manager) ServeStay(req *peer.Request, history []byte) {
	_, err := m.opt.Mesh.Gossip.Merge(history)
	if err == nil {
		err = m.stay()
	}
	if refused, ok := errors.AsType[*gossip.RefusedError](err); ok {
		req.Fail(codeRefused, refused.Reason)
	} else if err != nil {
		req.Fail(codeHistory, err.Error())
	} else {
		req.Reply(m.opt.Mesh.View().History.Encoded())
	}
}
