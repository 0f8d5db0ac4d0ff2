package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
)

// latePeers are the peers of a node, which does not know its cluster at first. Until it
// does, every caller is told that nobody can be reached.
type latePeers struct{ now atomic.Pointer[peer.Peers] }

func (l *latePeers) set(p *peer.Peers) { l.now.Store(p) }

func (l *latePeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if p := l.now.Load(); p != nil {
		p.Call(to, class, kind, body, deadline, done)
		return
	}
	done(peer.Reply{Err: peer.ErrUnreachable})
}

func (l *latePeers) Up(name string) bool {
	p := l.now.Load()
	return p != nil && p.Up(name)
}

// Speaks reports whether a peer understands what a version of the protocol between
// nodes brought.
func (l *latePeers) Speaks(name string, v peer.Version) bool {
	p := l.now.Load()
	return p != nil && p.Speaks(name, v)
}

// left reports whether a peer has said that it is stopping, and has not come back.
func (l *latePeers) left(name string) bool {
	p := l.now.Load()
	return p != nil && p.Left(name)
}

// silent returns the peers that neither answer nor refuse connections. On an idle connection, gossip
// notices that first: alive is what it believes.
func (l *latePeers) silent(alive map[string]bool) (names []string) {
	for _, s := range l.stats() {
		if !s.Accepted && s.Class == peer.Foreground && (s.Silent || s.Connected && !alive[s.Name] && !l.left(s.Name)) {
			names = append(names, s.Name)
		}
	}
	return names
}

// stats describes every connection.
func (l *latePeers) stats() []peer.Stats {
	if p := l.now.Load(); p != nil {
		return p.Stats()
	}
	return nil
}

// sent returns what was sent to other nodes since the start.
func (l *latePeers) sent() peer.Traffic {
	if p := l.now.Load(); p != nil {
		return p.Sent()
	}
	return peer.Traffic{}
}

// trying reports whether a peer may still answer for the first time: the first attempt to
// connect to it, or the greeting, is not over.
func (l *latePeers) trying() bool {
	return slices.ContainsFunc(l.stats(), func(s peer.Stats) bool {
		return !s.Accepted && s.Class == peer.Foreground && (s.Connected || s.Dials == 0)
	})
}
