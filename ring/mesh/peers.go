package mesh

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/ring/preauth"
)

// Peers stands for the peer connections, which can be opened only when the node knows its
// cluster. Until then, every peer is unreachable.
type Peers struct {
	now   atomic.Pointer[peer.Peers]
	since time.Time // of Set; only for the handlers of requests
}

// Set installs the connections, once the cluster is known.
func (l *Peers) Set(p *peer.Peers) {
	l.since = time.Now()
	l.now.Store(p)
}

// Call sends a request to a peer: see [peer.Peers.Call].
func (l *Peers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if p := l.now.Load(); p != nil {
		p.Call(to, class, kind, body, deadline, done)
		return
	}
	done(peer.Reply{Err: peer.ErrUnreachable})
}

// Up reports whether the connection to a peer can be used.
func (l *Peers) Up(name string) bool {
	p := l.now.Load()
	return p != nil && p.Up(name)
}

// SuspectUntilPong is [peer.Peers.SuspectUntilPong].
func (l *Peers) SuspectUntilPong(name string) {
	if p := l.now.Load(); p != nil {
		p.SuspectUntilPong(name)
	}
}

// MayBePaused is [peer.Peers.MayBePaused].
func (l *Peers) MayBePaused(name string) bool {
	p := l.now.Load()
	return p != nil && p.MayBePaused(name)
}

// Connection is [peer.Peers.Connection].
func (l *Peers) Connection(name string) int64 {
	if p := l.now.Load(); p != nil {
		return p.Connection(name)
	}
	return 0
}

// IsReconnecting is [peer.Peers.IsReconnecting].
func (l *Peers) IsReconnecting() bool {
	p := l.now.Load()
	return p != nil && p.IsReconnecting()
}

// ContactEpoch is [peer.Peers.ContactEpoch].
func (l *Peers) ContactEpoch() int64 {
	if p := l.now.Load(); p != nil {
		return p.ContactEpoch()
	}
	return 0
}

// Speaks reports whether a peer is connected with at least protocol version v.
func (l *Peers) Speaks(name string, v peer.Version) bool {
	p := l.now.Load()
	return p != nil && p.Speaks(name, v)
}

// Presence returns what the connections say about a peer's process: see [peer.Peers.Presence].
func (l *Peers) Presence(name string) peer.Presence {
	if p := l.now.Load(); p != nil {
		return p.Presence(name)
	}
	return peer.Running
}

// Left reports whether a peer has announced that it is stopping, and has not come back.
func (l *Peers) Left(name string) bool {
	p := l.now.Load()
	return p != nil && p.Left(name)
}

// HasStaleName reports whether a peer is connected, but its host name does not lead to it yet.
func (l *Peers) HasStaleName(name string) bool {
	p := l.now.Load()
	return p != nil && p.HasStaleName(name)
}

// Silent returns the peers that neither answer nor refuse connections. On an idle connection
// gossip notices that first; alive is gossip's view.
func (l *Peers) Silent(alive map[string]bool) (names []string) {
	for _, s := range l.Stats() {
		if !s.Accepted && s.Class == peer.Foreground && (s.Silent || s.Connected && !alive[s.Name] && !l.Left(s.Name)) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Stats describes every connection.
func (l *Peers) Stats() []peer.Stats {
	if p := l.now.Load(); p != nil {
		return p.Stats()
	}
	return nil
}

// Unconnected describes the connections that this node dials in vain.
func (l *Peers) Unconnected() []peer.Stats {
	if p := l.now.Load(); p != nil {
		return p.Unconnected()
	}
	return nil
}

// ProbeTLS reports whether other TLS settings would work: see [peer.Peers.ProbeTLS].
func (l *Peers) ProbeTLS(ctx context.Context, t peer.TLS) error {
	if p := l.now.Load(); p != nil {
		return p.ProbeTLS(ctx, t)
	}
	return nil
}

// PreauthStats counts the connections to the peer port that have not authenticated.
func (l *Peers) PreauthStats() preauth.Stats {
	if p := l.now.Load(); p != nil {
		return p.PreauthStats()
	}
	return preauth.Stats{}
}

// Sent returns what was sent to other nodes since the start.
func (l *Peers) Sent() peer.Traffic {
	if p := l.now.Load(); p != nil {
		return p.Sent()
	}
	return peer.Traffic{}
}

// Connecting reports whether the first connection attempt to some peer, or its handshake, is
// still in progress.
func (l *Peers) Connecting() bool {
	return slices.ContainsFunc(l.Stats(), func(s peer.Stats) bool {
		return !s.Accepted && s.Class == peer.Foreground && (s.Connected || s.Dials == 0)
	})
}

// WatchConnection is [peer.Peers.WatchConnection].
func (l *Peers) WatchConnection(name string) (check func() error) {
	if p := l.now.Load(); p != nil {
		return p.WatchConnection(name)
	}
	return func() error { return peer.ErrReconnected }
}
