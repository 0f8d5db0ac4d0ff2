package sentinel

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"
)

// A reader is a client address that has asked for the replicas. Most libraries check that a node
// from that list calls itself a replica, and that the master does not. So the Sentinel tells the
// other nodes of a reader before it replies, and for a while they take that role towards it.
const (
	readerTime = 5 * time.Second // how long a node plays a replica
	retellTime = time.Second     // after which the next question of a reader is passed on again
	maxReaders = 16384           // beyond it, nodes stay masters towards further readers
)

// recentOrigins is a set whose members expire.
type recentOrigins struct {
	mu    sync.Mutex
	until map[origin]time.Time
	swept time.Time
}

func (r *recentOrigins) add(o origin, keep time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.until == nil {
		r.until = map[origin]time.Time{}
	}
	if now.Sub(r.swept) >= keep {
		r.swept = now
		maps.DeleteFunc(r.until, func(_ origin, until time.Time) bool { return !until.After(now) })
	}
	if _, known := r.until[o]; known || len(r.until) < maxReaders {
		r.until[o] = now.Add(keep)
	}
}

func (r *recentOrigins) has(o origin) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.until[o].After(time.Now())
}

// announceReader makes this node and the given replicas take that role towards a client.
func (s *Server) announceReader(ctx context.Context, now *snapshot, from origin, replicas []master) {
	s.readers.add(from, readerTime)
	var others []string
	for _, r := range replicas {
		if r.Name != now.Self.Name {
			others = append(others, r.Name)
		}
	}
	if len(others) > 0 && !now.told.has(from) && s.opts.Tell(ctx, others, s.appendNews(nil, from)) {
		now.told.add(from, retellTime)
	}
}

// MasterOf returns the master whose replica this node is towards the client at addr, if any.
func (s *Server) MasterOf(addr string) (host, port string, ok bool) {
	ip, _, _ := net.SplitHostPort(addr)
	v := &s.current.Load().View
	for _, from := range []origin{{ip, false}, {ip, true}} {
		if m, found := v.masterFor(from); found && m.Name != v.Self.Name && s.readers.has(from) {
			return m.host, m.port, true
		}
	}
	return "", "", false
}
