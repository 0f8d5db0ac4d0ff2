package changefeed

import (
	"bytes"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file deduplicates reports: it turns the reports of a key's owners into one announcement
// per change. It does no I/O and reads no clock. doc.go has the rules.

const (
	// maxDelay is how long a change waits for the reports of a majority. It is well below replyTimeout.
	maxDelay = 200 * time.Millisecond
	// stateMemory is how long a state is remembered, and maxStates how many are. A report that comes later is announced again.
	stateMemory = 2 * time.Second
	maxStates   = 1 << 16
)

// deduper matches reports by the state of the cell that they name. The zero deduper needs only up.
type deduper struct {
	up       func(owner string) bool // whether an owner can be expected to report
	states   map[stateID]*state
	queue    []*state // all states, the oldest first
	resolved int      // no state in queue[:resolved] is pending

	// The output, to be delivered in this order: see drainOutput.
	announced []wire.Change
	answers   []func()
}

// stateID identifies one state of one key.
type stateID struct {
	key    uint64 // a hash of name and database
	digest uint64
}

// hashKey is part of the peer protocol: see [wire.KeyState].
func hashKey(k wire.Key) uint64 { return xxhash.Sum64(k.Key) + uint64(k.DB) }

// state is a state of a key that some owner has reported.
type state struct {
	id     stateID
	key    wire.Key // while it is pending
	owners []string
	first  time.Time // of its first report
	phase  phase
	votes  []vote
	holds  []*heldAnswer
}

type phase uint8

const (
	pending phase = iota // not announced yet
	overdue              // announced, but a read may still return an older state
	visible              // announced after a majority had this state, or a later one
)

// vote is one owner's report of a state.
type vote struct {
	owner    string
	from, by uint64
	source   wire.Source
	weakRead bool
}

// heldAnswer delays the answer to a report until the report's states are announced.
type heldAnswer struct {
	open   int
	answer func()
}

// add processes one node's report, and does not retain changes. answer becomes due when the
// writes that the reporting node has coordinated are announced.
func (d *deduper) add(now time.Time, from string, changes []wire.Change, owners func(slot uint16) []string, answer func()) {
	d.advance(now)
	h := &heldAnswer{open: 1, answer: answer}
	for i := range changes {
		c := &changes[i]
		if c.Source == wire.Hint || c.To != 0 && c.To == c.From && c.Source != wire.Origin {
			continue // only a sloppy read sees a hint, and no read sees a difference between equal digests
		}
		s := d.stateOf(now, from, c, owners(c.Key.Slot))
		if s == nil {
			d.announce(c.Key, c.By)
			continue
		}
		if d.addVote(s, c.Key, vote{from, c.From, c.By, c.Source, c.WeakRead}); s.phase == pending && c.Source == wire.Origin {
			s.holds = append(s.holds, h)
			h.open++
		}
	}
	d.release(h)
}

// stateOf returns the state that a change reports; nil if the reports of a majority cannot be expected.
func (d *deduper) stateOf(now time.Time, from string, c *wire.Change, owners []string) *state {
	if c.To == 0 || owners == nil || !slices.Contains(owners, from) && c.Source != wire.Expiry { // a fallback's copy expires with the owners'
		return nil
	}
	id := stateID{hashKey(c.Key), c.To}
	if s := d.states[id]; s != nil {
		if !slices.Equal(s.owners, owners) {
			return nil
		}
		return s
	}
	reachable := 0
	for _, owner := range owners {
		if d.up(owner) {
			reachable++
		}
	}
	if reachable < ring.Majority(len(owners)) {
		return nil
	}
	s := &state{id: id, key: c.Key, owners: owners, first: now, votes: make([]vote, 0, len(owners))}
	s.key.Key = bytes.Clone(s.key.Key)
	d.remember(s)
	return s
}

func (d *deduper) remember(s *state) {
	if d.states == nil {
		d.states = map[stateID]*state{}
	}
	d.states[s.id], d.queue = s, append(d.queue, s)
}

// addVote counts a vote for s, and announces s if that is due.
func (d *deduper) addVote(s *state, key wire.Key, v vote) {
	if s.phase == visible {
		if v.weakRead && v.source != wire.Expiry {
			d.announce(key, 0)
		}
		d.makeVisible(d.before(s, &v))
		return
	}
	if old := s.voteOf(v.owner); old != nil {
		*old = v
	} else {
		s.votes = append(s.votes, v)
	}
	complete := d.isComplete(s)
	switch {
	case s.phase == overdue:
		d.announce(key, 0)
	case complete && v.source == wire.Expiry:
		d.announced = append(d.announced, wire.Change{Key: key, Source: wire.Expiry})
	case complete:
		d.announce(key, d.author(s))
	}
	if complete {
		d.makeVisible(s)
	}
}

// isComplete reports whether s needs no further vote. A write needs a majority, and the report
// of its origin, which names the client. An expiry needs all owners, as each goes by its own
// clock.
func (d *deduper) isComplete(s *state) bool {
	if len(s.votes) < ring.Majority(len(s.owners)) {
		return false
	}
	for i := range s.votes {
		for _, v := range d.history(s, s.votes[i].owner) {
			if v != nil && v.source == wire.Origin {
				return true
			}
		}
	}
	return !slices.ContainsFunc(s.owners, func(owner string) bool { return s.voteOf(owner) == nil && d.up(owner) })
}

// makeVisible marks s as visible, and with it every state that an owner had before s. s may be
// nil.
func (d *deduper) makeVisible(s *state) {
	if s == nil || s.phase == visible {
		return
	}
	votes := s.votes
	s.votes = nil
	d.resolve(s, visible)
	for i := range votes {
		d.makeVisible(d.before(s, &votes[i]))
	}
}

func (d *deduper) announce(key wire.Key, by uint64) {
	d.announced = append(d.announced, wire.Change{Key: key, By: by})
}

// resolve moves s to phase p, and releases the answers that wait for s.
func (d *deduper) resolve(s *state, p phase) {
	for _, h := range s.holds {
		d.release(h)
	}
	s.phase, s.key, s.holds = p, wire.Key{}, nil
}

func (d *deduper) release(h *heldAnswer) {
	if h.open--; h.open == 0 {
		d.answers = append(d.answers, h.answer)
	}
}

// advance announces the states that have waited for maxDelay, and forgets old ones. It returns
// the time until the next state is due.
func (d *deduper) advance(now time.Time) (wait time.Duration) {
	wait = maxDelay
	for ; d.resolved < len(d.queue); d.resolved++ {
		s := d.queue[d.resolved]
		if s.phase != pending {
			continue
		}
		if left := maxDelay - now.Sub(s.first); left > 0 && len(d.queue)-d.resolved <= maxStates {
			wait = left
			break
		}
		d.announce(s.key, d.author(s))
		d.resolve(s, overdue)
	}
	for d.resolved > 0 && (len(d.queue) > maxStates || now.Sub(d.queue[0].first) >= stateMemory) {
		delete(d.states, d.queue[0].id)
		d.queue[0] = nil
		d.queue, d.resolved = d.queue[1:], d.resolved-1
	}
	if d.isEmpty() {
		d.states, d.queue = nil, nil
	}
	return wait
}

// reset announces all pending states, and forgets everything.
func (d *deduper) reset() {
	if !d.isEmpty() {
		d.advance(d.queue[len(d.queue)-1].first.Add(stateMemory))
	}
}

func (d *deduper) isEmpty() bool { return len(d.queue) == 0 }

// drainOutput returns the changes to announce, and the answers to send after that.
func (d *deduper) drainOutput() (changes []wire.Change, answers []func()) {
	changes, answers = d.announced, d.answers
	d.announced, d.answers = nil, nil
	return changes, answers
}

func (s *state) voteOf(owner string) *vote {
	for i := range s.votes {
		if s.votes[i].owner == owner {
			return &s.votes[i]
		}
	}
	return nil
}

// before returns the state that v's owner had before s; nil if it is not remembered.
func (d *deduper) before(s *state, v *vote) *state { return d.states[stateID{s.id.key, v.from}] }
