package waitq

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
)

// This file runs LeaderSide and ClientSide on a model: lists that clients push to and wait for
// at several nodes, a network that loses, repeats and delays messages, nodes that die, and
// clients that leave.

const (
	modelNodes = 3
	modelLists = 2
)

// model is the whole cluster. Its lists are always the same for all nodes: how they are stored
// is not at stake here. But a node may notice late that a list has changed.
type model struct {
	t     rapid.TB
	now   version.Timestamp
	lists [modelLists][]int // numbers of elements, in the order in which they were pushed
	next  int               // element
	nodes [modelNodes]*modelNode
	// leads says which node leads each list, in each node's view.
	leads   [modelNodes][modelLists]int
	mail    []mail // on its way, the oldest first
	clients []*modelClient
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
	got    int          // its element; 0: it waits
	served bool         // it knows that it has one
}

func nodeName(i int) string { return fmt.Sprint("n", i) }

func listKey(i int) Key { return Key{Slot: uint16(i), Name: fmt.Sprint("list", i)} }

func newModel(t rapid.TB) *model {
	m := &model{t: t, now: 1}
	for i := range m.nodes {
		m.start(i)
	}
	return m
}

func (m *model) clock() version.Timestamp { m.now++; return m.now }

func (m *model) start(i int) {
	m.nodes[i] = &modelNode{number: i, clientSide: ClientSide{Clock: m.clock}}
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
			m.look(n, n.leaderSide.SlotChanged(uint16(i)))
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
func (m *model) come(n *modelNode, lists ...int) {
	c := &modelClient{at: n, woken: map[int]bool{}}
	c.Ticket = Ticket{m.clock(), uint64(n.number)}
	c.Wake = func(i int) { c.woken[i] = true }
	for i, list := range lists {
		c.Places = append(c.Places, Place{Key: listKey(list), Want: Want{Kind: version.Set, Most: 1}})
		c.woken[i] = true
	}
	m.clients = append(m.clients, c)
	m.try(c)
}

// try has a client run its command on the lists for which it was woken.
func (m *model) try(c *modelClient) {
	if c.got != 0 {
		c.served = true
		c.at.clientSide.Leave(&c.Client)
		return
	}
	for i := range c.Places {
		p := &c.Places[i]
		if !c.woken[i] {
			continue
		}
		delete(c.woken, i)
		list := &m.lists[p.Key.Slot]
		lead := m.nodes[m.leads[c.at.number][p.Key.Slot]]
		skip, most := lead.leaderSide.Take(p.Key, c.Ticket, p.Want, len(*list))
		if most > 0 {
			c.got = (*list)[skip]
			*list = slices.Delete(*list, skip, skip+1)
			m.change(int(p.Key.Slot))
			return // it learns that later
		}
		c.at.clientSide.Join(&c.Client, i)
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
		m.come(n, draw("list", modelLists))
	case 3:
		m.come(n, 1, 0)
	case 4, 5:
		if len(m.mail) > 0 {
			m.arrive(draw("mail", len(m.mail)), draw("lost", 6) == 5, draw("answer", 6) == 5)
		}
	case 6:
		m.notice(n)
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

// Without failures, clients at all nodes get the elements in the order in which they came,
// however late and in which order they are woken.
func TestFirstComeFirstServed(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		draw := func(name string, n int) int { return rapid.IntRange(0, n-1).Draw(t, name) }
		for range 1 + draw("clients", 8) {
			m.come(m.nodes[draw("node", modelNodes)], 0)
		}
		m.settle()
		want := slices.Clone(m.clients)
		for pushes := draw("pushes", 8); pushes > 0 || len(m.mail) > 0; {
			switch draw("step", 5) {
			case 0:
				if pushes > 0 {
					pushes--
					m.push(0)
				}
			case 1:
				if len(m.mail) > 0 {
					p := m.mail[draw("mail", len(m.mail))]
					oldest := slices.IndexFunc(m.mail, func(o mail) bool { return o.from == p.from && o.to == p.to })
					m.arrive(oldest, false, false)
				}
			case 2:
				m.notice(m.nodes[0])
			case 3:
				m.try(m.clients[draw("client", len(m.clients))])
			case 4:
				m.come(m.nodes[draw("node", modelNodes)], 0) // later than all others
			}
		}
		m.settle()
		for i, c := range want {
			if c.got != i+1 && (i < m.next || c.got != 0) {
				t.Fatalf("client %d has got element %d of %d", i+1, c.got, m.next)
			}
		}
	})
}
