package peer

import (
	"context"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/peer/socket"
)

// sweep is the timer loop of the failure detector. It times calls out and keeps connections
// alive, until ctx ends. It ticks only as often as necessary: every sweepEvery while calls are
// in flight, every keepAliveEvery while there are connections, otherwise never. Calls do not
// delay keepAlive, because the other end expects to hear something in time.
func (p *Peers) sweep(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var (
		links   []*link
		scratch []call
		kept    int64 // when keepAlive last ran
		expired int64 // when expire last ran
	)
	for {
		links = p.links(links)
		switch {
		case p.sweeping.Load():
			timer.Reset(sweepEvery)
		case len(links) > 0:
			timer.Reset(time.Duration(min(kept+int64(keepAliveEvery)-p.now(), int64(keepAliveEvery))))
		default:
			timer.Stop()
		}
		clear(links) // do not hold on to closed links
		select {
		case <-timer.C:
		case <-p.wakeSweeper:
			continue
		case <-ctx.Done():
			return
		}
		links = p.links(links)
		now := p.now()
		if now-kept >= int64(keepAliveEvery) {
			// If this process was paused, it has not yet read what peers sent meanwhile, so
			// their connections must not fail yet.
			punctual := now-kept < 2*int64(keepAliveEvery)
			kept = now
			p.keepAlive(links, now, punctual)
			t := p.opt.TLS()
			for _, l := range links {
				l.enforceTLS(t)
			}
		}
		if p.sweeping.Load() {
			tick := min(now-expired, int64(maxSweepStep))
			expired = now
			scratch = p.expireCalls(now, tick, links, scratch)
		}
	}
}

// expireCalls times out the calls of all links, and stops the fast ticks when none is in
// flight.
func (p *Peers) expireCalls(now, tick int64, links []*link, scratch []call) []call {
	if p.expireAll(now, tick, links, &scratch) {
		return scratch
	}
	// A call is added before its caller checks sweeping. So if the first expireAll missed a
	// call, the second one finds it, or its caller sees sweeping false and nudges the
	// sweeper.
	p.sweeping.Store(false)
	if p.expireAll(now, 0, p.links(links), &scratch) {
		p.sweeping.Store(true)
	}
	return scratch
}

// expireAll runs expireCalls on the dialled links. When a peer becomes suspect, it probes the
// others: a partition often takes several, and requests should not wait for each in turn.
func (p *Peers) expireAll(now, tick int64, links []*link, scratch *[]call) (busy bool) {
	lostOne := false
	for _, l := range links {
		if l.accepted {
			continue
		}
		var more bool
		trusted := l.class == Foreground && !l.suspect.Load()
		more, *scratch = l.expireCalls(now, tick, *scratch)
		busy, lostOne = busy || more, lostOne || trusted && l.suspect.Load()
	}
	if !lostOne {
		return busy
	}
	for _, l := range links {
		if !l.accepted && l.class == Foreground {
			l.probe(now)
		}
	}
	return true
}

// Pings distinguish a peer that is down from a slow one, because every live process answers
// them at once. Frozen processes, half-open connections and loss in one direction all leave
// pings unanswered.
const (
	// pingAfter is how long a peer may be silent after a call was sent, before it is pinged.
	pingAfter = 100 * time.Millisecond
	// SuspectAfter is how long it may be silent before it is suspected, although no call has
	// timed out. A peer that was slow to answer pings, as on an overloaded machine, gets up to
	// suspectLast. That is less than the second within which writes avoid a peer that is cut off,
	// because the silence counts only from the next call.
	SuspectAfter = 300 * time.Millisecond
	suspectLast  = 850 * time.Millisecond
	// pongNeededAfter is the age from which only a pong ends a suspicion. A peer that hears nothing still answers its
	// old requests when they time out. Until then any answer ends it, so a busy peer is avoided only while it is silent.
	pongNeededAfter = time.Second
	// outageAfter is the silence that counts as an outage, and not as a slow answer to a ping.
	outageAfter = 2 * time.Second
	// maxSweepStep bounds the time that counts between two sweeps. If this process was paused,
	// it has not yet read what the peer sent meanwhile.
	maxSweepStep = 2 * sweepEvery
)

// silenceTimer measures how long a peer has been silent while calls wait for it. Only the
// sweeper uses it.
type silenceTimer struct {
	from      int64 // when the first call was sent since the peer was last heard
	quiet     int64 // how long ago that was, without pauses of this process
	pingDelay int64 // the longest recent time to answer a ping
	pinged    bool
	ping      uint64 // where in the connection's stream the ping ends
	wrote     int64  // link.lastWrote at the last sweep
}

// pingDelayDecay is the number of sweeps, some seconds' worth, in which pingDelay loses more
// than half.
const pingDelayDecay = 256

// reset records that the peer has been heard.
func (s *silenceTimer) reset(now int64) {
	s.pingDelay -= s.pingDelay / pingDelayDecay
	if now-s.from < int64(outageAfter) {
		s.pingDelay = max(s.pingDelay, s.quiet-int64(pingAfter))
	}
	s.quiet, s.pinged = 0, false
}

// limit is how long the peer may be silent before it is suspected.
func (s *silenceTimer) limit() int64 {
	return min(max(int64(SuspectAfter), int64(pingAfter)+3*s.pingDelay), int64(suspectLast))
}

// checkSilence pings a dialled peer that is silent, and suspects one that stays silent.
// inFlight tells whether calls wait, timedOut whether a call timed out with nothing heard since
// it was sent. It reports whether it has to be called again soon.
func (l *link) checkSilence(now, tick int64, inFlight, timedOut bool) (again bool) {
	asked := l.firstAsked.Load()
	l.mu.Lock()
	written := l.mu.queued - uint64(l.unwritten())
	l.mu.Unlock()
	s := &l.silence
	if heard := l.lastHeard.Load(); heard > asked {
		if s.reset(now); inFlight { // these calls still wait: the next silence begins at once
			l.firstAsked.CompareAndSwap(asked, heard)
		}
		return inFlight
	}
	if !inFlight && !timedOut && !s.pinged {
		return false
	}
	if s.from != asked { // it was heard in between
		s.reset(now)
		s.from = asked
	}
	wrote := l.lastWrote.Load()
	if s.pinged && s.ping > written && wrote != s.wrote {
		tick = 0 // the ping is queued behind other bytes, which are still being written
	}
	s.wrote = wrote
	s.quiet += max(0, min(tick, now-asked))
	switch {
	case l.suspect.Load():
		s.pinged = false
		return inFlight
	case s.quiet >= int64(pingAfter) && l.hasUnread():
		s.reset(now) // the peer has answered, but this process has not read it yet
		return true
	case s.quiet >= s.limit() && s.quiet >= int64(SuspectAfter)+l.distance(), timedOut && s.quiet >= int64(pingAfter)+s.pingDelay:
		l.markSuspect(asked)
		s.pinged = false
		return inFlight
	case !s.pinged && (timedOut || s.quiet >= int64(pingAfter)):
		s.pinged, s.ping = true, l.ping()
	}
	l.longestSilence.Store(max(l.longestSilence.Load(), s.quiet))
	return true
}

// probe pings a peer that has been idle, and starts its silence timer, as a call would.
func (l *link) probe(now int64) {
	asked, heard := l.firstAsked.Load(), l.lastHeard.Load()
	if asked >= heard || now-heard < int64(pingAfter) || !l.firstAsked.CompareAndSwap(asked, now) {
		return
	}
	s := &l.silence
	s.reset(now)
	s.from, s.pinged, s.ping = now, true, l.ping()
}

// ping sends a ping, and returns where in the connection's stream it ends.
func (l *link) ping() uint64 {
	l.pongDue.Store(true)
	return l.send(frame{typ: framePing})
}

// hasUnread reports whether bytes have arrived that the reader has not read yet. Without a socket
// it cannot tell, so a reader that is behind counts as silence.
func (l *link) hasUnread() bool {
	unread, _ := socket.Peek(socketOf(l.conn))
	if secure := l.upgrade.conn.Load(); secure != nil && !unread {
		unread, _ = socket.Peek(socketOf(secure))
	}
	return unread
}

// markSuspect suspects the peer, unless it has been heard since then. It also pings the peer:
// the answer ends the suspicion, and at first so does anything else that arrives.
func (l *link) markSuspect(since int64) {
	l.suspectedAt.Store(l.now())
	l.suspect.Store(true)
	l.ping()
	if l.lastHeard.Load() > since {
		l.clearSuspicion()
	}
}

// SuspectUntilPong suspects a peer that has been silent and still owes its pong, whatever else it answers. It is for a link
// that is known to fail: if it is cut in one direction, it goes on bringing the answers to old requests.
func (p *Peers) SuspectUntilPong(name string) {
	l := p.link(name, Foreground)
	if l == nil || !l.pongDue.Load() {
		return
	}
	l.suspectedAt.Store(l.now() - int64(pongNeededAfter))
	l.suspect.Store(true)
	if !l.pongDue.Load() { // it has just come
		l.clearSuspicion()
	}
}

// expireCalls times out the link's overdue calls, using scratch as a buffer, and checks whether
// the peer is silent. tick is how much of the time since the last sweep counts. It reports
// whether it has to be called again soon.
func (l *link) expireCalls(now, tick int64, scratch []call) (busy bool, _ []call) {
	unread, distance := sync.OnceValue(l.hasUnread), l.distance()
	l.mu.Lock()
	expired := l.mu.calls.expire(now-distance, func(c *call) int64 {
		if more := l.deadlineExtension(c, now); more > 0 || !unread() {
			return more
		}
		return int64(sweepEvery) // the answer may have arrived
	}, scratch[:0])
	l.mu.timeouts += uint64(len(expired))
	busy = l.mu.calls.n > 0
	l.mu.Unlock()

	silent := false
	for i := range expired {
		c := &expired[i]
		l.latency.observe(now - c.sent)
		silent = silent || l.lastHeard.Load() <= c.sent
		c.done(Reply{Err: ErrTimeout, Delay: c.delay})
		c.done = nil
	}
	return l.checkSilence(now, tick, busy, silent), expired
}

// MaxHiccup is the longest that a peer may be silent, or wait for its disk, without failing a request that depends on it.
const MaxHiccup = 3500 * time.Millisecond

// deadlineExtension returns how much longer to wait for a call that has reached its deadline: see [Options].Patience.
// A suspected peer gets no new requests, but is still waited for: it may only be paused, and may have executed the request.
func (l *link) deadlineExtension(c *call, now int64) int64 {
	if left := c.sent + int64(MaxHiccup) - now; left > 0 {
		return left
	}
	if c.delay == DiskHangs || l.suspect.Load() {
		return 0
	}
	return int64(sweepEvery)
}

// MayBePaused reports whether a peer is suspected, but has been silent for less than [MaxHiccup].
func (p *Peers) MayBePaused(name string) bool {
	l := p.link(name, Foreground)
	return l != nil && l.suspect.Load() && p.now()-l.firstAsked.Load() < int64(MaxHiccup)
}
