package readiness

import (
	"context"
	"log/slog"
	"maps"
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
	// lastingEjection is longer than an ejection for a hiccup, with its probation. That moves no client.
	lastingEjection = 9 * time.Second
	// longPause is a time between two rounds after which the peers may have dropped this node.
	longPause = (silentRounds - 1) * roundTime
	// catchUpPoll is how often a waiting query checks whether the node has caught up.
	catchUpPoll = 10 * time.Millisecond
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
		lastRound  time.Time
		staleUntil map[string]int // by peer, a round: see staleRounds
	}
	changed chan struct{} // a peer's level has dropped, or its vote has changed, between two rounds
	logged  []string      // the ready nodes as last logged; only Run uses it
}

// New returns a monitor for which no node is ready yet.
func New(o Options) *Monitor {
	m := &Monitor{opts: o, changed: make(chan struct{}, 1)}
	m.mu.tracker = tracker{self: o.Mesh.Self, peers: map[string]Level{}, catchUpBy: silentRounds}
	m.mu.staleUntil = map[string]int{}
	m.publish()
	return m
}

// Run keeps the view up to date until ctx ends. Then it tells the other Sentinels that this node is
// Out, so call it before the clients are drained: they will be sent elsewhere at the first try.
func (m *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(roundTime)
	defer tick.Stop()
	for m.runRound(); ; {
		select {
		case <-tick.C:
			m.runRound()
		case <-m.changed:
			var ready []string
			m.update(func(t *tracker) { ready = t.ready() })
			m.updateView(ready)
		case <-ctx.Done():
			m.update(func(t *tracker) { t.own.level = Out })
			m.Tell(context.WithoutCancel(ctx), m.otherSentinels())
			return nil
		}
	}
}

func (m *Monitor) runRound() {
	level, reason := m.observeLevel()
	asked, silent := m.opts.Sentinel.Asked(), m.hearPeers()
	m.update(func(t *tracker) {
		t.own.inUse = t.own.inUse || asked
		if m.wasPaused() {
			t.notePause()
		}
		m.mu.lastRound = time.Now()
		t.beginRound(level, silent)
	})
	var (
		ready      []string
		disconnect bool
	)
	m.update(func(t *tracker) { ready, disconnect = t.ready(), t.endRound() })
	m.updateView(ready)
	m.logChange(ready, disconnect, reason)
	if disconnect {
		m.opts.DisconnectClients()
	}
}

// updateView gives the Sentinel the ready nodes, and publishes its vote.
func (m *Monitor) updateView(ready []string) {
	v := m.view(ready)
	m.update(func(t *tracker) { v.InUse = t.own.inUse })
	agreed := m.opts.Sentinel.Update(v)
	m.update(func(t *tracker) { t.noteView(len(v.Ready) > 0, agreed) })
	m.publish()
}

// wasPaused reports whether a round is long overdue. m.mu is held.
func (m *Monitor) wasPaused() bool {
	return !m.mu.lastRound.IsZero() && time.Since(m.mu.lastRound) >= longPause
}

// AwaitView waits while a node that has started, or was paused or cut off, catches up with the other
// Sentinels. It would otherwise call its former clients back.
func (m *Monitor) AwaitView(ctx context.Context) {
	for ctx.Err() == nil && m.opts.Sentinel.ReadyNodes() > 0 {
		var isCurrent bool
		if m.update(func(t *tracker) { isCurrent = t.hasCaughtUp() && !m.wasPaused() }); isCurrent {
			return
		}
		time.Sleep(catchUpPoll)
	}
}

// observeLevel returns this node's level, and why it is not Ready.
func (m *Monitor) observeLevel() (_ Level, reason string) {
	switch c := m.opts.Health.Condition(); {
	case c.Err() == nil, c.Rebalancing():
		return Ready, ""
	case c.Status == health.Ejected && time.Since(m.opts.Mesh.Outliers.Own().Since) < lastingEjection && m.reachesHalf():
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

func (m *Monitor) otherSentinels() (names []string) {
	for _, n := range m.view(nil).Peers {
		names = append(names, n.Name)
	}
	return names
}

// publish puts this node's heartbeat, and the Sentinel's news, into its health checks.
func (m *Monitor) publish() {
	m.update(func(t *tracker) { // under the mutex, or an older heartbeat could replace a newer one
		m.opts.Mesh.Outliers.SetReadiness(m.opts.Sentinel.AppendNews(t.own.encode()))
	})
}

// Tell sends this node's heartbeat, and the Sentinel's news, to other nodes at once.
func (m *Monitor) Tell(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	m.publish()
	m.opts.Mesh.Outliers.Announce(ctx, nodes)
}

// hearPeers records what the other Sentinels have said last, and returns those that have fallen silent. A
// peer whose process is known to have ended is Out at once.
func (m *Monitor) hearPeers() (silent []string) {
	others := m.otherSentinels()
	m.update(func(t *tracker) {
		maps.DeleteFunc(t.peers, func(name string, _ Level) bool { return !slices.Contains(others, name) })
		maps.DeleteFunc(m.mu.staleUntil, func(_ string, round int) bool { return round <= t.round })
	})
	for _, name := range others {
		isGone, isSilent := m.absenceOf(name)
		var isStale bool
		m.update(func(t *tracker) {
			if isGone || isSilent {
				m.mu.staleUntil[name] = t.round + staleRounds
			}
			_, isStale = m.mu.staleUntil[name]
		})
		switch {
		case isGone:
			m.record(name, heartbeat{level: Out}, nil)
		case isSilent:
			silent = append(silent, name)
		case !isStale:
			m.Hear(name)
		}
	}
	return silent
}

func (m *Monitor) absenceOf(name string) (isGone, isSilent bool) {
	_, silentFor := m.opts.Mesh.Outliers.Readiness(name)
	return !m.opts.Mesh.Peers.Up(name) && m.opts.Mesh.Peers.Presence(name) == peer.Gone, silentFor >= silentRounds*roundTime
}

// Hear records the heartbeat in a peer's last health check. A nil monitor belongs to a node without a Sentinel port.
func (m *Monitor) Hear(name string) {
	if m == nil {
		return
	}
	said, _ := m.opts.Mesh.Outliers.Readiness(name)
	if h, ok := decodeHeartbeat(said); ok {
		if isGone, isSilent := m.absenceOf(name); isGone || isSilent {
			h.level = Out // or the next round would drop it again, and announce a failover
		}
		m.update(func(*tracker) { delete(m.mu.staleUntil, name) })
		m.record(name, h, said[heartbeatBytes:])
	}
}

func (m *Monitor) record(name string, h heartbeat, news []byte) {
	isNews := m.opts.Sentinel.Hear(name, news)
	m.update(func(t *tracker) {
		if isNews || h.level < t.peers[name] {
			wakeup.Signal(m.changed)
		}
		t.hear(name, h)
	})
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
