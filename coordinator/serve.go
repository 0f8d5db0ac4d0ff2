package coordinator

import (
	"bytes"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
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
	if req.Kind == peer.KindRead {
		c.hearRevoked(req.From.Name, req.Body)
	}
	if req.Kind == peer.KindRead && wire.IsFallbackRead(req.Body) {
		body := bytes.Clone(req.Body)
		if c.RelayRead(req.From.Name, body, req, func() { c.replica.Serve(req.Kind, body, req.Sent, req) }) {
			return
		}
	}
	if req.Kind == peer.KindRead && wire.IsOrderedRead(req.Body) {
		c.replica.ServeOrderedRead(req.Body, c.leader, req)
		return
	}
	c.replica.Serve(req.Kind, req.Body, req.Sent, req)
}

// hearRevoked takes the revocation that a read names, before the replica answers it.
func (c *Coordinator) hearRevoked(node string, request []byte) {
	if term := wire.ParseRead(request).Revoked; term != 0 {
		c.Leadership.Hear(node, leadership.Stamp{Revoked: leadership.Term(term)})
	}
}

// WithRevoked returns the Answerer for a copy that a node has sent. The answer says which of that node's terms are revoked
// once the copy is stored. So whoever revokes a term later sees each copy that has passed (rule 5 of package leadership).
func (c *Coordinator) WithRevoked(node string, to route.Answerer) route.Answerer {
	return &copyAnswerer{to, c.Leadership, node}
}

type copyAnswerer struct {
	route.Answerer
	leadership *driver.Node
	node       string
}

func (a *copyAnswerer) Reply(body []byte) {
	a.Answerer.Reply(wire.WithRevoked(uint64(a.leadership.Terms().Revoked(a.node)), body))
}
