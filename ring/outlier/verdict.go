package outlier

import (
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"
)

// State is whether a node is ejected.
type State uint8

const (
	InService State = iota
	Resigning       // it is ejected, and finishes what it has begun as a leader
	Resigned        // it leads no slot, and will not before it is in service again
)

// These count rounds. At 200 ms a round, a node is ejected after a second of trouble, and returns after five without.
const (
	window     = 10
	ejectAt    = 5 // bad rounds of the window
	troubledAt = 2
	probation  = 25
	// silentAfter is how long a member may be unheard, while others are heard, before it counts as missing.
	silentAfter = 10
	// connectGrace is how long a node that has just started may be unreachable: its address has yet to spread.
	connectGrace = 15
)

// symptom is something that is wrong in some rounds, with hysteresis.
type symptom struct {
	rounds  uint32 // bit i: it was wrong i rounds ago
	present bool
}

func (s *symptom) record(wrong bool) {
	if s.rounds <<= 1; wrong {
		s.rounds |= 1
	}
	s.present = s.lately() >= ejectAt || s.present && s.rounds&(1<<probation-1) != 0
}

func (s *symptom) lately() int { return bits.OnesCount32(s.rounds & (1<<window - 1)) }

// member is what this node knows of another member's current process.
type member struct {
	said   message // its latest
	late   symptom
	grace  int // rounds in which it may yet be unreachable
	unseen int // rounds in which others were heard since it was
	// doubted: it has been unreachable for long, and has not passed a round since. It may not know yet that it is accused.
	doubted bool
	// In this round:
	up       bool // its connection has worked at the start
	asked    bool // it has sent a health check
	answered bool // it has answered one, of whichever round
	inTime   bool // it has answered this round's
	quick    bool // its latest answer has taken at most a quarter of the round
}

// repeats returns how many more health checks a member gets in a round. A single one would seldom notice that a tenth of
// the packets are lost, but it is enough while no client could suffer.
func (m *member) repeats(idle bool) int {
	switch {
	case m.late.lately() > 0 || m.late.present:
		return 19
	case idle:
		return 0
	}
	return 3
}

// timeLimit returns how long a member may take to answer in a round. No round is shorter than that, and TCP takes longer
// to repeat a lost packet on a quiet connection. On a busy one it is often faster, so a suspect has less time.
func (m *member) timeLimit(round time.Duration) time.Duration {
	if m.late.lately() > 0 && !m.late.present {
		return round / 2
	}
	return round * 3 / 4
}

// judge decides whether this node is ejected, and which members it accuses.
type judge struct {
	start, sequence uint64
	state           State
	members         map[string]*member
	disk            symptom
	diskTrouble     string // with which that has begun
	starved         symptom
	mute            symptom // others connect to this node, but it cannot connect to them
	busy            symptom // its own work explains why its answers are late
}

// setMembers sets the names of the other members.
func (j *judge) setMembers(names []string) {
	maps.DeleteFunc(j.members, func(name string, _ *member) bool { return !slices.Contains(names, name) })
	for _, name := range names {
		if j.members[name] == nil {
			j.members[name] = &member{unseen: silentAfter}
		}
	}
}

// hear records a member's message. A new process is innocent of its predecessor's delays.
func (j *judge) hear(m *member, said message) {
	if said.start != m.said.start {
		m.said, m.late, m.grace, m.doubted = said, symptom{}, connectGrace, false
	} else if said.sequence > m.said.sequence {
		m.said = said
	}
}

// messageFor returns what this node has to tell a member now.
func (j *judge) messageFor(m *member) message {
	j.sequence++
	out := message{start: j.start, sequence: j.sequence, state: j.state}
	if max(j.disk.lately(), j.starved.lately()) >= troubledAt || j.reason() != "" {
		out.flags |= flagTroubled
	}
	if m.late.present {
		out.accused = m.said.start
	}
	if !m.up {
		out.flags |= flagUnreachable
	}
	return out
}

func (j *judge) count(holds func(*member) bool) (n int) {
	for _, m := range j.members {
		if holds(m) {
			n++
		}
	}
	return n
}

// endRound judges a round. copies is how many owners a slot has.
func (j *judge) endRound(own selfCheck, copies int) {
	others := len(j.members)
	quick, heard := j.count(func(m *member) bool { return m.quick }), j.count(func(m *member) bool { return m.asked || m.answered })
	if !j.disk.present {
		j.diskTrouble = own.diskTrouble
	}
	j.disk.record(own.diskTrouble != "")
	j.starved.record(own.starved)
	j.busy.record(own.saturated)
	j.mute.record(2*heard > others && j.count(func(m *member) bool { return m.answered || m.up }) == 0)
	for _, m := range j.members {
		// If most answers are slow, the cause is this node, or all of them.
		m.late.record(m.said.start != 0 && m.grace == 0 && !m.inTime && quick > 0 && 2*quick >= others-1)
		m.doubted = m.late.present && (!m.up || m.doubted && !m.inTime)
		if m.grace = max(0, m.grace-1); m.answered {
			m.grace = 0
		}
		if m.asked || m.answered {
			m.unseen = 0
		} else if heard > 0 { // a node that is cut off learns nothing about the others
			m.unseen++
		}
		m.asked, m.answered, m.inTime, m.quick = false, false, false, false
	}
	// Those that are well must be a majority, and must include an owner of each slot.
	unwell := j.count(func(m *member) bool { return m.unseen >= silentAfter || m.said.flags&flagTroubled != 0 })
	switch maySpare := 2*(others-unwell) > others+1 && unwell+1 < copies; {
	case j.reason() == "" || !maySpare:
		j.state = InService
	case j.state == InService:
		j.state = Resigning
	}
}

// reason returns what is wrong with this node, or has been within the probation; "": nothing.
func (j *judge) reason() string {
	if j.disk.present {
		return j.diskTrouble
	}
	return j.slowness()
}

// slowness is reason without regard to the disk.
func (j *judge) slowness() string {
	var accusers []string
	unreachable := true
	for name, m := range j.members {
		if m.said.accused == j.start {
			accusers, unreachable = append(accusers, name), unreachable && m.said.flags&flagUnreachable != 0
		}
	}
	slices.Sort(accusers)
	switch {
	case j.starved.present:
		return "it gets too little CPU, or is paused: see its limits, and what else runs on its machine"
	case j.mute.present:
		return "it cannot connect to the other members, although they connect to it: see its firewall and its routes"
	case 2*len(accusers) <= len(j.members):
		return ""
	case unreachable:
		return strings.Join(accusers, ", ") + " cannot reach it, or lately could not: see its firewall and its routes, and pauses in its log"
	case j.busy.present:
		return ""
	}
	return "its answers to " + strings.Join(accusers, ", ") + " are late or lost: see its network, and whether it gets enough CPU"
}
