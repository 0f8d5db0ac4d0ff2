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
	id          int64
	addr, local string   // the client's address; the address that it connected to
	sock        net.Conn // nil in tests that need no socket
	since       int64    // Unix ms
	view        View     // of its listener
	gone        chan struct{}
	out         *outbox

	// The connection's goroutine updates these, once a batch.
	turn    atomic.Uint64 // odd while a batch is carried out
	active  atomic.Int64  // Unix ms
	last    atomic.Pointer[commandSpec]
	unread  atomic.Uint64 // bytes of an unfinished command, and free room: see framer.unread
	waiting atomic.Pointer[waiting]
	multi   atomic.Int64 // 1 + the commands queued since MULTI; 0: not in a transaction

	cache cache

	mu struct {
		sync.Mutex
		profile profile
		killed  bool
	}
}

// profile is what a client has told about itself, as far as others may see it.
type profile struct {
	name    string
	libs    [2]string // lib-name, lib-ver
	proto   int
	db      uint8
	noEvict bool
	noTouch bool
	monitor bool
}

// kill ends the connection at once: nothing more is written to it. Its goroutine
// ends when it finds the socket closed.
func (c *client) kill() {
	c.mu.Lock()
	again := c.mu.killed
	c.mu.killed = true
	c.mu.Unlock()
	if again {
		return
	}
	close(c.gone)
	c.out.abandon()
	if c.sock != nil {
		c.sock.Close()
	}
}

// shown returns the profile that the connection last published with show.
func (c *client) shown() profile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.profile
}

// show publishes the connection's profile to others.
func (c *client) show(p profile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.profile = p
}

// subscriptions returns how many subscriptions of each kind the client has.
func (c *client) subscriptions() [channelKinds]int { return c.out.counts() }

// fd returns the connection's file descriptor, -1 if it has none.
func (c *client) fd() int {
	fd := -1
	if s, ok := c.sock.(syscall.Conn); ok {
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

func (cs *clients) add(c *client) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byID == nil {
		cs.byID = map[int64]*client{}
	}
	cs.byID[c.id] = c
}

func (cs *clients) remove(c *client) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.byID, c.id)
}

// get returns a connection, nil if there is none with the id.
func (cs *clients) get(id int64) *client {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID[id]
}

// all returns the connections, the oldest first.
func (cs *clients) all() []*client {
	cs.mu.Lock()
	all := make([]*client, 0, len(cs.byID))
	for _, c := range cs.byID {
		all = append(all, c)
	}
	cs.mu.Unlock()
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.id, b.id) })
	return all
}
