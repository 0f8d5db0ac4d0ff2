package memnet

import "time"

// lateClose is how long a process that resumes may still use connections that it closed while
// it was suspended.
const lateClose = 2 * time.Millisecond

// Hold keeps back what one host sends to another on connections that it has already dialled.
// Later connections are not held. What is kept back arrives when it is released, however
// late, and whatever both sides have concluded from the silence.
func (n *Network) Hold(from, to string) {
	n.update(func() {
		for c := range n.mu.conns {
			if c.remote.name == from && c.local.name == to && !c.dialled {
				c.in.held = true
			}
		}
	})
}

// Release ends a Hold.
func (n *Network) Release(from, to string) {
	n.update(func() {
		n.releaseLocked(func(c *Conn) bool { return c.remote.name == from && c.local.name == to })
	})
}

// ReleaseTo ends every Hold of what is sent to a host; "" is all of them.
func (n *Network) ReleaseTo(host string) {
	n.update(func() { n.releaseLocked(func(c *Conn) bool { return host == "" || c.local.name == host }) })
}

func (n *Network) releaseLocked(of func(*Conn) bool) {
	for c := range n.mu.conns {
		if of(c) {
			c.in.held = false
		}
	}
	n.resumeLocked(false)
}

// resumeLocked really closes the ends that were closed while their users were suspended. Before
// that, the users have some time to read what waits for them. With race, half of the ends are
// closed at once instead.
func (n *Network) resumeLocked(race bool) {
	for c := range n.mu.conns {
		if !c.closing || c.closed || c.suspendedLocked() {
			continue
		}
		if race && c.in.rng.IntN(2) == 0 {
			c.closeLocked()
			continue
		}
		time.AfterFunc(Between(c.in.rng, 0, lateClose), func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			if !c.closed {
				c.closeLocked()
			}
		})
	}
}
