package peer

import (
	"sync/atomic"
	"time"
)

// This file is what ordinary traffic shows about the health of the peers, and of this node.

// QuickReply is the reply time that shows a peer, and the way there, to be well.
const QuickReply = 50 * time.Millisecond

// Evidence is what the foreground calls to a peer have shown.
type Evidence struct {
	Quick, Slow bool          // some reply, other than to a health check, has taken at most QuickReply, or more
	Silence     time.Duration // the longest time for which calls have waited without a byte from the peer
}

// TakeEvidence returns the evidence about a peer since the last call.
func (p *Peers) TakeEvidence(name string) Evidence {
	l := p.link(name, Foreground)
	if l == nil {
		return Evidence{}
	}
	return Evidence{l.quickReply.Swap(false), l.slowReply.Swap(false), time.Duration(l.longestSilence.Swap(0))}
}

func (l *link) noteReply(kind uint8, took int64) {
	switch {
	case kind == KindHealth:
	case took <= int64(QuickReply):
		l.quickReply.Store(true)
	default:
		l.slowReply.Store(true)
	}
}

// contact is the current period in which this node has heard from some peer at least once in each SuspectAfter.
type contact struct {
	since, last atomic.Int64
	// reconnectUntil is when [Peers.IsReconnecting] ends.
	reconnectUntil atomic.Int64
}

// reconnectTime is how long a node's other connections may take to follow the first that returns.
const reconnectTime = time.Second

func (c *contact) noteArrival(at int64) {
	gap := at - c.last.Load()
	if gap >= int64(MaxHiccup) {
		c.reconnectUntil.Store(at + int64(reconnectTime))
	}
	if gap >= int64(SuspectAfter) {
		c.since.Store(at)
	}
	if gap >= int64(time.Millisecond) { // all readers share the word
		c.last.Store(at)
	}
}

// ContactEpoch returns a number that changes when this node has heard from no peer for [SuspectAfter], and again when
// it does. While it stays the same, the node was neither paused nor cut off for long enough to be bypassed. It is right
// also for the first goroutine that wakes from a pause.
func (p *Peers) ContactEpoch() int64 {
	if last := p.contact.last.Load(); p.now()-last >= int64(SuspectAfter) {
		return -last
	}
	return p.contact.since.Load()
}

// IsReconnecting reports whether this node has just returned from a pause or an isolation that was longer than a hiccup.
// Its connections are then replaced one by one, so a peer that is not up may well be healthy.
func (p *Peers) IsReconnecting() bool { return p.now() < p.contact.reconnectUntil.Load() }

// InContactFor returns for how long the [Peers.ContactEpoch] has lasted; 0 while this node hears from nobody.
func (p *Peers) InContactFor() time.Duration {
	if p.now()-p.contact.last.Load() >= int64(SuspectAfter) {
		return 0
	}
	return time.Duration(p.now() - p.contact.since.Load())
}
