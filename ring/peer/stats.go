package peer

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"
)

// Stats describes one connection. There is one for each peer and class that this node dials,
// connected or not, and one for each accepted connection.
type Stats struct {
	Name     string
	Actor    uint64 // as of the last handshake; 0 while not connected
	Class    Class
	Accepted bool   // else dialled
	Addr     string // dialled: the peer's; accepted: where it came from

	Connected bool
	Version   Version       // that both ends speak; 0 while not connected
	Suspect   bool          // connected, but not Up
	For       time.Duration // connected for so long
	Quiet     time.Duration // connected, and nothing has arrived for so long
	Plain     bool          // connected without TLS

	// UpgradeError: dialled and Plain, although both nodes have certificates. It says why.
	UpgradeError string

	InFlight    int // dialled: calls without a reply; accepted: requests being served
	QueuedBytes int // to be written

	FramesIn, FramesOut uint64 // of this connection
	BytesIn, BytesOut   uint64
	Writes              uint64 // system calls that wrote FramesOut
	Timeouts            uint64
	Overloads           uint64 // requests refused, or replies dropped, for a limit

	Dials        uint64 // dialled: attempts that failed, or whose connection has ended
	LastError    string // dialled: why the last one ended
	Incompatible string // dialled: advice, if versions or certificates prevent the connection

	// OtherSecret: dialled, and the node at the address has another cluster secret.
	OtherSecret bool
	// OtherVersion: dialled, and the peer has no protocol version in common with this node.
	OtherVersion bool
	// Silent: dialled, and the peer neither answers nor refuses. Its process is frozen, its machine
	// down, or the network cut. A process that has ended is not silent: its port refuses.
	Silent bool
	// DropsLargePackets: dialled, and only small packets get to the peer and back.
	DropsLargePackets bool
	// AllTimeouts: dialled, and the Timeouts of this connection and all earlier ones.
	AllTimeouts uint64
	// EverConnected: dialled, and connected now or before.
	EverConnected bool
	// Known: dialled, and for how long it has been a peer at that address.
	Known time.Duration
	// Unconnected: dialled, and for how long there has been no connection.
	Unconnected time.Duration

	// Latency: dialled, and the moving average of the reply times on both classes, timeouts included.
	Latency time.Duration
	// LateAfter: dialled, and about their 95th percentile. Both are 0 before the first reply.
	LateAfter time.Duration
}

// Stats returns the connections sorted by name and class, dialled before accepted.
func (p *Peers) Stats() []Stats {
	var all []Stats
	for _, r := range *p.table.Load() {
		for class := range Class(classes) {
			all = append(all, p.describeDialled(r, class))
		}
	}
	for _, l := range p.links(nil) {
		if l.accepted {
			s := Stats{Name: l.remoteID.Name, Class: l.class, Accepted: true}
			if a := l.conn.RemoteAddr(); a != nil {
				s.Addr = a.String()
			}
			l.describe(&s)
			all = append(all, s)
		}
	}
	return sortStats(all)
}

func sortStats(all []Stats) []Stats {
	slices.SortFunc(all, func(a, b Stats) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Class, b.Class), cmpBool(a.Accepted, b.Accepted))
	})
	return all
}

// Unconnected describes the connections that this node dials in vain, sorted by name and class. Unlike Stats, it is
// cheap in a large cluster.
func (p *Peers) Unconnected() (all []Stats) {
	for _, r := range *p.table.Load() {
		for class := range Class(classes) {
			if r.conns[class].link.Load() == nil {
				all = append(all, p.describeDialled(r, class))
			}
		}
	}
	return sortStats(all)
}

func (p *Peers) describeDialled(r *remote, class Class) Stats {
	s := Stats{Name: r.name, Addr: r.addr, Class: class, Known: time.Duration(p.now() - r.since)}
	r.conns[class].describe(&s)
	s.DropsLargePackets = r.lostProbes.Load() >= minLostProbes
	if !s.Connected {
		s.Unconnected = time.Duration(p.now() - max(r.since, r.conns[class].endedAt.Load()))
	}
	a := r.latency.overall()
	s.Latency, s.LateAfter = time.Duration(a.mean), a.late()
	return s
}

// describe fills in the statistics of an outbound and its connection.
func (n *outbound) describe(s *Stats) {
	n.mu.Lock()
	l, lastErr, left := n.link.Load(), n.mu.lastErr, n.mu.left
	s.Dials, s.EverConnected, s.AllTimeouts = n.mu.dials, n.mu.met, n.mu.timeouts
	n.mu.Unlock()
	if lastErr != nil {
		s.LastError, s.Incompatible = lastErr.Error(), incompatibility(lastErr)
	}
	if l == nil {
		s.OtherSecret = errors.Is(lastErr, ErrWrongSecret)
		s.OtherVersion = errors.Is(lastErr, ErrWrongVersion)
		s.Silent = !left && isSilence(lastErr)
		return
	}
	l.describe(s)
	s.AllTimeouts += s.Timeouts
	s.Silent = l.suspect.Load()
}

// isSilence reports whether a connection ended, or could not be made, because nothing came
// back, rather than a refusal.
func isSilence(err error) bool {
	var netErr net.Error
	return errors.Is(err, errSilent) || errors.As(err, &netErr) && netErr.Timeout() ||
		errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// Traffic is what this node has sent to others, over all connections. The more frames a write
// carries, the less each of them costs.
type Traffic struct{ Frames, Writes, Bytes uint64 }

func (t *Traffic) add(l *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.Frames, t.Writes, t.Bytes = t.Frames+l.mu.framesOut, t.Writes+l.mu.writes, t.Bytes+l.mu.queued
}

// Sent returns what was sent since the start.
func (p *Peers) Sent() Traffic {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.mu.ended
	for l := range p.mu.links {
		t.add(l)
	}
	return t
}

func cmpBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// describe fills in the statistics of the connection.
func (l *link) describe(s *Stats) {
	s.Actor, s.Version = l.remoteID.Actor, l.version
	s.Connected, s.Suspect = true, l.suspect.Load() || l.leaving.Load()
	if s.Plain = l.isPlain(); s.Plain {
		s.UpgradeError, _ = l.upgrade.refusal.Load().(string)
	}
	s.For = time.Duration(l.now() - l.since)
	s.Quiet = time.Duration(l.now() - l.lastHeard.Load())
	s.FramesIn, s.BytesIn = l.framesIn.Load(), l.bytesIn.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	s.InFlight = l.mu.calls.n + l.mu.serving
	s.QueuedBytes = l.unwritten()
	s.FramesOut, s.BytesOut, s.Writes = l.mu.framesOut, l.mu.queued, l.mu.writes
	s.Timeouts, s.Overloads = l.mu.timeouts, l.mu.overloads
}
