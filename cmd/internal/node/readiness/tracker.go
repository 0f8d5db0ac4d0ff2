package readiness

import (
	"slices"
	"time"
)

// Level says how well a node can serve clients. Higher is better. The values are part of the peer
// protocol.
type Level uint8

// The levels. Sentinels name the nodes of the highest level that any node has, but never a node
// that is Out.
const (
	// Out: the node is starting, stopping, or cut off from most others.
	Out Level = iota
	// Impaired: some commands fail. That may be so at every node, as when all owners of a slot are
	// down, and must not take the other slots from the clients.
	Impaired
	// Ready: the node serves all slots.
	Ready
)

// Time is counted in rounds, so that a pause of this process blames no other node.
const (
	roundTime = 250 * time.Millisecond
	// silentRounds without a sign of life make a peer Out.
	silentRounds = 6
	// confirmRounds is how long this node's own level must be lower before it says so. A busy
	// machine suspects its peers for a moment, which is no reason to move clients.
	confirmRounds = 3
	// disconnectRounds is how long a node that has dropped out keeps ending connections: until
	// the other Sentinels have surely stopped naming it. Whoever connects later means this node.
	disconnectRounds = 2 * silentRounds
	// staleRounds is how long after a silence a peer's last heartbeat may still be the one from before.
	staleRounds = 3
)

// heartbeat is what a node says of itself: [level 1B][flags 1B].
type heartbeat struct {
	level Level
	inUse bool // a client has asked some Sentinel of the cluster for the master
}

const flagInUse = 1

func (h heartbeat) encode() []byte {
	var flags byte
	if h.inUse {
		flags = flagInUse
	}
	return []byte{byte(h.level), flags}
}

// heartbeatBytes is the size of a heartbeat. The Sentinel's news follow it.
const heartbeatBytes = 2

// decodeHeartbeat skips further bytes.
func decodeHeartbeat(b []byte) (h heartbeat, ok bool) {
	if len(b) < heartbeatBytes {
		return h, false
	}
	return heartbeat{level: min(Level(b[0]), Ready), inUse: b[1]&flagInUse != 0}, true
}

// tracker holds the levels of a node and its peers.
type tracker struct {
	self  string
	own   heartbeat
	peers map[string]Level

	round           int
	lowerFor        int // rounds for which the observed level has been below own.level
	disconnectUntil int // a round
	// A node that has been away may have missed a failover. It has caught up in the round catchUpBy, or
	// when the other Sentinels agree with it from the round trustFrom on.
	trustFrom, catchUpBy int
}

// beginRound takes the level at which the node observes itself, and drops the peers that have been silent for silentRounds.
func (t *tracker) beginRound(observed Level, silent []string) {
	t.round++
	if t.lowerFor++; observed >= t.own.level || t.lowerFor >= confirmRounds {
		t.own.level, t.lowerFor = observed, 0
	}
	if t.lowerFor > 0 {
		return // this node may be the one that is cut off, so silence blames no peer yet
	}
	for _, name := range silent {
		delete(t.peers, name)
	}
}

// hear records a peer's heartbeat.
func (t *tracker) hear(name string, h heartbeat) {
	t.peers[name] = h.level
	t.own.inUse = t.own.inUse || h.inUse
}

// ready returns the nodes that Sentinels name, sorted.
func (t *tracker) ready() (names []string) {
	best := Impaired
	add := func(name string, level Level) {
		if level > best {
			best, names = level, nil
		}
		if level == best {
			names = append(names, name)
		}
	}
	add(t.self, t.own.level)
	for name, level := range t.peers {
		add(name, level)
	}
	slices.Sort(names)
	return names
}

// notePause records that this process has stood still for so long that its peers may have dropped it.
func (t *tracker) notePause() {
	t.trustFrom, t.catchUpBy = t.round+staleRounds, t.round+silentRounds
}

// noteView records whether the Sentinel names any node, and whether the other Sentinels agree.
func (t *tracker) noteView(namesAny, agreed bool) {
	switch {
	case !namesAny:
		t.catchUpBy = t.round + silentRounds
	case agreed && t.round >= t.trustFrom:
		t.catchUpBy = 0
	}
}

func (t *tracker) hasCaughtUp() bool { return t.round >= t.catchUpBy }

// endRound reports whether the node has to end its clients' connections now.
func (t *tracker) endRound() (disconnect bool) {
	if slices.Contains(t.ready(), t.self) {
		t.disconnectUntil = t.round + disconnectRounds
		return false
	}
	return t.own.inUse && t.round <= t.disconnectUntil
}
