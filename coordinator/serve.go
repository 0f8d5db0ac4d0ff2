package coordinator

import (
	"bytes"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file answers other nodes from the local replica.

// ServeRead has the local replica answer another node's read or scan. It refuses the request if this
// node does not own the slots, and may relay a fallback's read to the owners. It never blocks.
func (c *Coordinator) ServeRead(req *peer.Request) {
	if c.RefuseUnowned(req.Kind, req.Body, req) {
		return
	}
	var to route.Answerer = req
	if req.Kind == peer.KindRead {
		to = c.openRead(req.From.Name, req.Body, req)
	}
	if req.Kind == peer.KindRead && wire.IsFallbackRead(req.Body) {
		body := bytes.Clone(req.Body)
		if c.RelayRead(req.From.Name, body, req, func() { c.replica.Serve(req.Kind, body, req.Sent, req) }) {
			return
		}
	}
	if req.Kind == peer.KindRead && wire.IsOrderedRead(req.Body) {
		c.replica.ServeOrderedRead(req.Body, c.leader, to)
		return
	}
	c.replica.Serve(req.Kind, req.Body, req.Sent, to)
}

// openRead takes the revocation that the read of an update names, before the replica answers it. It returns the Answerer
// for the read, which tells the asker if its own epoch is revoked.
func (c *Coordinator) openRead(node string, request []byte, to route.Answerer) route.Answerer {
	epochs := wire.ParseRead(request).Epochs
	if epochs.Revoked != 0 {
		c.Leadership.Hear(node, leadership.Stamp{Revoked: leadership.Epoch(epochs.Revoked)})
	}
	if epochs.Own != 0 && c.Leadership.Epochs().IsRevoked(node, leadership.Epoch(epochs.Own)) {
		return &revokingAnswerer{to, c.Leadership, node}
	}
	return to
}

// OpenCopy returns the request for the replica, and its Answerer, for a copy or a hint that a node has sent. The answer
// says which of that node's epochs are revoked once the copy is stored. So whoever revokes an epoch later sees each copy that
// has passed (rule 5 of package leadership). The Answerer is nil if the copy is not admitted, and has its answer.
func (c *Coordinator) OpenCopy(in quorum.Copy, to route.Answerer) ([]byte, route.Answerer) {
	body, ok := c.Admit(in, to)
	if !ok {
		return nil, nil
	}
	return body, &revokingAnswerer{to, c.Leadership, in.From}
}

// revokingAnswerer adds to an answer which epochs of the asker are revoked.
type revokingAnswerer struct {
	route.Answerer
	leadership *driver.Node
	node       string
}

func (a *revokingAnswerer) Reply(body []byte) {
	a.Answerer.Reply(wire.WithRevoked(uint64(a.leadership.Epochs().Revoked(a.node)), body))
}
