package peer

import "time"

// Pings tell a peer that is down from one that takes its time, because every live process
// answers them at once. Frozen processes, half-open connections and loss in one direction
// all leave pings unanswered.
const (
	// pingAfter is how long nothing may be heard from a peer after a call was sent, before
	// the peer is pinged.
	pingAfter = 100 * time.Millisecond
	// suspectAfter is the same before the peer is taken for down, though no call has timed
	// out yet. A peer that was slow to answer pings, as on a machine with much else to do,
	// may be silent for longer, up to suspectLast.
	suspectAfter = 300 * time.Millisecond
	suspectLast  = time.Second
	// maxTick is how much of the time between two checks counts. If this process itself was
	// held up, it still has to read what the peer sent meanwhile.
	maxTick = 2 * sweepEvery
)

// silence is how long a peer has not been heard while calls wait for it. Only the sweeper
// uses it.
type silence struct {
	from   int64 // when the first call was sent since the peer was last heard
	quiet  int64 // how long ago that was, as far as the time counts
	usual  int64 // the longest that it took lately to answer a ping
	pinged bool
	ping   uint64 // where in the connection's stream the ping ends
	wrote  int64  // when bytes were last written, at the last look
}

// usualFades is in how many checks, some seconds' worth, usual loses more than half.
const usualFades = 256

// over notes that the peer has been heard.
func (s *silence) over() {
	s.usual = max(s.quiet-int64(pingAfter), s.usual-s.usual/usualFades)
	s.quiet, s.pinged = 0, false
}

// most is how long the peer may be silent before it is taken for down.
func (s *silence) most() int64 {
	return min(max(int64(suspectAfter), int64(pingAfter)+3*s.usual), int64(suspectLast))
}

// listen pings a dialled peer that is silent, and suspects one that stays silent. inFlight
// tells whether calls wait, timedOut whether a call timed out with nothing heard since it
// was sent. listen reports whether it has to be called again soon.
func (l *link) listen(now, tick int64, inFlight, timedOut bool) (again bool) {
	asked := l.asked.Load()
	l.mu.Lock()
	written := l.mu.queued - uint64(len(l.mu.out)+l.mu.writing)
	l.mu.Unlock()
	s := &l.silence
	if heard := l.heard.Load(); heard > asked {
		if s.over(); inFlight { // these calls still wait: the next silence begins at once
			l.asked.CompareAndSwap(asked, heard)
		}
		return inFlight
	}
	if !inFlight && !timedOut && !s.pinged {
		return false
	}
	if s.from != asked { // it was heard in between
		s.over()
		s.from = asked
	}
	wrote := l.wrote.Load()
	if s.pinged && s.ping > written && wrote != s.wrote {
		tick = 0 // the ping still waits behind other bytes, which the connection takes in
	}
	s.wrote = wrote
	s.quiet += max(0, min(tick, now-asked))
	switch {
	case l.suspect.Load():
		s.pinged = false
		return inFlight
	case s.quiet >= int64(pingAfter) && l.unread():
		s.over() // the peer has answered, but this process has not read it yet
		return true
	case s.quiet >= s.most(), timedOut && s.quiet >= int64(pingAfter)+s.usual:
		l.doubt(asked)
		s.pinged = false
		return inFlight
	case !s.pinged && (timedOut || s.quiet >= int64(pingAfter)):
		s.pinged, s.ping = true, l.send(frame{typ: framePing})
	}
	return true
}

// doubt takes the peer for down, unless it has been heard since. It also pings the peer:
// whatever that answers, it is up again.
func (l *link) doubt(since int64) {
	l.suspect.Store(true)
	l.send(frame{typ: framePing})
	if l.heard.Load() > since {
		l.trust()
	}
}
