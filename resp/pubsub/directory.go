package pubsub

import (
	"maps"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
)

// directory has the subscriptions that the other members have advertised (advertise.go). It answers
// in a member's place where nobody can wait: in a script, which holds locks and publishes only after
// its commit, and when the member is slow or paused.
type directory struct {
	mu      sync.RWMutex
	members map[string]*listing
}

// listing is how many clients of one member have subscribed to each channel or pattern.
type listing [output.ChannelKinds]map[string]int

// Advertisements returns the responder that records what a member advertises.
func (h *Hub) Advertisements(member string) broadcast.Responder {
	return advertisements{&h.directory, member}
}

type advertisements struct {
	*directory
	member string
}

func (a advertisements) Respond(op broadcast.Op, parts [][]byte) []byte {
	switch op {
	case broadcast.AllSubscriptions:
		l := &listing{{}, {}, {}}
		l.update(parts)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.members[a.member] = l
	case broadcast.ChangedSubscriptions:
		a.mu.Lock()
		defer a.mu.Unlock()
		if l := a.members[a.member]; l != nil {
			l.update(parts)
		}
	case broadcast.TooManySubscriptions:
		a.forget(a.member)
	}
	return nil
}

func (d *directory) forget(member string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.members, member)
}

// answerFor returns what a member would answer to a message; ok is false if it has no listing.
func (h *Hub) answerFor(member string, message []byte) (answer []byte, ok bool) {
	if h.peers.Connection(member) == 0 { // it may have been rolled back to a release that advertises nothing
		return nil, false
	}
	h.directory.mu.RLock()
	defer h.directory.mu.RUnlock()
	l := h.directory.members[member]
	if l == nil {
		return nil, false
	}
	return broadcast.Receive(message, l), true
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

// publishLocally only counts: the member itself delivers the message.
func (l *listing) publishLocally(kind output.ChannelKind, channel, _ []byte) int64 {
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
