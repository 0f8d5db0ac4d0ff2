package readiness

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/slottable"
	"github.com/dynaring/dynaring/resp/sentinel"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// tellTimeout is how long a client waits for a node to hear of its master name. Clients give a Sentinel 200 ms.
	tellTimeout = 100 * time.Millisecond
)

// Options configure a [Monitor].
type Options struct {
	Mesh     *mesh.Mesh
	Sentinel *sentinel.Server
	Health   *health.Checker
	Replicas bool // the Sentinel lists replicas
	// DisconnectClients ends the connections of the plain view, after the replies that are due.
	DisconnectClients func()
	Logger            *slog.Logger
}

// Monitor keeps a Sentinel's view up to date.
type Monitor struct {
	opts Options
	mu   struct {
		sync.Mutex
		tracker
	}
	changed chan struct{} // a peer's level has dropped between two rounds
	logged  []string      // the ready nodes as last logged; only Run uses it
}

// New returns a monitor for which no node is ready yet.
func New(o Options) *Monitor {
	m := &Monitor{opts: o, changed: make(chan struct{}, 1)}
	m.mu.tracker = tracker{self: o.Mesh.Self, peers: map[string]lastHeard{}}
	return m
}

// Run exchanges heartbeats until ctx ends. Then it tells the other Sentinels that this node is
// Out, so call it before the clients are drained: they will be sent elsewhere at the first try.
func (m *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(roundTime)
	defer tick.Stop()
	for m.runRound(ctx); ; {
		select {
		case <-tick.C:
			m.runRound(ctx)
		case <-m.changed:
			var ready []string
			m.update(func(t *tracker) { ready = t.ready() })
			m.opts.Sentinel.Update(m.view(ready))
		case <-ctx.Done():
			m.update(func(t *tracker) { t.own.level = Out })
			m.exchangeHeartbeats(context.WithoutCancel(ctx))
			return nil
		}
	}
}

func (m *Monitor) runRound(ctx context.Context) {
	level, reason := m.observeLevel()
	asked := m.opts.Sentinel.Asked()
	m.update(func(t *tracker) {
		t.own.inUse = t.own.inUse || asked
		t.beginRound(level)
	})
	m.exchangeHeartbeats(ctx)
	var (
		ready      []string
		disconnect bool
	)
	m.update(func(t *tracker) { ready, disconnect = t.ready(), t.endRound() })
	m.opts.Sentinel.Update(m.view(ready))
	m.logChange(ready, disconnect, reason)
	if disconnect {
		m.opts.DisconnectClients()
	}
}

// observeLevel returns this node's level, and why it is not Ready.
func (m *Monitor) observeLevel() (_ Level, reason string) {
	switch c := m.opts.Health.Condition(); {
	case c.Err() == nil, c.Rebalancing():
		return Ready, ""
	case c.ServesInPart() && m.reachesHalf():
		return Impaired, c.Reason
	default:
		return Out, c.Reason
	}
}

// reachesHalf reports whether at least half of the members are up, this one included.
func (m *Monitor) reachesHalf() bool {
	v := m.opts.Mesh.View()
	if v.Ring == nil {
		return false
	}
	up := 0
	for _, name := range v.Ring.Names() {
		if m.opts.Mesh.Up(v, name) {
			up++
		}
	}
	return 2*up >= len(v.Ring.Members())
}

// update calls change with the mutex held.
func (m *Monitor) update(change func(*tracker)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.mu.tracker)
}

// exchangeHeartbeats sends this node's heartbeat to the other Sentinels, and records theirs. A
// peer whose process is known to have ended is Out at once.
func (m *Monitor) exchangeHeartbeats(ctx context.Context) {
	var peers []string
	for _, n := range m.view(nil).Peers {
		peers = append(peers, n.Name)
	}
	var own heartbeat
	m.update(func(t *tracker) { own = t.own })
	ctx, cancel := context.WithTimeout(ctx, roundTime/2)
	defer cancel()
	answers := m.opts.Mesh.Ask(ctx, peers, peer.KindHeartbeat, m.opts.Sentinel.AppendNews(own.encode()), roundTime*silentRounds)
	for _, name := range peers {
		if h, ok := decodeHeartbeat(answers[name]); ok || m.opts.Mesh.Peers.Presence(name) == peer.Gone {
			m.update(func(t *tracker) { t.hear(name, h) })
		}
	}
}

// Tell sends news of the Sentinel to other nodes at once.
func (m *Monitor) Tell(ctx context.Context, nodes []string, news []byte) {
	var own heartbeat
	m.update(func(t *tracker) { own = t.own })
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	m.opts.Mesh.Ask(ctx, nodes, peer.KindHeartbeat, append(own.encode(), news...), roundTime*silentRounds)
}

// Serve records a peer's heartbeat, and answers with this node's. A nil monitor belongs to a node
// without a Sentinel port, which is always Out.
func (m *Monitor) Serve(req *peer.Request) {
	var own heartbeat
	if h, ok := decodeHeartbeat(req.Body); ok && m != nil {
		m.opts.Sentinel.Hear(req.Body[heartbeatBytes:])
		m.update(func(t *tracker) {
			if h.level < t.peers[req.From.Name].level {
				wakeup.Signal(m.changed)
			}
			t.hear(req.From.Name, h)
			own = t.own
		})
	}
	req.Reply(own.encode())
}

// view describes the members that have a Sentinel port.
func (m *Monitor) view(ready []string) (v sentinel.View) {
	cluster := m.opts.Mesh.View()
	if cluster.Ring == nil {
		return v
	}
	selfReady := slices.Contains(ready, m.opts.Mesh.Self)
	for _, member := range cluster.Ring.Members() {
		meta := cluster.Members[member.Name]
		n := sentinel.Node{
			Name: member.Name, ID: slottable.NodeID(cluster.Ring.Config().Cluster, member.Actor),
			Master:   sentinel.Addrs{Plain: meta.Addr, TLS: meta.TLSAddr},
			Sentinel: sentinel.Addrs{Plain: meta.SentinelAddr, TLS: meta.TLSSentinelAddr},
		}
		if m.opts.Replicas {
			n.Replica = sentinel.Addrs{Plain: meta.ReplicaAddr, TLS: meta.TLSReplicaAddr}
		}
		switch {
		case n.Sentinel == sentinel.Addrs{}:
			continue
		case n.Name == m.opts.Mesh.Self:
			v.Self = n
		default:
			v.Peers = append(v.Peers, n)
		}
		// A node that is cut off would see its peers fall silent one after the other, and move
		// its subscribers from each to the next.
		if slices.Contains(ready, n.Name) && (selfReady || m.opts.Mesh.Up(cluster, n.Name)) {
			v.Ready = append(v.Ready, n)
		}
	}
	return v
}

// logChange logs a change of the ready nodes, if any client depends on them.
func (m *Monitor) logChange(ready []string, disconnect bool, reason string) {
	before := m.logged
	switch m.logged = ready; {
	case disconnect && slices.Contains(before, m.opts.Mesh.Self):
		m.opts.Logger.Warn("this node is not ready: ending its clients' connections, so that they ask a Sentinel again", "reason", reason)
	case !slices.Equal(ready, before) && m.opts.Sentinel.Asked():
		m.opts.Logger.Info("the Sentinel names other nodes now", "ready", strings.Join(ready, ","))
	}
}
