package pubsub

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
)

// A node advertises its subscriptions to the directory of each other member: a snapshot on every new
// connection and after a lost message, and otherwise the changes. One message to a member is in flight at a
// time, and the next one has all changes since. While nothing changes, nothing is sent.

const (
	// connectionCheck is how often a node looks for connections that are new, or have ended.
	connectionCheck = 250 * time.Millisecond
	// maxSilence is how long clients wait for a member that does not acknowledge. It is not below
	// peer.SuspectAfter, so a member that was paused for longer knows that it may have been bypassed.
	maxSilence = 300 * time.Millisecond
	// maxChanges bounds the changes that wait for a member. Beyond it, the member gets a snapshot.
	maxChanges = 1 << 14
	// maxListing bounds the bytes that a node's subscriptions take in a directory. A node with more
	// withdraws its listing until half is left, and gets all messages meanwhile.
	maxListing = 16 << 20
	// entryBytes is what an entry of a listing takes besides its name.
	entryBytes = 48
	// clockDrift is the time in which two nodes' clocks drift apart by at most one unit.
	clockDrift = 1000
)

// advertiser knows what the other members have been sent.
type advertiser struct {
	mu        sync.Mutex
	streams   map[string]*stream // by member
	withdrawn bool
}

// stream is the updates for one member.
type stream struct {
	connection int64     // that has had a snapshot, and no loss since; 0: none
	sent, next *update   // nil: none
	bypassed   time.Time // when a client last went on without the member

	// The member's uptime, as its last acknowledgement gave it, and when that arrived.
	uptime time.Duration
	acked  time.Time
}

// update is the changes that go into one message.
type update struct {
	since   time.Time // of the first
	changed []topic
	done    chan struct{} // closed when the member has acknowledged them, or is bypassed
}

// topic is a channel or a pattern.
type topic struct {
	kind output.ChannelKind
	name string
}

// pending returns the update that is sent next.
func (s *stream) pending() *update {
	if s.next == nil {
		s.next = &update{since: time.Now(), done: make(chan struct{})}
	}
	return s.next
}

// uptimeAt returns a lower bound of the member's uptime at a time of this node.
func (s *stream) uptimeAt(t time.Time) time.Duration {
	passed := t.Sub(s.acked)
	return max(0, s.uptime+passed-passed.Abs()/clockDrift)
}

// streamTo returns a member's stream. a.mu is held.
func (a *advertiser) streamTo(member string) *stream {
	if a.streams[member] == nil {
		a.streams[member] = &stream{bypassed: time.Now()}
	}
	return a.streams[member]
}

// lastBypass returns when a client last went on without a member's acknowledgement.
func (a *advertiser) lastBypass(member string) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.streamTo(member).bypassed
}

// Advertise tells the other members how many subscribers some channels or patterns have now. The result
// waits until they know, and bypasses those that are slow or far away. Call it before confirming a subscription.
func (h *Hub) Advertise(kind output.ChannelKind, names [][]byte) (await func()) {
	if len(names) == 0 {
		return func() {}
	}
	changed := make([]topic, len(names))
	for i, name := range names {
		changed[i] = topic{kind, string(name)}
	}
	members, inSite := h.members()
	waits := make([]func(), len(members))
	for i, member := range members {
		waits[i] = h.advertiser.enqueue(member, changed, i < inSite && h.peers.IsPrompt(member))
		h.sendUpdate(member)
	}
	return func() {
		for _, wait := range waits {
			wait()
		}
	}
}

// enqueue adds changes to a member's next update. The wait counts from the oldest change that the member has
// not acknowledged, so a dead member delays clients only once.
func (a *advertiser) enqueue(member string, changed []topic, isAwaited bool) (wait func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.streamTo(member)
	u := s.pending()
	if u.changed = append(u.changed, changed...); len(u.changed) > maxChanges {
		s.connection, u.changed = 0, nil
	}
	oldest := u.since
	if s.sent != nil {
		oldest = s.sent.since
	}
	return func() {
		if isAwaited {
			select {
			case <-u.done:
				return
			case <-time.After(maxSilence - time.Since(oldest)):
			}
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		s.bypassed = time.Now()
	}
}

// sendUpdate sends a member what is due, unless an update is in flight.
func (h *Hub) sendUpdate(member string) {
	if s, message := h.takeUpdate(member); s != nil {
		h.peers.Call(member, message, func(answer []byte) {
			if h.advertiser.finishUpdate(s, answer) {
				h.sendUpdate(member)
			}
		})
	}
}

// takeUpdate puts a member's next update in flight, and returns its message; nil if none is due.
func (h *Hub) takeUpdate(member string) (_ *stream, message []byte) {
	connection := h.peers.Connection(member)
	a := &h.advertiser
	a.mu.Lock()
	defer a.mu.Unlock()
	if size := h.listingBytes.Load(); size > maxListing && !a.withdrawn || size <= maxListing/2 && a.withdrawn {
		a.withdrawn = !a.withdrawn
		for _, s := range a.streams {
			s.connection = 0
		}
	}
	s := a.streamTo(member)
	if connection == 0 && s.next != nil {
		close(s.next.done)
		s.connection, s.next, s.bypassed = 0, nil, time.Now()
	}
	switch {
	case connection == 0 || s.sent != nil || s.next == nil && s.connection == connection:
		return nil, nil
	case a.withdrawn:
		message = broadcast.Message(broadcast.TooManySubscriptions)
	case s.connection != connection:
		message = h.snapshot()
	default:
		message = broadcast.AppendNumber(broadcast.Message(broadcast.ChangedSubscriptions), int64(s.uptimeAt(s.next.since)))
		for _, t := range s.next.changed {
			message = appendEntry(message, t.kind, t.name, h.count(t.kind, []byte(t.name)))
		}
	}
	s.sent = s.pending()
	s.connection, s.next = connection, nil
	return s, message
}

// finishUpdate records the answer to the update in flight, and reports whether further changes wait.
func (a *advertiser) finishUpdate(s *stream, answer []byte) (hasNext bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if parts, _ := broadcast.SplitParts(answer); len(parts) != 2 {
		s.connection, s.bypassed = 0, time.Now()
	} else if s.uptime, s.acked = time.Duration(broadcast.Number(parts[0])), time.Now(); broadcast.Number(parts[1]) == 0 {
		s.bypassed = s.acked // the member has no connection to this node yet
	}
	close(s.sent.done)
	s.sent = nil
	return s.next != nil
}

// snapshot returns the message with all subscriptions.
func (h *Hub) snapshot() []byte {
	h.mu.RLock()
	defer h.mu.RUnlock()
	message := broadcast.Message(broadcast.AllSubscriptions)
	for kind := range output.ChannelKinds {
		for name, a := range h.by[kind] {
			message = appendEntry(message, kind, name, len(a.subscribers))
		}
	}
	return message
}

// Run follows the members and their connections, until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	ticker := time.NewTicker(connectionCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			h.checkConnections()
		case <-ctx.Done():
			return nil
		}
	}
}

func (h *Hub) checkConnections() {
	members, _ := h.members()
	for _, member := range members {
		h.sendUpdate(member)
	}
	slices.Sort(members)
	h.directory.checkConnections(members)
	h.advertiser.mu.Lock()
	defer h.advertiser.mu.Unlock()
	maps.DeleteFunc(h.advertiser.streams, func(member string, _ *stream) bool {
		_, isMember := slices.BinarySearch(members, member)
		return !isMember
	})
}

// members returns the other members of all sites, beginning with the inSite of this one.
func (h *Hub) members() (all []string, inSite int) {
	others := h.peers.Others()
	return append(others, h.peers.InOtherSites()...), len(others)
}
