package resp

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

// client is the part of a connection that other connections may use: CLIENT LIST
// shows it, and others can push messages to it or end it.
type client struct {
	ID              int64
	Addr, LocalAddr string   // the client's address; the address that it connected to
	Socket          net.Conn // nil in tests that need no socket
	ConnectedAt     int64    // Unix ms
	View            View     // of its listener
	Gone            chan struct{}
	Out             *outbox

	// The connection's goroutine updates these, once a batch.
	Epoch       atomic.Uint64 // odd while a batch is carried out
	LastActive  atomic.Int64  // Unix ms
	LastCommand atomic.Pointer[commandSpec]
	Input       atomic.Uint64 // bytes of an unfinished command, and free room: see framer.unread
	Blocked     atomic.Pointer[waiting]
	Queued      atomic.Int64 // 1 + the commands queued since MULTI; 0: not in a transaction

	Cache cache

	mu struct {
		sync.Mutex
		profile profile
		killed  bool
	}
}

// profile is what a client has told about itself, as far as others may see it.
type profile struct {
	Name     string
	Library  [2]string // lib-name, lib-ver
	Protocol int
	DB       uint8
	NoEvict  bool
	NoTouch  bool
	Monitor  bool
}

// Kill ends the connection at once: nothing more is written to it. Its goroutine
// ends when it finds the socket closed.
func (c *client) Kill() {
	c.mu.Lock()
	again := c.mu.killed
	c.mu.killed = true
	c.mu.Unlock()
	if again {
		return
	}
	close(c.Gone)
	c.Out.Abandon()
	if c.Socket != nil {
		c.Socket.Close()
	}
}

// Published returns the profile that the connection last published with show.
func (c *client) Published() profile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.profile
}

// publish publishes the connection's profile to others.
func (c *client) publish(p profile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.profile = p
}

// subscriptions returns how many subscriptions of each kind the client has.
func (c *client) subscriptions() [channelKinds]int { return c.Out.SubscriptionCounts() }

// FD returns the connection's file descriptor, -1 if it has none.
func (c *client) FD() int {
	fd := -1
	if s, ok := c.Socket.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			raw.Control(func(n uintptr) { fd = int(n) }) // not called if the socket is closed
		}
	}
	return fd
}

// clients are the connections of a server, by id.
type clients struct {
	mu   sync.Mutex
	byID map[int64]*client
}

func (cs *clients) Add(c *client) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byID == nil {
		cs.byID = map[int64]*client{}
	}
	cs.byID[c.ID] = c
}

func (cs *clients) Remove(c *client) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.byID, c.ID)
}

// Get returns a connection, nil if there is none with the id.
func (cs *clients) Get(id int64) *client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID[id]
}

// All returns the connections, the oldest first.
func (cs *clients) All() []*client {
	cs.mu.Lock()
	all := make([]*client, 0, len(cs.byID))
	for _, c := range cs.byID {
		all = append(all, c)
	}
	cs.mu.Unlock()
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
