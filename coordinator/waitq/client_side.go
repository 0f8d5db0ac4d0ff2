package waitq

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Client is a client that waits for one of several keys, at this node.
type Client struct {
	Ticket Ticket
	Places []Place
	// Wake is called when there may be something for the client in the i-th of its places. It must not
	// block.
	Wake func(i int)
	// Refuse ends the wait of a command that writes; nil if it only reads. It must not block.
	Refuse func(error)
}

// Place is a client's place in one key's wait queue.
type Place struct {
	Key Key
	Want
	Seen   Fingerprint // as in a [Change]
	held   bool        // likewise
	leader string
}

// ClientSide tracks the clients that wait at this node, and what each slot leader was told of
// them. It is used by one goroutine.
type ClientSide struct {
	// Route returns the leader of a slot; "": there is none now.
	Route func(slot uint16) string
	// Clock returns a timestamp that is later than all before it.
	Clock func() hlc.Timestamp

	clients  map[Ticket]*Client
	sessions map[string]*leaderSession
}

// leaderSession is the stream of updates to one leader.
type leaderSession struct {
	id      uint64
	lost    bool // the leader may have missed an update, and needs a new session
	places  int  // that this node's clients have at the leader
	changes []Change
	sent    int // changes in the last update: the next one is likely to have as many
}

// Update is a message on its way to a leader.
type Update struct {
	To string
	Message
}

// Waiting returns how many clients wait.
func (d *ClientSide) Waiting() int { return len(d.clients) }

// Join queues a client at its i-th place, or keeps it queued after a wakeup that has found
// nothing.
func (d *ClientSide) Join(c *Client, i int) {
	c.Places[i].held = false
	d.register(c, i)
}

// Hold is Join after an attempt that was held back. Whichever node leads the slot then wakes the client
// when it is its turn, or when the key has nothing left.
func (d *ClientSide) Hold(c *Client, i int) {
	c.Places[i].held = true
	d.register(c, i)
}

func (d *ClientSide) register(c *Client, i int) {
	if d.clients == nil {
		d.clients, d.sessions = map[Ticket]*Client{}, map[string]*leaderSession{}
	}
	d.clients[c.Ticket] = c
	if p := &c.Places[i]; p.leader == "" {
		d.addPlace(c, p)
	} else {
		d.sessions[p.leader].addChange(c, p, false)
	}
}

// addPlace registers a place that no leader knows yet.
func (d *ClientSide) addPlace(c *Client, p *Place) {
	if p.leader = d.Route(p.Key.Slot); p.leader == "" {
		return
	}
	k := d.sessions[p.leader]
	if k == nil {
		k = &leaderSession{lost: true}
		d.sessions[p.leader] = k
	}
	k.places++
	k.addChange(c, p, false)
}

// removePlace gives a place up.
func (d *ClientSide) removePlace(c *Client, p *Place) {
	if p.leader != "" {
		k := d.sessions[p.leader]
		k.places--
		p.Seen = 0 // a new leader may lack writes, and so be in that state although the stream is not
		k.addChange(c, p, true)
		p.leader = ""
	}
}

func (k *leaderSession) addChange(c *Client, p *Place, left bool) {
	if !k.lost {
		if k.changes == nil {
			k.changes = make([]Change, 0, k.sent)
		}
		k.changes = append(k.changes, Change{Key: p.Key, Ticket: c.Ticket, Want: p.Want, Left: left, Held: p.held, Seen: p.Seen})
	}
}

// Leave gives up all places of a client.
func (d *ClientSide) Leave(c *Client) {
	if d.clients[c.Ticket] != c {
		return
	}
	delete(d.clients, c.Ticket)
	for i := range c.Places {
		d.removePlace(c, &c.Places[i])
	}
}

// Reroute moves the places whose slots have a new leader.
func (d *ClientSide) Reroute() {
	for _, c := range d.clients {
		for i := range c.Places {
			if p := &c.Places[i]; p.leader != d.Route(p.Key.Slot) {
				d.removePlace(c, p)
				d.addPlace(c, p)
			}
		}
	}
}

// RefuseWriters ends the waits of the clients that would write a database for which check fails.
func (d *ClientSide) RefuseWriters(check func(db uint8) error) {
	for _, c := range d.clients {
		if c.Refuse == nil {
			continue
		}
		if err := check(c.Places[0].Key.DB); err != nil {
			c.Refuse(err)
		}
	}
}

// WakeClient delivers a leader's wakeup, if its client still waits.
func (d *ClientSide) WakeClient(wakeup Wakeup) {
	c := d.clients[wakeup.Ticket]
	if c == nil {
		return
	}
	if i := slices.IndexFunc(c.Places, func(p Place) bool { return p.Key == wakeup.Key }); i >= 0 {
		c.Wake(i)
	}
}

// SessionLost records that a leader has not known a session, or has not answered one of its
// messages.
func (d *ClientSide) SessionLost(leader string, session uint64) {
	if k := d.sessions[leader]; k != nil && k.id == session {
		k.lost = true
	}
}

// TakeUpdates returns the updates that are due. If all is set, every leader with places gets
// one, as a heartbeat: it shows that this node is alive, and reveals a lost session.
func (d *ClientSide) TakeUpdates(all bool) (updates []Update) {
	for name, k := range d.sessions {
		first := k.lost
		if first {
			k.id, k.lost, k.changes = uint64(d.Clock()), false, d.placesAt(name)
		}
		if first || len(k.changes) > 0 || all && k.places > 0 {
			updates = append(updates, Update{name, Message{k.id, first, k.changes}})
			k.changes, k.sent = nil, len(k.changes)
		}
	}
	return updates
}

// placesAt returns all places that a leader has to know.
func (d *ClientSide) placesAt(leader string) (changes []Change) {
	for _, c := range d.clients {
		for i := range c.Places {
			if p := &c.Places[i]; p.leader == leader {
				changes = append(changes, Change{Key: p.Key, Ticket: c.Ticket, Want: p.Want, Held: p.held, Seen: p.Seen})
			}
		}
	}
	return changes
}
