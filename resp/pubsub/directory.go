package pubsub

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
)

// directory has the subscriptions that the other members have advertised (advertise.go), and so decides
// who is sent a publication. It also answers in a member's place where nobody can wait: in a script, which
// holds locks and publishes only after its commit, and when the member is slow or paused.
type directory struct {
	peers broadcast.Peers
	start time.Time

	// mu is held while missed publications are sent, which never waits, so that no later one overtakes them.
	mu      sync.Mutex
	members map[string]*recipient
	backlog backlog
}

// recipient is what the directory knows of a member.
type recipient struct {
	listing    *listing    // nil: unknown
	isOutdated func() bool // the connection that brought the listing has ended
	connection int64       // to the member, when it last caught up
	lostAt     time.Time   // when it was first seen without one
	// completeUntil is an uptime of this node before which the member has missed nothing.
	completeUntil time.Duration
}

// listing is how many clients of one member have subscribed to each channel or pattern.
type listing [output.ChannelKinds]map[string]int

func (r *recipient) wants(kind output.ChannelKind, channel []byte) bool {
	return r.listing == nil || r.listing.receivers(kind, channel) > 0
}

// mayReach reports whether a member is connected, or may soon be again and then gets what it is sent now.
// Otherwise it catches up from the backlog.
func (d *directory) mayReach(r *recipient) bool {
	return r.connection != 0 || time.Since(r.lostAt) < backlogTime
}

func (d *directory) uptime() time.Duration { return time.Since(d.start) }

// connect returns a member's record. On a new connection, the member first catches up. d.mu is held.
func (d *directory) connect(member string) *recipient {
	r := d.members[member]
	if r == nil {
		r = new(recipient)
		d.members[member] = r
	}
	if connection := d.peers.Connection(member); connection != r.connection {
		if r.connection = connection; connection == 0 {
			r.lostAt = time.Now()
		}
		d.catchUp(member, r)
	}
	return r
}

// catchUp sends a member the publications that it has missed. d.mu is held.
func (d *directory) catchUp(member string, r *recipient) {
	if r.connection != 0 {
		for _, message := range d.backlog.takeMissed(d.uptime(), member, r) {
			d.peers.Send(member, message)
		}
	}
}

// route returns the members that have to be sent a publication, in their order, and keeps the message.
func (d *directory) route(members []string, kind output.ChannelKind, channel, message []byte) (to []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, member := range members {
		if r := d.connect(member); d.mayReach(r) && r.wants(kind, channel) {
			to = append(to, member)
		}
	}
	d.backlog.add(d.uptime(), message, to)
	return to
}

// checkConnections forgets the listings that can no longer be updated, and former members. members is sorted.
func (d *directory) checkConnections(members []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.backlog.trim(d.uptime())
	for name := range d.members {
		r := d.connect(name)
		if r.listing != nil && r.isOutdated() {
			r.listing = nil
			d.catchUp(name, r)
		}
		if _, isMember := slices.BinarySearch(members, name); !isMember && r.listing == nil {
			delete(d.members, name)
		}
	}
}

// Advertisements returns the responder that records what a member advertises.
func (h *Hub) Advertisements(from broadcast.Sender) broadcast.Responder {
	return advertisements{&h.directory, from}
}

type advertisements struct {
	*directory
	from broadcast.Sender
}

func (a advertisements) Respond(op broadcast.Op, parts [][]byte) []byte {
	var replacement *listing
	switch op {
	case broadcast.AllSubscriptions:
		replacement = &listing{{}, {}, {}}
		replacement.update(parts)
	case broadcast.ChangedSubscriptions, broadcast.TooManySubscriptions:
	default:
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.connect(a.from.Name)
	switch {
	case a.from.HasHungUp(): // its next connection may have brought a later listing
		return nil
	case op != broadcast.ChangedSubscriptions:
		r.listing, r.isOutdated = replacement, a.from.HasHungUp
	case r.listing == nil || len(parts) == 0:
		return nil
	default:
		if r.listing.update(parts[1:]); r.connection != 0 {
			r.completeUntil = max(r.completeUntil, min(time.Duration(broadcast.Number(parts[0])), a.uptime()))
		}
	}
	a.catchUp(a.from.Name, r)
	return broadcast.AppendNumber(broadcast.AppendNumber(nil, int64(a.uptime())), r.connection)
}

// answerFor returns what a member would answer to a message; ok is false if it has no listing.
func (d *directory) answerFor(member string, message []byte) (answer []byte, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.connect(member)
	if r.connection == 0 || r.listing == nil {
		return nil, false
	}
	return broadcast.Receive(message, r.listing), true
}

// appendEntry appends one entry of a listing to a message.
func appendEntry(message []byte, kind output.ChannelKind, name string, subscribers int) []byte {
	message = broadcast.AppendParts(broadcast.AppendNumber(message, int64(kind)), []byte(name))
	return broadcast.AppendNumber(message, int64(subscribers))
}

// update applies the entries of a message.
func (l *listing) update(parts [][]byte) {
	for ; len(parts) >= 3; parts = parts[3:] {
		switch kind, subscribers := uint64(broadcast.Number(parts[0])), int(broadcast.Number(parts[2])); {
		case kind >= uint64(len(l)):
		case subscribers > 0:
			l[kind][string(parts[1])] = subscribers
		default:
			delete(l[kind], string(parts[1]))
		}
	}
}

func (l *listing) Respond(op broadcast.Op, parts [][]byte) []byte { return respond(l, op, parts) }

func (l *listing) names(kind output.ChannelKind) []string { return slices.Collect(maps.Keys(l[kind])) }

func (l *listing) count(kind output.ChannelKind, name []byte) int { return l[kind][string(name)] }

func (l *listing) receivers(kind output.ChannelKind, channel []byte) int64 {
	n := l.count(kind, channel)
	if kind == output.Channel {
		for pattern, subscribers := range l[output.Pattern] {
			if command.Glob([]byte(pattern), channel) {
				n += subscribers
			}
		}
	}
	return int64(n)
}
