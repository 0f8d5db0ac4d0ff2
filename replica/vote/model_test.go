package vote

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The model has one key on four nodes, with real cells and logs. It has no leader: any node writes at any time, on what it has.
// Copies arrive in any order, twice or never, repair goes around them, and nodes crash. Meanwhile the last node replaces the third.

// The phases of that change.
const (
	oldOwners uint64 = iota
	jointOwners
	newOwners
)

const newOwner = 3

var groupsIn = [...][][]int{oldOwners: {{0, 1, 2}}, jointOwners: {{0, 1, 2}, {0, 1, newOwner}}, newOwners: {{0, 1, newOwner}}}

var hashesIn = [...]wire.Groups{oldOwners: {1}, jointOwners: {1, 2}, newOwners: {2}}

type modelNode struct {
	cell  *version.Cell
	log   *Log
	phase uint64
}

type modelWrite struct {
	ballot wire.Ballot
	phase  uint64        // whose groups the ballot names
	base   *version.Cell // whole, unlike the ballot's summary
	delta  version.Mergeable
	voters [len(groupsIn)][]int // by the phase in which it has asked them
}

type model struct {
	rng      *rand.Rand
	nodes    [4]modelNode
	writes   []*modelWrite
	compared []int // the old owners with which the new one has made its last comparison
	skips    string
	kinds    []string // of its writes
}

// kindsOfWrites are the mixes that runs take turns at.
var kindsOfWrites = [][]string{
	{"set", "renew"}, {"incr"}, {"set", "del", "incr", "renew"}, {"hset", "hdel", "hincr", "hexpire"}, {"set", "del", "hset", "hdel", "incr"},
}

func newModel(seed uint64) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 0)), kinds: kindsOfWrites[seed%uint64(len(kindsOfWrites))]}
	for i := range m.nodes {
		m.nodes[i].log = NewLog(1 << 20)
	}
	return m
}

// write makes a write on a cell, and returns nil if the cell does not allow it. Clocks are random.
func (m *model) write(base *version.Cell, phase uint64) *modelWrite {
	id := uint64(len(m.writes) + 1)
	mint := version.Mint{Actor: vclock.Actor{ID: id}, Time: hlc.Timestamp(1+m.rng.IntN(1000))<<20 + hlc.Timestamp(id), Now: 1}
	field, expiry := version.FieldChange{Name: []byte{'a' + byte(m.rng.IntN(2))}}, 1<<40+int64(id)
	edit := version.Edit{Kind: version.Hash}
	_, exists := base.Winner(1)
	var delta version.Mergeable
	switch kind := m.kinds[m.rng.IntN(len(m.kinds))]; {
	case kind == "set", kind == "del":
		_, delta, _, _ = base.Put(mint, version.Write{Value: []byte("1"), Tombstone: kind == "del"})
	case kind == "incr":
		_, delta, _, _ = base.Increment(mint, 1)
	case kind == "renew" && exists:
		_, delta, _, _ = base.Renew(mint, expiry, m.rng.IntN(2) == 0)
	case kind == "hexpire" && exists:
		edit.Expires, edit.Expiry = true, expiry
		_, delta, _, _ = base.Edit(mint, edit)
	case kind == "hset", kind == "hincr", kind == "hdel" && exists:
		if field.Add, field.By = kind == "hincr", 1; kind == "hset" {
			field.Value = []byte("1")
		}
		edit.Changes = []version.FieldChange{field}
		_, delta, _, _ = base.Edit(mint, edit)
	}
	if delta.Cell() == nil {
		return nil
	}
	w := &modelWrite{ballot: wire.Ballot{ID: id, Groups: hashesIn[phase], Seen: base.Summarize()}, phase: phase, base: base, delta: delta}
	m.writes = append(m.writes, w)
	return w
}

// deliver has a node merge a copy, and reports whether it votes.
func (m *model) deliver(w *modelWrite, to int) bool {
	n := &m.nodes[to]
	c := Change{Before: n.cell, After: n.cell.Apply(w.delta).State(), Ballot: &w.ballot, Delta: w.delta.Cell(), IsNewOwner: m.isNewOwner(to)}
	if n.cell = c.After; m.skips != "seen" && !n.log.Cast(c) {
		n.log.Note(c)
		return false
	}
	if !w.ballot.Groups.Include(hashesIn[n.phase]) && m.skips != "owners" {
		return false
	}
	w.voters[w.phase] = append(w.voters[w.phase], to)
	return true
}

func (m *model) isNewOwner(node int) bool {
	return node == newOwner && m.nodes[node].phase != newOwners && m.skips != "transfer"
}

func (m *model) repair(from, to int) {
	whole, _ := m.nodes[from].cell.AsMergeable()
	c := Change{Before: m.nodes[to].cell, After: m.nodes[to].cell.Apply(whole), IsNewOwner: m.isNewOwner(to)}
	m.nodes[to].cell = c.After
	m.nodes[to].log.Note(c)
}

// advanceRing has a node learn of the handover, or the new owner compare with it. Majorities that have been compared end the handover.
func (m *model) advanceRing(at int) {
	switch n := &m.nodes[at]; {
	case len(m.compared) >= 2:
		n.phase = newOwners
	case n.phase == oldOwners:
		n.phase = jointOwners
	case at != newOwner && m.nodes[newOwner].phase == jointOwners && !slices.Contains(m.compared, at):
		m.repair(at, newOwner)
		m.compared = append(m.compared, at)
	}
}

func (m *model) step() {
	at := m.rng.IntN(len(m.nodes))
	switch n, roll := &m.nodes[at], m.rng.IntN(20); {
	case roll < 2 || len(m.writes) == 0:
		m.write(n.cell, n.phase)
	case roll < 9:
		m.deliver(m.recentWrite(), at)
	case roll < 13: // its writer asks for the votes again
		w := m.recentWrite()
		w.phase, w.ballot.Groups = n.phase, hashesIn[n.phase]
		m.deliver(w, m.rng.IntN(2))
		m.deliver(w, 2+m.rng.IntN(2))
	case roll < 15:
		m.repair(m.rng.IntN(len(m.nodes)), at)
	case roll < 16:
		n.log = NewLog(1 << (8 + m.rng.IntN(12)))
	default:
		m.advanceRing(at)
	}
}

func (m *model) recentWrite() *modelWrite {
	return m.writes[len(m.writes)-1-m.rng.IntN(min(len(m.writes), 3))]
}

func (w *modelWrite) isAcknowledged() bool {
	for phase, voters := range w.voters {
		lacksMajority := func(group []int) bool {
			return len(slices.DeleteFunc(slices.Clone(group), func(node int) bool { return !slices.Contains(voters, node) })) < 2
		}
		if !slices.ContainsFunc(groupsIn[phase], lacksMajority) {
			return true
		}
	}
	return false
}

// hasSeen reports whether another write would have changed nothing of the cell that w has found.
func (w *modelWrite) hasSeen(other *modelWrite) bool {
	return w.base.Apply(other.delta).State().Fingerprint() == w.base.Fingerprint()
}

// run returns how many writes are acknowledged, and an error if two of them have not seen each other.
func (m *model) run() (int, error) {
	for range 80 {
		m.step()
	}
	acknowledged := slices.DeleteFunc(slices.Clone(m.writes), func(w *modelWrite) bool { return !w.isAcknowledged() })
	for i, a := range acknowledged {
		for _, b := range acknowledged[:i] {
			if !a.hasSeen(b) && !b.hasSeen(a) {
				return 0, fmt.Errorf("the writes %d and %d have not seen each other", a.ballot.ID, b.ballot.ID)
			}
		}
	}
	return len(acknowledged), nil
}

var modelRuns = flag.Uint64("vote.runs", 5000, "how many runs of the model to check")

func TestOfTwoAcknowledgedWritesOneHasSeenTheOther(t *testing.T) {
	t.Parallel()
	var withSeveral uint64
	for seed := range *modelRuns {
		acknowledged, err := newModel(seed).run()
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if acknowledged > 1 {
			withSeveral++
		}
	}
	if withSeveral < *modelRuns/10 {
		t.Errorf("only %d runs have two acknowledged writes", withSeveral)
	}
}

func TestTheModelNeedsEachRule(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"seen", "owners", "transfer"} {
		var err error
		for seed := uint64(0); seed < *modelRuns && err == nil; seed++ {
			m := newModel(seed)
			m.skips = rule
			if _, err = m.run(); err != nil {
				t.Logf("without the rule %q, seed %d: %v", rule, seed, err)
			}
		}
		if err == nil {
			t.Errorf("nothing goes wrong without the rule %q", rule)
		}
	}
}

// The writes of one leader have all seen each other, so a refused vote would be a false alarm.
func TestOneLeaderGetsEveryVote(t *testing.T) {
	t.Parallel()
	const leader, follower = 0, 1
	for seed := range *modelRuns / 10 {
		m := newModel(seed)
		for range 60 {
			switch roll := m.rng.IntN(8); {
			case roll < 3 || len(m.writes) == 0:
				if w := m.write(m.nodes[leader].cell, oldOwners); w != nil && !m.deliver(w, leader) {
					t.Fatalf("seed %d: the leader does not vote for write %d", seed, w.ballot.ID)
				}
			case roll < 4:
				m.repair(leader, follower)
			default:
				if w := m.recentWrite(); !m.deliver(w, m.rng.IntN(2)) {
					t.Fatalf("seed %d: write %d misses a vote", seed, w.ballot.ID)
				}
			}
		}
	}
}

func TestLogKeepsItsBounds(t *testing.T) {
	t.Parallel()
	const maxBytes = 64 << 10
	m, log := newModel(0), NewLog(maxBytes)
	m.kinds = []string{"set"}
	w := m.write(nil, oldOwners)
	for i := range 10_000 {
		log.Cast(Change{Key: fmt.Sprint(i), After: w.delta.Cell(), Ballot: &w.ballot, Delta: w.delta.Cell()})
	}
	if keys := len(log.newer) + len(log.older); keys*entryBytes > maxBytes || keys*entryBytes < maxBytes/4 {
		t.Errorf("a log of %d bytes has %d keys", maxBytes, keys)
	}
}
