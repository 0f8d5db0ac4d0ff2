package gossip

import (
	"context"
	"math/rand/v2"
	"net"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring"
)

// divergence is a member whose history differs.
type divergence struct {
	addr string
	has  ring.Summary // nil: unknown
}

// bulkSender sends over TCP what is too big for a gossip packet: large events, and the
// difference to members whose history differs.
type bulkSender struct {
	g    *Gossip
	list *memberlist.Memberlist
}

func (c *bulkSender) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case other := <-c.g.diverged:
			h := c.g.View().History
			if lacking := h.Beyond(other.has); lacking != nil {
				c.send(memberlist.Address{Addr: other.addr}, encodeState(h.Cluster(), lacking))
			}
		case b := <-c.g.bigEvents:
			var to []memberlist.Address
			if err := c.g.onLoop(func(loop *stateLoop) error { to = loop.liveAddresses(); return nil }); err != nil {
				return nil
			}
			for _, a := range pickReceivers(to) {
				c.send(a, b)
			}
		}
	}
}

// pickReceivers returns the members that a big event is sent to: all other members, or a few at
// random if there are many. Each receiver relays the event in the same way, so hardly any
// member is missed. Push/pull reaches the rest.
func pickReceivers(others []memberlist.Address) []memberlist.Address {
	if len(others) <= largeCluster {
		return others
	}
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:reconnectFanout]
}

func (c *bulkSender) send(a memberlist.Address, b []byte) {
	host, port, ok := splitAddr(a.Addr)
	if !ok {
		return
	}
	n := &memberlist.Node{Name: a.Name, Addr: net.ParseIP(host), Port: port}
	if err := c.list.SendReliable(n, b); err != nil {
		c.g.log.Debug("cannot send events, push/pull will deliver them", "to", a.Addr, "err", err)
	}
}
