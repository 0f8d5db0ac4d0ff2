package waitq

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file runs LeaderSide and ClientSide on a model: lists that clients push to and wait for
// at several nodes, a network that loses, repeats and delays messages, nodes that die, and
// clients that leave.

const (
	modelNodes = 3
	modelLists = 3
)

// model is the whole cluster. Its lists are always the same for all nodes: how they are stored
// is not at stake here. But a node may notice late that a list has changed.
type model struct {
	t     rapid.TB
	now   hlc.Timestamp
	lists [modelLists][]int // numbers of elements, in the order in which they were pushed
	next  int               // element
	nodes [modelNodes]*modelNode
	// leads says which node leads each list, in each node's view.
	leads   [modelNodes][modelLists]int
	mail    []mail // on its way, the oldest first
	clients []*modelClient
	popped  []*modelClient // in the order of their pops
	sent    int
}

type modelNode struct {
	number     int
	clientSide ClientSide
	leaderSide LeaderSide
	changed    [modelLists]bool // it has not noticed yet
}

// mail is an update, or some wakeups.
type mail struct {
	from, to *modelNode
	update   *Update
	calls    []Wakeup
	late     bool // its connection was lost, so the sender believes that it has not arrived
}

type modelClient struct {
	Client
	at     *modelNode
	woken  map[int]bool // places
	order  Order
	held   int   // 1 + the place at which it was held back; 0: it was not
	called []int // the places to try if that has nothing
	queued bool
	got    int  // its element; 0: it waits
	served bool // it knows that it has one
}

func nodeName(i int) string { return fmt.Sprint("n", i) }

func listKey(i int) Key { return Key{Slot: uint16(i), Name: fmt.Sprint("list", i)} }

func newModel(t rapid.TB) *model {
	m := &model{t: t, now: 1}
	for i := range m.nodes {
		m.start(i)
		if random, ok := t.(*rapid.T); ok {
			m.nodes[i].leaderSide.skipsAlways = rapid.Bool().Draw(random, "skips always")
		}
	}
	return m
}

func (m *model) clock() hlc.Timestamp { m.now++; return m.now }

func (m *model) start(i int) {
	offset := 1<<60 - m.clock()<<32 // a restart sets the node's clock back
	m.nodes[i] = &modelNode{number: i, clientSide: ClientSide{Clock: func() hlc.Timestamp { return offset + m.clock() }}}
	m.nodes[i].clientSide.Route = func(slot uint16) string { return nodeName(m.leads[i][slot]) }
}

func (m *model) isUp(n *modelNode) bool { return m.nodes[n.number] == n }

// kill ends a node and its clients, and starts it anew.
func (m *model) kill(i int) {
	old := m.nodes[i]
	m.start(i)
	m.clients = slices.DeleteFunc(m.clients, func(c *modelClient) bool { return c.at == old })
}

func (m *model) push(list int) {
	m.next++
	m.lists[list] = append(m.lists[list], m.next)
	m.change(list)
}

func (m *model) change(list int) {
	for _, n := range m.nodes {
		n.changed[list] = true
	}
}

// notice has a node notice which lists have changed.
func (m *model) notice(n *modelNode) {
	for i, changed := range n.changed {
		if changed {
			n.changed[i] = false
			m.look(n, n.leaderSide.KeysChanged(listKey(i)))
		}
	}
}

func (m *model) look(n *modelNode, keys []Key) {
	for _, k := range keys {
		byNode := map[string][]Wakeup{}
		for _, c := range n.leaderSide.Wakeups(k, State{Kind: version.Set, Len: len(m.lists[k.Slot]), Fingerprint: 2}) {
			byNode[c.Node] = append(byNode[c.Node], c)
		}
		for _, to := range m.nodes {
			if calls := byNode[nodeName(to.number)]; calls != nil {
				m.mail = append(m.mail, mail{from: n, to: to, calls: calls})
			}
		}
	}
}

func (m *model) write(n *modelNode, all bool) {
	for _, l := range n.clientSide.TakeUpdates(all) {
		m.sent++
		for _, to := range m.nodes {
			if nodeName(to.number) == l.To {
				m.mail = append(m.mail, mail{from: n, to: to, update: &l})
			}
		}
	}
}

// arrive delivers or loses the i-th piece of mail. It overtakes older mail between the same
// nodes only if that mail's connection was lost.
func (m *model) arrive(i int, lost, answerLost bool) {
	p := m.mail[i]
	for j := range m.mail[:i] {
		if o := &m.mail[j]; o.from == p.from && o.to == p.to && !o.late {
			o.late = true
			m.undelivered(*o)
		}
	}
	m.mail = slices.Delete(m.mail, i, i+1)
	if lost || !m.isUp(p.to) {
		m.undelivered(p)
		return
	}
	if p.update == nil {
		for _, c := range p.calls {
			p.to.clientSide.WakeClient(c)
		}
		return
	}
	sent, err := DecodeMessage(p.update.Append(nil))
	if err != nil {
		m.t.Fatal(err)
	}
	look, known := p.to.leaderSide.ApplyMessage(nodeName(p.from.number), &sent)
	m.look(p.to, look)
	if !known || answerLost || p.late {
		m.undelivered(p)
	}
}

// undelivered tells the sender of mail that nobody has answered it.
func (m *model) undelivered(p mail) {
	if !m.isUp(p.from) {
		return
	}
	if p.update != nil {
		p.from.clientSide.SessionLost(p.update.To, p.update.Session)
		return
	}
	m.look(p.from, p.from.leaderSide.Forget(nodeName(p.to.number)))
}

// come has a client wait for lists.
func (m *model) come(n *modelNode, order Order, lists ...int) {
	c := &modelClient{at: n, order: order, woken: map[int]bool{}}
	c.Ticket = Ticket{m.clock(), uint64(n.number)}
	c.Wake = func(i int) { c.woken[i] = true }
	for i, list := range lists {
		c.Places = append(c.Places, Place{Key: listKey(list), Want: Want{Kind: version.Set, Most: 1}})
		c.woken[i] = true
	}
	m.clients = append(m.clients, c)
	m.try(c)
}

// try has a client make one attempt, as coordinator.Waiter does: at the list where it is pinned, or
// else at the first that has elements.
func (m *model) try(c *modelClient) {
	if c.got != 0 {
		c.served = true
		c.at.clientSide.Leave(&c.Client)
		return
	}
	if len(c.woken) == 0 {
		return
	}
	called := slices.Sorted(maps.Keys(c.woken))
	clear(c.woken)
	var places []int
	if c.held > 0 && c.queued {
		places = append(places, c.held-1)
	}
	called, c.held, c.called = append(called, c.called...), 0, nil
	for i := range slices.Max(called) + 1 {
		places = append(places, i)
	}
	for _, i := range places {
		p := &c.Places[i]
		list := &m.lists[p.Key.Slot]
		lead := m.nodes[m.leads[c.at.number][p.Key.Slot]]
		s := lead.leaderSide.Take(p.Key, Turn{c.Ticket, c.order}, p.Want, len(*list))
		switch {
		case s.Skip > 0 && c.order != Skipping && !lead.leaderSide.skipsAlways && len(*list) <= maxInSequence:
			m.t.Fatalf("a client pops from the middle of %v", *list)
		case s.Most > 0:
			c.got = (*list)[s.Skip]
			*list = slices.Delete(*list, s.Skip, s.Skip+1)
			m.change(int(p.Key.Slot))
			m.popped = append(m.popped, c)
			return // it learns that later
		case s.Held == HeldIfLeft && !c.queued && i == len(c.Places)-1:
		case s.Held != NotHeld:
			if c.held, c.called = i+1, called; c.queued {
				c.at.clientSide.Hold(&c.Client, i)
			}
			return
		}
	}
	for _, i := range called {
		c.at.clientSide.Join(&c.Client, i)
	}
	c.queued = true
}

// fireTimers wakes the clients that are held back: those that no leader knows, or all, as beside the previous release.
func (m *model) fireTimers(all bool) {
	for _, c := range m.clients {
		if c.held > 0 && (all || !c.queued) {
			c.Wake(c.held - 1)
		}
	}
}

func (m *model) leave(i int) {
	c := m.clients[i]
	c.at.clientSide.Leave(&c.Client)
	m.clients = slices.Delete(m.clients, i, i+1)
}

// step does one thing, which may be a fault.
func (m *model) step(t *rapid.T) {
	draw := func(name string, n int) int { return rapid.IntRange(0, n-1).Draw(t, name) }
	n := m.nodes[draw("node", modelNodes)]
	switch draw("step", 14) {
	case 0:
		m.push(draw("list", modelLists))
	case 1, 2:
		m.come(n, Order(draw("order", 3)), draw("list", modelLists))
	case 3:
		m.come(n, Order(draw("order", 2)), 1, 0)
	case 4, 5:
		if len(m.mail) > 0 {
			m.arrive(draw("mail", len(m.mail)), draw("lost", 6) == 5, draw("answer", 6) == 5)
		}
	case 6:
		m.notice(n)
		m.fireTimers(draw("timers", 4) == 3)
	case 7:
		if len(m.clients) > 0 {
			m.try(m.clients[draw("client", len(m.clients))])
		}
	case 8:
		m.write(n, draw("all", 2) == 0)
	case 9:
		if len(m.clients) > 0 {
			m.leave(draw("client", len(m.clients)))
		}
	case 10:
		m.leads[n.number][draw("list", modelLists)] = draw("lead", modelNodes)
	case 11:
		n.clientSide.Reroute()
	case 12:
		if draw("settle", 4) == 3 {
			m.settle()
		}
	case 13:
		switch draw("fault", 3) {
		case 0:
			m.kill(n.number)
		case 1:
			m.look(n, n.leaderSide.ForgetSilentNodes())
		case 2: // another client takes an element, without waiting
			if list := draw("list", modelLists); len(m.lists[list]) > 0 {
				m.lists[list] = m.lists[list][1:]
				m.change(list)
			}
		}
	}
}

// settle has everything happen that is due, until nothing is.
func (m *model) settle() {
	for range 1000 {
		idle := true
		for _, c := range m.clients {
			if !c.served && (c.got != 0 || len(c.woken) > 0) {
				m.try(c)
				idle = false
			}
		}
		for _, n := range m.nodes {
			m.notice(n)
			m.write(n, false)
		}
		for ; len(m.mail) > 0; idle = false {
			m.arrive(0, false, false)
		}
		if idle {
			return
		}
	}
	m.t.Fatal("the nodes never stop talking")
}

// Whatever has failed, once the faults end no client waits for a list that has an element, and
// only heartbeats are sent.
func TestNobodyWaitsForWhatIsThere(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		for range rapid.IntRange(0, 150).Draw(t, "steps") {
			m.step(t)
		}
		m.leads = [modelNodes][modelLists]int{}
		for range maxMissedChecks + 1 {
			for _, n := range m.nodes {
				n.clientSide.Reroute()
				m.write(n, true)
			}
			m.settle()
			for _, n := range m.nodes {
				m.look(n, n.leaderSide.ForgetSilentNodes())
			}
			m.settle()
		}
		for range m.clients {
			m.fireTimers(false)
			m.settle()
		}
		for _, c := range m.clients {
			for i := range c.Places {
				if list := c.Places[i].Key.Slot; c.got == 0 && len(m.lists[list]) > 0 {
					t.Fatalf("client %v of n%d waits for list %d, which has %v", c.Ticket, c.at.number, list, m.lists[list])
				}
			}
		}
		m.sent = 0
		m.settle()
		if m.sent > 0 {
			t.Fatalf("%d more messages, although nothing has happened", m.sent)
		}
		m.isTidy()
	})
}

// isTidy checks that the leaders remember exactly the clients that wait.
func (m *model) isTidy() {
	places := 0
	for _, c := range m.clients {
		if c.got == 0 {
			places += len(c.Places)
		}
	}
	for _, n := range m.nodes {
		for _, keys := range n.leaderSide.slots {
			for k, q := range keys {
				if places -= len(q.waiting); q.reserved != 0 {
					m.t.Fatalf("%v: %d elements are kept for clients that were called", k, q.reserved)
				}
			}
		}
	}
	if places != 0 {
		m.t.Fatalf("the queues lack %d places", places)
	}
}

// Without failures, clients at all nodes get what they would get if they ran their commands one
// after the other, in the order in which they came: however late they are woken, and whichever of
// them time out meanwhile (invariant: first come, first served).
func TestFirstComeFirstServed(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		draw := func(name string, n int) int { return rapid.IntRange(0, n-1).Draw(t, name) }
		for list := range modelLists {
			lead := draw("lead", modelNodes)
			for n := range m.leads {
				m.leads[n][list] = lead
			}
		}
		come := func(lists int) {
			keys, order := rapid.Permutation([]int{0, 1, 2}).Draw(t, "lists")[:lists], Popping
			if lists == 1 && draw("moves", 3) == 2 {
				order = Moving
			}
			m.come(m.nodes[draw("node", modelNodes)], order, keys...)
		}
		for range 1 + draw("clients", 8) {
			come(1 + draw("keys", modelLists))
		}
		m.settle()
		for range draw("pushes", 10) { // in one transaction
			m.push(draw("list", modelLists))
		}
		var lists [modelLists][]int
		for i := range lists {
			lists[i] = slices.Clone(m.lists[i])
		}
		early := m.clock()
		for range draw("steps", 200) {
			c := draw("client", len(m.clients))
			switch draw("step", 12) {
			case 0, 1, 2:
				if len(m.mail) > 0 {
					p := m.mail[draw("mail", len(m.mail))]
					m.arrive(slices.IndexFunc(m.mail, func(o mail) bool { return o.from == p.from && o.to == p.to }), false, false)
				}
			case 3, 4:
				n := m.nodes[draw("node", modelNodes)]
				m.notice(n)
				m.write(n, false)
			case 5:
				if len(m.clients) > 1 && m.clients[c].got == 0 && m.clients[c].held == 0 {
					m.leave(c)
				}
			case 6:
				come(1)
			default:
				m.try(m.clients[c])
			}
		}
		m.settle() // without timers: the leaders wake all that they know
		for _, c := range m.clients {
			if c.Ticket.Since > early {
				break // clients that came after the push are concurrent with each other
			}
			want := 0
			for _, p := range c.Places {
				if list := &lists[p.Key.Slot]; want == 0 && len(*list) > 0 {
					want, *list = (*list)[0], (*list)[1:]
				}
			}
			if c.got != want {
				t.Fatalf("client %v has got element %d, want %d", c.Ticket, c.got, want)
			}
		}
		moved := map[Key]int{}
		for _, c := range m.popped {
			if k := c.Places[0].Key; c.order == Moving {
				if c.got < moved[k] {
					t.Fatalf("element %d was moved after %d", c.got, moved[k])
				}
				moved[k] = c.got
			}
		}
	})
}
