package readiness

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// This file is all that nodes before peer.VersionHealth need besides health checks, and goes with that gate. They send
// their heartbeats as requests of their own in every round, and take this node's from the answers.

// flagHidden says that the level is Ready, whatever the first byte says.
const flagHidden = 2

func decodeOlderHeartbeat(b []byte) (h heartbeat, ok bool) {
	if h, ok = decodeHeartbeat(b); ok && b[1]&flagHidden != 0 {
		h.level = Ready
	}
	return h, ok
}

// ServeHeartbeat records an older node's heartbeat, and answers with this node's. A nil monitor is always Out.
func (m *Monitor) ServeHeartbeat(req *peer.Request) {
	var own heartbeat
	if h, ok := decodeOlderHeartbeat(req.Body); ok && m != nil {
		m.record(req.From.Name, h, req.Body[heartbeatBytes:])
		m.update(func(t *tracker) { own = t.own })
		// The node reads news only from requests, and has lost them if it has restarted.
		if said := m.publish(); len(said) > len(req.Body) {
			m.opts.Mesh.Peers.Call(req.From.Name, peer.Foreground, peer.KindHeartbeat, said, time.Now().Add(roundTime), func(peer.Reply) {})
		}
	}
	req.Reply(own.encode())
}

func (m *Monitor) tellOlderNodes(ctx context.Context, nodes []string, said []byte) {
	peers := &m.opts.Mesh.Peers
	older := slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return peers.Speaks(name, peer.VersionHealth) })
	m.opts.Mesh.Ask(ctx, older, peer.KindHeartbeat, said, roundTime*silentRounds)
}
