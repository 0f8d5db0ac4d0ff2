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
	refused     verdict = iota // a member may hold another version
	notQuietYet                // no member does, but copies have moved recently
	certain                    // no member does, and no version can be in flight
)

// candidate is a dead cell: its key, and its digest on the first owner.
type candidate = wire.Query

// judgeAnswer returns the verdict that follows from one member's answer, and the reason if it
// is refused.
func judgeAnswer(owner bool, want uint64, a wire.Inspected) (verdict, reason) {
	switch {
	case a.Hinted:
		return refused, hasHint
	case !owner && a.Digest != 0:
		return refused, hasStray
	case owner && a.Digest != want:
		return refused, hasOther
	case !a.Dead:
		return refused, notDead
	case a.Recent:
		return notQuietYet, noRefusal
	}
	return certain, noRefusal
}

// confirmation is the result of asking all members about a batch of candidates.
type confirmation struct {
	verdicts []verdict // by candidate
	refusals []refusal // by candidate: the first member that refused it, and why
}

// newConfirmation combines the answers of all members of the ring's scope. found has one answer for each
// member and candidate.
func newConfirmation(r *ring.Ring, cells []candidate, found map[string][]wire.Inspected) confirmation {
	c := confirmation{verdicts: make([]verdict, len(cells)), refusals: make([]refusal, len(cells))}
	scope := r.Scope()
	members := ring.MembersOf(scope.Sites)
	for i := range cells {
		owners := scope.Owners(cells[i].Key.Slot)
		v := certain
		for _, m := range members {
			answers := found[m.Name]
			if len(answers) != len(cells) {
				v, c.refusals[i] = refused, refusal{m.Name, notKnown}
				break
			}
			one, why := judgeAnswer(slices.Contains(owners, m.Name), cells[i].Digest, answers[i])
			if v = min(v, one); v == refused {
				c.refusals[i] = refusal{m.Name, why}
				break
			}
		}
		c.verdicts[i] = v
	}
	return c
}

// withVerdict returns the candidates that have the verdict.
func (c *confirmation) withVerdict(cells []candidate, v verdict) (out []candidate) {
	for i := range cells {
		if c.verdicts[i] == v {
			out = append(out, cells[i])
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
func (c *waitlist) add(cells []candidate, now moment) { c.addBatch(batch{cells: cells, since: now}) }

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
func (c *waitlist) due(now moment) (cells []candidate, ok bool) {
	if len(c.batches) == 0 || !now.isAfter(c.batches[0].since, SafetyDelay) {
		return nil, false
	}
	return c.batches[0].cells, true
}

// completeOldest applies the second confirmation to the oldest batch, and returns the
// candidates that may be dropped. Candidates with the verdict notQuietYet wait again, as if
// this were their first confirmation, but only once: then they are returned as busy. A slot is not
// scanned while one of its candidates waits, and a key may never be quiet.
func (c *waitlist) completeOldest(conf confirmation, now moment) (sure, busy []candidate) {
	b := c.batches[0]
	c.batches = c.batches[1:]
	c.count(b.cells, -1)
	if busy = conf.withVerdict(b.cells, notQuietYet); !b.again {
		c.addBatch(batch{cells: busy, since: now, again: true})
		busy = nil
	}
	if sure = conf.withVerdict(b.cells, certain); c.twoHops && !b.once {
		c.addBatch(batch{cells: sure, since: now, again: b.again, once: true})
		sure = nil
	}
	return sure, busy
}
