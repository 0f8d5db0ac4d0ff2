package waitq

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/ring"
)

// LeaderSide holds the wait queues of the keys that this node leads. The zero value has none.
// Its methods may be called from any goroutine, and never block.
type LeaderSide struct {
	mu sync.Mutex
	// slots has the queues of the slots in which some client waits.
	slots map[uint16]map[Key]*queue
	nodes map[string]*clientNode
	bits  [ring.Slots / 64]atomic.Uint64 // the keys of slots, for lock-free reads

	nextExpiry  int64 // Unix ms before which no key with a queue expires; 0: none does
	skipsAlways bool  // every burst counts as large, as in models with few clients
}

// clientNode is a node whose clients wait here.
type clientNode struct {
	name         string
	session      uint64
	heard        bool // since the last ForgetSilentNodes
	missedChecks int  // consecutive calls of ForgetSilentNodes without a message from the node
}

// Wakeup tells a client that a key may have something for it.
type Wakeup struct {
	Node string
	Ticket
	Key Key
}

// ApplyMessage applies a node's message to the queues. It returns the keys to call Wakeups for.
// known is false if the session's first message has not arrived here: the node then has to
// begin a new session.
func (l *LeaderSide) ApplyMessage(node string, m *Message) (toCheck []Key, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.nodes[node]
	switch {
	case m.First:
		toCheck = l.forgetNode(node)
		if l.nodes == nil {
			l.nodes, l.slots = map[string]*clientNode{}, map[uint16]map[Key]*queue{}
		}
		g = &clientNode{name: node, session: m.Session}
		l.nodes[node] = g
	case g == nil || g.session != m.Session:
		return nil, false
	}
	g.heard = true
	for i := range m.Changes {
		if c := &m.Changes[i]; l.applyChange(g, c) {
			toCheck = append(toCheck, c.Key)
		}
	}
	return toCheck, true
}

// applyChange applies one change, and reports whether some client may have to be woken.
func (l *LeaderSide) applyChange(g *clientNode, c *Change) (toCheck bool) {
	q := l.slots[c.Key.Slot][c.Key]
	if q == nil {
		if c.Left {
			return false
		}
		if l.slots[c.Key.Slot] == nil {
			l.slots[c.Key.Slot] = map[Key]*queue{}
			l.bits[c.Key.Slot/64].Or(1 << (c.Key.Slot % 64))
		}
		q = &queue{skipsAlways: l.skipsAlways}
		l.slots[c.Key.Slot][c.Key] = q
	}
	at, found := q.find(c.Ticket)
	switch {
	case !found && c.Left:
		return false
	case !found:
		q.waiting = slices.Insert(q.waiting, at, waiter{Ticket: c.Ticket, Want: c.Want, from: g, seen: c.Seen, held: c.Held})
		return !q.idle(&q.waiting[at])
	}
	w := &q.waiting[at]
	wasIdle := q.idle(w)
	q.clearWoken(w)
	if !c.Left { // the client has found nothing, but another one may find something
		w.served, w.held = false, w.held || c.Held
		return true
	}
	q.changes++ // the elements reserved for the client are free
	q.remove(at)
	l.dropEmpty(c.Key, q)
	return !wasIdle && len(q.waiting) > 0
}

func (l *LeaderSide) dropEmpty(k Key, q *queue) {
	if len(q.waiting) > 0 {
		return
	}
	if delete(l.slots[k.Slot], k); len(l.slots[k.Slot]) == 0 {
		delete(l.slots, k.Slot)
		l.bits[k.Slot/64].And(^(uint64(1) << (k.Slot % 64)))
	}
}

// Forget removes the clients of a node that is lost, and returns the keys to call Wakeups for.
// If the node is alive after all, its next message finds no session, and it registers its
// clients again.
func (l *LeaderSide) Forget(node string) (toCheck []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.forgetNode(node)
}

func (l *LeaderSide) forgetNode(node string) (toCheck []Key) {
	g := l.nodes[node]
	if g == nil {
		return nil
	}
	delete(l.nodes, node)
	for _, keys := range l.slots {
		for k, q := range keys {
			before := len(q.waiting)
			q.waiting = slices.DeleteFunc(q.waiting, func(w waiter) bool {
				if w.from == g {
					q.clearWoken(&w)
				}
				return w.from == g
			})
			if len(q.waiting) < before {
				q.changes++
				toCheck = append(toCheck, k)
				l.dropEmpty(k, q)
			}
		}
	}
	return toCheck
}

// maxMissedChecks is how many calls of ForgetSilentNodes a node may be silent for.
const maxMissedChecks = 3

// ForgetSilentNodes is Forget for the nodes that have sent nothing for long. It is called
// periodically, less often than nodes send heartbeats.
func (l *LeaderSide) ForgetSilentNodes() (toCheck []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, g := range l.nodes {
		if g.missedChecks++; g.heard {
			g.heard, g.missedChecks = false, 0
		}
		if g.missedChecks >= maxMissedChecks {
			toCheck = append(toCheck, l.forgetNode(name)...)
		}
	}
	return toCheck
}

// Nodes returns the nodes whose clients wait.
func (l *LeaderSide) Nodes() (names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name := range l.nodes {
		names = append(names, name)
	}
	return names
}

// HasWaiters reports whether any client waits.
func (l *LeaderSide) HasWaiters() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.slots) > 0
}

// HasWaitersFor reports whether any client waits for a key. It takes no lock unless one waits in the key's slot.
func (l *LeaderSide) HasWaitersFor(slot uint16, db uint8, name []byte) bool {
	if l.bits[slot/64].Load()&(1<<(slot%64)) == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.slots[slot][Key{Slot: slot, DB: db, Name: string(name)}] != nil
}

// KeysChanged records that keys were written to, and returns those that have queues.
func (l *LeaderSide) KeysChanged(keys ...Key) (toCheck []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range keys {
		if q := l.slots[k.Slot][k]; q != nil {
			q.changes++
			q.state, toCheck = State{}, append(toCheck, k)
		}
	}
	return toCheck
}

// ExpiredKeys returns the keys with queues that have expired by now, in Unix ms. Nothing is
// stored when a key expires, so KeysChanged is not called for it.
func (l *LeaderSide) ExpiredKeys(now int64) (toCheck []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nextExpiry == 0 || now < l.nextExpiry {
		return nil
	}
	l.nextExpiry = 0
	for _, keys := range l.slots {
		for k, q := range keys {
			if at := q.state.Expiry; at > now {
				l.expiresAt(at)
			} else if at > 0 {
				q.state, toCheck = State{}, append(toCheck, k)
			}
		}
	}
	return toCheck
}

func (l *LeaderSide) expiresAt(at int64) {
	if at > 0 && (l.nextExpiry == 0 || at < l.nextExpiry) {
		l.nextExpiry = at
	}
}

// Wakeups records the state of a key, and returns the clients to wake.
func (l *LeaderSide) Wakeups(k Key, s State) (wakeups []Wakeup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.slots[k.Slot][k]
	if q == nil {
		return nil
	}
	q.state = s
	l.expiresAt(s.Expiry)
	wake := func(w *waiter) {
		w.woken = true
		wakeups = append(wakeups, Wakeup{Node: w.from.name, Ticket: w.Ticket, Key: k})
	}
	q.wakeConsumers(wake)
	q.wakeReaders(wake)
	return wakeups
}
