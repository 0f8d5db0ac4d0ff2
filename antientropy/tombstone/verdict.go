package tombstone

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file is the pure part of tombstone collection: which answers prove that a dead cell can
// be dropped, and when.

// SafetyDelay is the least time between the first confirmation of a cell and the second. After
// it, whatever was in memory or in flight at the first one has arrived, or will be refused as
// too old.
const SafetyDelay = wire.MaxMessageAge + wire.OpLifetime

// verdict is the conclusion about a candidate from the answer of one member, or of all.
type verdict uint8

const (
	blocked     verdict = iota // a voter has not answered
	refused                    // a member may hold another version
	escaped                    // no owner does, but the other members have to be asked
	notQuietYet                // no member does, but copies have moved recently
	certain                    // no member does, and no version can be in flight
)

// voters says who has to confirm a candidate.
type voters bool

const owners, everyone voters = false, true

// in returns the voters of each slot. A suspension always needs everyone, because any member may have ended it.
func (from voters) in(scope ring.Scope) func(slot uint16) []string {
	if from == owners && scope.Suspension == nil {
		return scope.Owners
	}
	var all []string
	for _, site := range scope.Sites {
		all = append(all, site.Names()...)
	}
	return func(uint16) []string { return all }
}

// candidate is a dead cell: its key, and its digest on the first owner. That of a sweep has no digest.
type candidate = wire.Query

// judgeAnswer returns the verdict that follows from one member's answer, and the reason if it
// is refused.
func judgeAnswer(owner bool, want uint64, a wire.Inspected) (verdict, reason) {
	switch {
	case a.Hinted:
		return refused, hasHint
	case !owner && a.Digest != 0:
		return refused, hasStray
	case want == 0:
	case owner && a.Digest != want:
		return refused, hasOther
	case !a.Dead:
		return refused, notDead
	case a.Recent:
		return notQuietYet, noRefusal
	}
	return certain, noRefusal
}

// confirmation is the result of asking the voters about a batch of candidates.
type confirmation struct {
	scope   ring.Scope
	cells   []candidate
	tallies []tally // by candidate
}

// tally combines the answers about one candidate.
type tally struct {
	worst      verdict
	refusal    refusal // by the first of the members that have refused it, in the order of their names
	missing    int     // answers
	hasUnasked bool    // some members are no voters
}

func (t *tally) verdict() verdict {
	if t.missing > 0 {
		return blocked
	}
	return t.worst
}

// newConfirmation returns a confirmation without answers.
func newConfirmation(scope ring.Scope, cells []candidate, from voters) confirmation {
	c := confirmation{scope, cells, make([]tally, len(cells))}
	votersOf, members := from.in(scope), len(ring.MembersOf(scope.Sites))
	for i := range cells {
		n := len(votersOf(cells[i].Key.Slot))
		c.tallies[i] = tally{worst: certain, missing: n, hasUnasked: n < members}
	}
	return c
}

// add adds a voter's answer about the candidate at position i.
func (c *confirmation) add(i int, member string, a wire.Inspected) {
	t := &c.tallies[i]
	v, why := judgeAnswer(slices.Contains(c.scope.Owners(c.cells[i].Key.Slot), member), c.cells[i].Digest, a)
	if v == refused && (t.worst != refused || member < t.refusal.member) {
		t.refusal = refusal{member, why}
	}
	if t.hasUnasked && !a.Confined {
		v = min(v, escaped)
	}
	t.worst, t.missing = min(t.worst, v), t.missing-1
}

// withVerdict returns the candidates that have the verdict.
func (c *confirmation) withVerdict(v verdict) (out []candidate) {
	for i := range c.cells {
		if c.tallies[i].verdict() == v {
			out = append(out, c.cells[i])
		}
	}
	return out
}

// moment is a time on two clocks: a monotonic one, and the cluster's hybrid clock, which
// measures the age of messages. The hybrid clock runs slower for a while after a wall clock
// was set back.
type moment struct {
	up    time.Duration
	clock int64 // ms
}

// isAfter reports whether a delay has passed between an earlier moment and m, by both clocks.
func (m moment) isAfter(since moment, delay time.Duration) bool {
	return m.up-since.up >= delay && m.clock-since.clock >= delay.Milliseconds()
}

// waitlist holds the candidates that have their first confirmation, until the second is due. It
// is pure: the caller passes in the time.
type waitlist struct {
	history *ring.History // the ring history under which they were confirmed
	batches []batch       // the oldest first
	parked  []batch       // escaped candidates, which wait for their first confirmation
	cells   int
	bytes   int
	slots   map[uint16]int // how many candidates wait in each slot
	// twoHops: another site relays cells to its owners, so they are under way for twice as long. A candidate
	// then needs two certain confirmations in a row.
	twoHops bool
}

// batch holds candidates that were confirmed at one moment.
type batch struct {
	cells []candidate
	from  voters
	since moment
	again bool // they have waited once before, because they were not quiet yet
	once  bool // their last confirmation was certain
}

// Limits of the waitlist. A later scan finds the candidates that do not fit. As each waits for
// SafetyDelay, they also limit the rate of collection, which must exceed that of eviction.
const (
	maxWaitingCells = 1 << 19
	maxWaitingBytes = 16 << 20
)

func newWaitlist() *waitlist { return &waitlist{slots: map[uint16]int{}} }

// resetOnRingChange empties the waitlist when the ring has changed, because other members may
// have to confirm now.
func (c *waitlist) resetOnRingChange(h *ring.History) {
	if c.history != h {
		*c = waitlist{history: h, slots: map[uint16]int{}}
	}
}

// hasRoom reports whether another batch may wait.
func (c *waitlist) hasRoom() bool { return c.cells < maxWaitingCells && c.bytes < maxWaitingBytes }

// add starts the wait of candidates that no member has refused. That includes those with the
// verdict notQuietYet: only the second confirmation has to be certain.
func (c *waitlist) add(cells []candidate, from voters, now moment) {
	c.addBatch(batch{cells: cells, from: from, since: now})
}

// park keeps escaped candidates for takeParked.
func (c *waitlist) park(cells []candidate, now moment) {
	if len(cells) > 0 {
		c.parked = append(c.parked, batch{cells: cells, since: now})
		c.count(cells, 1)
	}
}

// takeParked removes the oldest parked candidates after a delay, or at once if their room is needed.
func (c *waitlist) takeParked(now moment, delay time.Duration) (cells []candidate) {
	if len(c.parked) > 0 && (now.isAfter(c.parked[0].since, delay) || !c.hasRoom()) {
		cells, c.parked = c.parked[0].cells, c.parked[1:]
		c.count(cells, -1)
	}
	return cells
}

func (c *waitlist) addBatch(b batch) {
	if len(b.cells) > 0 {
		c.batches = append(c.batches, b)
		c.count(b.cells, 1)
	}
}

func (c *waitlist) count(cells []candidate, sign int) {
	c.cells += sign * len(cells)
	for i := range cells {
		k := &cells[i].Key
		c.bytes += sign * len(k.Key)
		if c.slots[k.Slot] += sign; c.slots[k.Slot] == 0 {
			delete(c.slots, k.Slot)
		}
	}
}

// due returns the oldest candidates if they have waited long enough by both clocks.
func (c *waitlist) due(now moment) ([]candidate, voters) {
	if len(c.batches) == 0 || !now.isAfter(c.batches[0].since, SafetyDelay) {
		return nil, owners
	}
	return c.batches[0].cells, c.batches[0].from
}

// completeOldest applies the second confirmation to the oldest batch, and returns the
// candidates that may be dropped. Candidates with the verdict notQuietYet wait again, as if
// this were their first confirmation, but only once: then they are returned as busy, as escaped ones are. A slot is not
// scanned while one of its candidates waits, and a key may never be quiet.
func (c *waitlist) completeOldest(conf confirmation, now moment) (sure, busy []candidate) {
	b := c.batches[0]
	c.batches = c.batches[1:]
	c.count(b.cells, -1)
	if busy = conf.withVerdict(notQuietYet); !b.again {
		c.addBatch(batch{cells: busy, from: b.from, since: now, again: true})
		busy = nil
	}
	if sure = conf.withVerdict(certain); c.twoHops && !b.once {
		c.addBatch(batch{cells: sure, from: b.from, since: now, again: b.again, once: true})
		sure = nil
	}
	return sure, append(busy, conf.withVerdict(escaped)...)
}
