package peer

import (
	"cmp"
	"slices"
)

// maxKeepAlives bounds the pings of one keepAliveEvery. In a large cluster the idle connections take turns.
const maxKeepAlives = 16

// keepAlive pings on the dialled connections that have been idle for longest, in either direction. If mayFail is set, it
// closes those that are dead.
func (p *Peers) keepAlive(links []*link, now int64, mayFail bool) {
	var idle []*link
	for _, l := range links {
		quiet := l.quietFor(now)
		switch {
		case mayFail && quiet >= int64(deadAfter) && p.isOverdue(l, now):
			l.fail(errSilent)
		case !l.accepted && max(quiet, now-l.lastWrote.Load()) >= int64(keepAliveEvery):
			idle = append(idle, l)
		}
	}
	slices.SortFunc(idle, func(a, b *link) int { return cmp.Compare(a.keptAlive, b.keptAlive) })
	for _, l := range idle[:min(len(idle), maxKeepAlives)] {
		if l.keptAlive <= l.lastHeard.Load() {
			l.keptAlive = now
		}
		l.send(frame{typ: framePing})
	}
}

// quietFor returns for how long the reader has been waiting for bytes; 0: it is busy, or paused by backpressure.
func (l *link) quietFor(now int64) int64 {
	if since := l.reading.Load(); since != 0 {
		return now - since
	}
	return 0
}

// isOverdue reports whether something should have arrived on a quiet connection. The accepting end cannot know when
// it is due for a ping, so it goes by its own connection to that peer.
func (p *Peers) isOverdue(l *link, now int64) bool {
	if l.accepted {
		return !p.Up(l.remoteID.Name) && !p.MayBePaused(l.remoteID.Name)
	}
	longAgo := now - int64(MaxHiccup)
	return l.keptAlive > l.lastHeard.Load() && l.keptAlive <= longAgo || l.suspect.Load() && l.firstAsked.Load() <= longAgo
}
