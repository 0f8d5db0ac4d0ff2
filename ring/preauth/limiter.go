package preauth

import (
	"container/list"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// backlog is how many connections Linux queues for a listener by default. See gracePeriod.
	backlog = 4096
	// roomPoll is how often Admit looks for room while it waits.
	roomPoll = time.Millisecond
	// warnInterval is the least time between two warnings of a limiter.
	warnInterval = time.Minute
)

// Options configure a Limiter.
type Options struct {
	Port    string        // names the port in the log: "client", "peer", "gossip", ...
	Timeout time.Duration // from Admit to Release; required
	Max     int           // connections between Admit and Release; required

	// Available lowers Max while file descriptors are short. It must not block; nil: Max.
	Available func() int

	Logger *slog.Logger // nil: discard
}

// Stats are the counters of a Limiter.
type Stats struct {
	Pending  int64 // connections that are neither released nor closed
	TimedOut int64 // connections closed at their timeout
	Evicted  int64 // connections closed to make room
}

// Limiter closes connections that take too long to authenticate, or are too many. Its methods may
// be called from any goroutine, and several listeners may share it.
type Limiter struct {
	opts Options
	mu   struct {
		sync.Mutex
		sources sources
		stats   Stats
		warned  time.Time
	}
}

// Ticket is the place of one connection in a Limiter.
type Ticket struct {
	limiter  *Limiter
	conn     net.Conn
	admitted time.Time

	// The limiter's mutex guards the rest.
	timer  *time.Timer
	source *source // nil once the connection is released or closed
	place  *list.Element
	closed bool
}

// New returns a limiter without connections.
func New(o Options) *Limiter {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Limiter{opts: o}
}

// Admit starts the timeout of a connection that has just been accepted. The caller must release
// the ticket, whether or not the connection authenticates.
//
// Call it in the accept loop: at the limit it may wait for up to a grace period, and meanwhile
// further connections queue in the kernel, where they take no file descriptor.
func (l *Limiter) Admit(conn net.Conn) *Ticket {
	for begun := time.Now(); ; {
		limit := l.limit()
		ticket, victim := l.tryAdmit(conn, limit, time.Since(begun))
		switch {
		case ticket != nil:
			return ticket
		case victim != nil:
			closeSocket(victim.conn)
			l.warnOfEviction(victim, limit)
		default:
			time.Sleep(roomPoll)
		}
	}
}

// limit returns how many connections may be pending now.
func (l *Limiter) limit() int {
	if l.opts.Available == nil {
		return l.opts.Max
	}
	return max(1, min(l.opts.Max, l.opts.Available()))
}

// gracePeriod returns how long a connection is safe from eviction, so that a burst of legitimate
// clients does not evict itself. It is such that a full backlog still moves up within a second.
func gracePeriod(limit int) time.Duration { return time.Duration(limit) * time.Second / backlog }

// tryAdmit returns a ticket if there is room, or else a victim that the caller must close. It
// returns neither if the caller has to wait.
func (l *Limiter) tryAdmit(conn net.Conn, limit int, waited time.Duration) (ticket, victim *Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.stats.Pending < int64(limit) {
		t := &Ticket{limiter: l, conn: conn, admitted: time.Now()}
		t.timer = time.AfterFunc(l.opts.Timeout, t.expire)
		l.mu.sources.add(SourceOf(fmt.Sprint(conn.RemoteAddr())), t)
		l.mu.stats.Pending++
		return t, nil
	}
	victim = l.mu.sources.victim()
	if max(time.Since(victim.admitted), waited) < gracePeriod(limit) {
		return nil, nil
	}
	victim.closed = l.removeTicket(victim)
	l.mu.stats.Evicted++
	return nil, victim
}

// removeTicket reports whether the ticket was still pending. The mutex is held.
func (l *Limiter) removeTicket(t *Ticket) bool {
	if t.source == nil {
		return false
	}
	t.timer.Stop()
	l.mu.sources.remove(t)
	l.mu.stats.Pending--
	return true
}

func (l *Limiter) warnOfEviction(victim *Ticket, limit int) {
	l.mu.Lock()
	due, evicted := time.Since(l.mu.warned) >= warnInterval, l.mu.stats.Evicted
	if due {
		l.mu.warned = time.Now()
	}
	l.mu.Unlock()
	if due {
		l.opts.Logger.Warn("too many connections have not authenticated: closing the oldest",
			"port", l.opts.Port, "from", SourceOf(fmt.Sprint(victim.conn.RemoteAddr())), "limit", limit, "closed", evicted)
	}
}

// Stats returns the current counters.
func (l *Limiter) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.stats
}

// Release takes the connection out of the limiter, because it has authenticated or ended. It
// reports false if the limiter has closed the connection first. It may be called again, and on a
// nil ticket, which stands for a connection that needs no authentication.
func (t *Ticket) Release() bool {
	if t == nil {
		return true
	}
	l := t.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeTicket(t)
	return !t.closed
}

// expire closes the connection at its timeout.
func (t *Ticket) expire() {
	l := t.limiter
	l.mu.Lock()
	pending := l.removeTicket(t)
	if pending {
		t.closed = true
		l.mu.stats.TimedOut++
	}
	l.mu.Unlock()
	if pending {
		closeSocket(t.conn)
		l.opts.Logger.Debug("closed a connection that did not authenticate in time",
			"port", l.opts.Port, "from", t.conn.RemoteAddr(), "timeout", l.opts.Timeout)
	}
}

// closeSocket closes the socket below any TLS, whose own Close would wait for the other end to
// take an alert.
func closeSocket(conn net.Conn) {
	if layered, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = layered.NetConn()
	}
	conn.Close()
}
