package pubsub

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
)

// A node advertises its subscriptions to the directory of each other member: a snapshot on every new
// connection, and then the changes. A connection keeps their order. After a message that may be lost,
// the member gets another snapshot. While nothing changes, nothing is sent.

const (
	// snapshotCheck is how often a node looks for members that need a snapshot.
	snapshotCheck = 250 * time.Millisecond
	// maxListing bounds the bytes that a node's subscriptions take in a directory. A node with more
	// withdraws its listing until half is left, and is asked meanwhile.
	maxListing = 16 << 20
	// entryBytes is what an entry of a listing takes besides its name.
	entryBytes = 48
)

// advertiser knows what the other members have been sent. Its mutex is held from reading a count
// until sending it, which never waits, so that the latest count arrives last.
type advertiser struct {
	mu        sync.Mutex
	streams   map[string]*stream // by member
	withdrawn bool
}

// stream is a snapshot and the changes that have followed it.
type stream struct {
	connection int64
	hasGap     atomic.Bool
}

// Advertise tells the other members how many subscribers some channels or patterns have now. The result
// waits a short time until they know.
func (h *Hub) Advertise(kind output.ChannelKind, names [][]byte) (await func()) {
	if len(names) == 0 {
		return func() {}
	}
	h.advertiser.mu.Lock()
	defer h.advertiser.mu.Unlock()
	changes := broadcast.Message(broadcast.ChangedSubscriptions)
	for _, name := range names {
		changes = appendEntry(changes, kind, string(name), h.count(kind, name))
	}
	answers := h.updateMembers(changes)
	return func() {
		for _, answer := range answers {
			answer()
		}
	}
}

// Run sends snapshots to the members that need one, until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	ticker := time.NewTicker(snapshotCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			h.repairStreams()
		case <-ctx.Done():
			return nil
		}
	}
}

// repairStreams begins the streams that are missing or have a gap, and forgets former members.
func (h *Hub) repairStreams() {
	h.advertiser.mu.Lock()
	defer h.advertiser.mu.Unlock()
	others := h.peers.Others()
	for member, s := range h.advertiser.streams {
		if !slices.Contains(others, member) {
			h.directory.forget(member)
			delete(h.advertiser.streams, member)
		} else if s.hasGap.Load() && h.peers.Reaches(member) {
			s.connection = 0
		}
	}
	h.updateMembers(nil)
}

// updateMembers sends each member a snapshot if its connection has had none, and else the changes, which
// may be nil. The advertiser's mutex is held.
func (h *Hub) updateMembers(changes []byte) (answers []broadcast.Answer) {
	a := &h.advertiser
	if size := h.listingBytes.Load(); size > maxListing && !a.withdrawn || size <= maxListing/2 && a.withdrawn {
		a.withdrawn = !a.withdrawn
		for _, s := range a.streams {
			s.connection = 0
		}
	}
	snapshot := sync.OnceValue(h.snapshot)
	for _, member := range h.peers.Others() {
		s, message := a.streams[member], changes
		switch connection := h.peers.Connection(member); {
		case connection == 0:
			continue
		case s == nil || s.connection != connection:
			s, message = &stream{connection: connection}, snapshot()
			a.streams[member] = s
		case changes == nil || a.withdrawn:
			continue
		}
		answers = append(answers, h.peers.Send(member, message, func() { s.hasGap.Store(true) }))
	}
	return answers
}

// snapshot returns the message that begins a stream. The advertiser's mutex is held.
func (h *Hub) snapshot() []byte {
	if h.advertiser.withdrawn {
		return broadcast.Message(broadcast.TooManySubscriptions)
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	message := broadcast.Message(broadcast.AllSubscriptions)
	for kind := range output.ChannelKinds {
		for name, subscribers := range h.by[kind] {
			message = appendEntry(message, kind, name, len(subscribers))
		}
	}
	return message
}
