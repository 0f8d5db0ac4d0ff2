package waitq

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/ring"
)

// LeaderSide keeps the lines of keys. The zero Keeper has none. Its methods may be called from any goroutine,
// and never wait.
type LeaderSide struct {
	mu sync.Mutex
	// slots has the slots in which somebody waits.
	slots map[uint16]map[Key]*queue
	nodes map[string]*clientNode
	bits  [ring.Slots / 64]atomic.Uint64 // one for each of slots

	nextExpiry int64 // Unix ms before which no key with a line expires; 0: none does
}

// clientNode is a node whose clients wait.
type clientNode struct {
	name         string
	session      uint64
	heard        bool // since the last Expire
	missedChecks int  // how often Expire has not heard of it, one after the other
}

// Wakeup is a call to a client: there may be something for it in a key.
type Wakeup struct {
	Node string
	Ticket
	Key Key
}

// ApplyMessage takes in what a node tells of its clients. It returns the keys that are to be looked at, as if they
// had changed. known is false if the keeper has not heard the beginning of the session: then the node has to
// begin a new one.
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

// applyChange takes in one change, and reports whether somebody may have to be called.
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
		q = new(queue)
		l.slots[c.Key.Slot][c.Key] = q
	}
	at, found := q.find(c.Ticket)
	switch {
	case !found && c.Left:
		return false
	case !found:
		q.waiting = slices.Insert(q.waiting, at, waiter{Ticket: c.Ticket, Want: c.Want, from: g, seen: c.Seen})
		return !q.idle(&q.waiting[at])
	}
	w := &q.waiting[at]
	wasIdle := q.idle(w)
	q.clearWoken(w)
	if !c.Left { // it has found nothing, but another one may
		w.served = false
		return true
	}
	q.changes++ // what was left to it is free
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

// Forget forgets a node's clients, as it was lost. It returns the keys that are to be looked at. If the node
// still has clients that wait, its next message is not known, so that it tells of them again.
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

// maxMissedChecks is how often Expire may not hear of a node before its clients are forgotten.
const maxMissedChecks = 3

// ForgetSilentNodes forgets the clients of nodes that have told nothing for long. It is called from time to time,
// less often than desks tell that nothing has changed.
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

// HasWaiters reports whether anybody waits.
func (l *LeaderSide) HasWaiters() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.slots) > 0
}

// HasWaitersIn reports whether anybody waits for a key in a slot. It is fast.
func (l *LeaderSide) HasWaitersIn(slot uint16) bool {
	return l.bits[slot/64].Load()&(1<<(slot%64)) != 0
}

// SlotChanged notes that something was stored in a slot, and returns the keys there that somebody waits for.
func (l *LeaderSide) SlotChanged(slot uint16) (toCheck []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, q := range l.slots[slot] {
		q.changes++
		q.state, toCheck = State{}, append(toCheck, k)
	}
	return toCheck
}

// ExpiredKeys returns the keys that are to be looked at because they have expired by now, in Unix ms. Nothing is stored when a
// key expires, so Changed does not hear of it.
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

// Wakeups takes in the state of a key, and returns whom to call to it.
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

// Take gives a client its share of the n elements that a key has, of the kind that it wants. The client has to
// skip those that are left to clients before it which take from the same end, and gets up to most of the
// next ones. If most is 0, nothing is left for it. It is called when the client's command has its turn on the key.
func (l *LeaderSide) Take(k Key, t Ticket, want Want, n int) (skip, most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.slots[k.Slot][k]
	if q == nil {
		return 0, min(n, int(want.Most))
	}
	for i := range q.waiting {
		w := &q.waiting[i]
		if n <= 0 || w.Compare(t) >= 0 {
			break
		}
		if w.served || w.Kind != want.Kind {
			continue
		}
		if n -= int(w.Most); w.Last == want.Last {
			skip += int(w.Most)
		}
	}
	if n <= 0 || skip > MaxCalled {
		return 0, 0
	}
	if at, found := q.find(t); found {
		q.clearWoken(&q.waiting[at])
		q.waiting[at].served = true
	}
	return skip, min(n, int(want.Most))
}
