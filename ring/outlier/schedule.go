package outlier

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// This file decides which members get a health check. It does no I/O.

const (
	// round is the time between two health checks. It is shorter than peer.SuspectAfter, so an idle node stays in contact.
	round = 200 * time.Millisecond
	// maxChecks is the budget of a round, whatever the size of the site, its load and its faults.
	maxChecks     = 8
	maxNeighbours = 4
)

// schedule is what decides when a member is checked next.
type schedule struct {
	told         *report // what it has last confirmed; nil: nothing
	unchecked    int     // rounds since its last health check
	waiting      bool    // it has yet to answer that
	needsPadding bool    // it has reported a broken link since
	// By the last round:
	vouched bool // ordinary requests have shown that it is well
	unclear bool // it was slow, perhaps only because the requests were
}

// check is the health checks of a member in one round. Each follows the answer to the one before.
type check struct {
	name    string
	repeats int // how many there are after the first, as long as all answers together are quick
	padded  int // which of them, from 1, has padding; 0: none
}

func (m *member) isSuspect() bool { return m.late.present || m.late.lately() > 0 }

// timeLimit returns how long a member may take to answer in a round. No round is shorter than that, and TCP takes longer
// to repeat a lost packet on a quiet connection. On a busy one it is often faster, so a suspect has less time.
func (m *member) timeLimit() time.Duration {
	if m.late.lately() > 0 && !m.late.present {
		return round / 2
	}
	return round * 3 / 4
}

// noteEvidence takes what the ordinary requests of a round have shown. A slow reply proves nothing, since it may have
// waited for a lock. But a live peer that is silent for long has also left a ping unanswered.
func (m *member) noteEvidence(e peer.Evidence) {
	m.stalled = e.Silence >= round*3/4
	m.quick = m.quick || m.vouched && !m.awaited && e == peer.Evidence{} // that has spared it this round's check
	m.vouched = e.Quick && e.Silence < round/2
	m.unclear = e.Slow && !m.vouched
	m.answered, m.quick = m.answered || e.Quick || e.Slow, m.quick || m.vouched
}

// needsWatch reports whether a member is checked in every round. One that cannot connect to this node needs that to
// find out, and to say so.
func (m *member) needsWatch() bool {
	return m.neighbour && (m.unclear || m.isSuspect() || m.said.flags&flagUnreachable != 0)
}

func (m *member) beginCheck(name string) check {
	c := check{name: name}
	if m.late.present {
		c.padded = 2 // the first tells the member that it is accused
	} else if m.needsPadding {
		c.padded = 1
	}
	m.unchecked, m.waiting, m.awaited, m.needsPadding = 0, true, true, false
	return c
}

// planRound spends the budget of a round, in this order:
//
//  1. on the neighbours that need a watch, and then on the others, to compare with, unless traffic vouches for them
//  2. on the member that has waited longest, which is all that a healthy site needs
//  3. on the members that have not heard this node's report
//  4. on repeats for suspects, because a single check would seldom notice that a tenth of the packets are lost
func (j *judge) planRound() (checks []check) {
	var free []string
	for _, name := range j.names {
		m := j.members[name]
		if m.unchecked, m.awaited = m.unchecked+1, m.waiting; !m.up {
			m.told = nil
		} else if !m.waiting {
			free = append(free, name)
		}
	}
	slices.SortStableFunc(free, func(a, b string) int { return cmp.Compare(j.members[b].unchecked, j.members[a].unchecked) })
	var suspects []int
	choose := func(among []string, isDue func(*member) bool) {
		for _, name := range among {
			if m := j.members[name]; !m.waiting && len(checks) < maxChecks && isDue(m) {
				if m.isSuspect() {
					suspects = append(suspects, len(checks))
				}
				checks = append(checks, m.beginCheck(name))
			}
		}
	}
	alert, own := j.count((*member).needsWatch) > 0, j.ownReport()
	choose(free, func(m *member) bool { return m.needsWatch() || alert && m.neighbour && !m.vouched })
	choose(free[:min(1, len(free))], func(*member) bool { return true })
	choose(free, func(m *member) bool { return m.needsPadding || m.told == nil || *m.told != m.addFindings(own) })
	for _, i := range suspects {
		checks[i].repeats = (maxChecks - len(checks)) / len(suspects)
	}
	return checks
}

// hearAnswer records a member's answer to a health check. It is empty if the member does not know this node yet.
func (j *judge) hearAnswer(m *member, sent report, said message) {
	if j.hear(m, said); said.start != 0 {
		m.told = &sent
	}
	m.answered = true
}
