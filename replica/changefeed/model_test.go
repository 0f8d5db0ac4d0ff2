package changefeed

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// writes is a set of writes to the model's one key. It is also the digest of a replica that has them.
type writes uint64

// The model's clients both hear of every announcement, as with BCAST, and read whenever they like.
const (
	listener = iota // never writes
	writer          // has NOLOOP, and applies its own acknowledged writes to its cache

	writerNumber = 7
)

type modelReplica struct {
	name      string
	has       writes
	copies    []writes // in flight to it
	reports   []modelReport
	weakUntil time.Time
	down      bool
}

type modelReport struct {
	wire.Change
	made writes // by this replica, and acknowledged when the report is answered
}

type modelCache struct {
	valid, weak bool
	has         writes
	before      writes // that had been made when it was read
}

// model is the owners of a key, one subscriber with its deduper, and two clients.
type model struct {
	t        *rapid.T
	faults   bool
	now      time.Time
	dedupe   deduper
	names    []string
	replicas []*modelReplica
	caches   [2]modelCache

	made, acked, own writes
	count            int
	announced        []uint64 // the By of each announcement
}

func newModel(t *rapid.T, faults bool) *model {
	m := &model{t: t, faults: faults, now: time.Unix(0, 0)}
	for i := range rapid.SampledFrom([]int{1, 2, 3, 3, 3, 4, 5}).Draw(t, "owners") {
		m.names = append(m.names, fmt.Sprint("n", i))
		m.replicas = append(m.replicas, &modelReplica{name: m.names[i]})
	}
	m.dedupe.up = func(name string) bool { return !m.replicas[slices.Index(m.names, name)].down }
	return m
}

func (m *model) anyReplica() *modelReplica {
	return m.replicas[rapid.IntRange(0, len(m.replicas)-1).Draw(m.t, "replica")]
}

func (m *model) store(r *modelReplica, some writes, source wire.Source, by uint64) {
	if r.has|some == r.has {
		return
	}
	report := modelReport{Change: wire.Change{
		Key: wire.Key{Key: []byte("k")}, From: uint64(r.has), To: uint64(r.has | some), Source: source, By: by, WeakRead: m.now.Before(r.weakUntil),
	}}
	if source == wire.Origin {
		report.made = some
	}
	r.has, r.reports = r.has|some, append(r.reports, report)
}

// write makes a write at r. The other owners get it as a delta, as for a collection, or with
// r's whole state, as for a string.
func (m *model) write(r *modelReplica, by uint64) {
	w := writes(1) << m.count
	m.count, m.made = m.count+1, m.made|w
	if by == writerNumber {
		m.own |= w
	}
	m.store(r, w, wire.Origin, by)
	if rapid.Bool().Draw(m.t, "whole") {
		w = r.has
	}
	for _, other := range m.replicas {
		if other != r {
			other.copies = append(other.copies, w)
		}
	}
}

// copy has r store up to n copies in one group.
func (m *model) copy(r *modelReplica, n int) {
	var group writes
	for ; n > 0 && len(r.copies) > 0; n-- {
		group, r.copies = group|r.copies[0], r.copies[1:]
	}
	m.store(r, group, wire.Replicated, 0)
}

// report delivers r's next report; with faults, any of its reports.
func (m *model) report(r *modelReplica) {
	if len(r.reports) == 0 {
		return
	}
	at := 0
	if m.faults && rapid.IntRange(0, 4).Draw(m.t, "in order") == 4 {
		at = rapid.IntRange(0, len(r.reports)-1).Draw(m.t, "report")
	}
	report := r.reports[at]
	r.reports = slices.Delete(r.reports, at, at+1)
	m.dedupe.add(m.now, r.name, []wire.Change{report.Change}, func(uint16) []string { return m.names }, func() { m.acknowledge(report.made) })
	m.announce()
}

// restart follows a crash of r, which loses its memory and any of its writes. The subscriber learns of
// that from r's new epoch, before any further report.
func (m *model) restart(r *modelReplica) {
	for _, lost := range r.reports {
		m.acked |= lost.made // its client waits no longer
	}
	*r = modelReplica{name: r.name, has: r.has & writes(rapid.Uint64().Draw(m.t, "synced"))}
	m.caches = [2]modelCache{}
	m.dedupe.reset()
	m.announce()
}

func (m *model) wait(d time.Duration) {
	m.now = m.now.Add(d)
	m.dedupe.advance(m.now)
	m.announce()
}

func (m *model) announce() {
	changes, answers := m.dedupe.drainOutput()
	for _, c := range changes {
		m.announced = append(m.announced, c.By)
		m.caches[listener].valid = false
		if c.By != writerNumber {
			m.caches[writer].valid = false
		}
	}
	for _, answer := range answers {
		answer()
	}
}

// acknowledge checks that no client keeps what it has read before the write, or, if nothing
// fails, anything older than the write.
func (m *model) acknowledge(w writes) {
	m.acked |= w
	m.caches[writer].has |= w & m.own
	for client, c := range m.caches {
		if c.valid && c.has&w != w && (!m.faults || !c.weak && c.before&w == 0) {
			m.t.Fatalf("client %d holds %b when %b is acknowledged", client, c.has, w)
		}
	}
}

// read has a client read from any owners: just enough to meet each majority, or one.
func (m *model) read(client int, weak bool) {
	answers := len(m.names) - ring.Majority(len(m.names)) + 1
	if weak {
		answers = 1
	}
	c := modelCache{valid: true, weak: IsWeak(answers, len(m.names)), before: m.made}
	for _, r := range rapid.Permutation(m.replicas).Draw(m.t, "asked")[:answers] {
		if c.has |= r.has; c.weak {
			r.weakUntil = m.now.Add(readMemory)
		}
	}
	if !m.faults && c.has&m.acked != m.acked {
		m.t.Fatalf("a read finds %b after %b were acknowledged", c.has, m.acked)
	}
	m.caches[client] = c
}

// deliver does one thing that the network may do next.
func (m *model) deliver() {
	switch r := m.anyReplica(); rapid.IntRange(0, 5).Draw(m.t, "what") {
	case 0, 1:
		m.copy(r, rapid.IntRange(1, 2).Draw(m.t, "copies"))
	case 2:
		m.store(r, m.anyReplica().has, wire.Replicated, 0) // read repair, or anti-entropy
	default:
		m.report(r)
	}
}

// drain delivers everything that is in flight.
func (m *model) drain() {
	for _, r := range m.replicas {
		for len(r.copies)+len(r.reports) > 0 {
			m.copy(r, 1)
			m.report(r)
		}
	}
}

func (m *model) actions() map[string]func(*rapid.T) {
	deliver := func(t *rapid.T) {
		for range rapid.IntRange(1, 4).Draw(t, "steps") {
			m.deliver()
		}
	}
	return map[string]func(*rapid.T){
		"deliver": deliver, "deliver more": deliver, "drain": func(*rapid.T) { m.drain() },
		"read": func(t *rapid.T) {
			m.read(rapid.IntRange(listener, writer).Draw(t, "client"), m.faults && rapid.Bool().Draw(t, "weak"))
		},
		"write": func(t *rapid.T) {
			if m.count < 60 {
				m.write(m.anyReplica(), rapid.SampledFrom([]uint64{writerNumber, 0, 8}).Draw(t, "by"))
			}
		},
	}
}

// holds checks that each client whose cache is valid has the writes.
func (m *model) holds(w writes, weakToo bool) {
	for client, c := range m.caches {
		if c.valid && c.has&w != w && (weakToo || !c.weak) {
			m.t.Fatalf("client %d keeps %b, and lacks some of %b", client, c.has, w)
		}
	}
}

// settle delivers everything, and checks that each client's cache has all that its kind of read
// is now certain to find.
func (m *model) settle() {
	m.drain()
	if m.wait(maxDelay); m.acked != m.made {
		m.t.Fatalf("of the writes %b only %b are acknowledged", m.made, m.acked)
	}
	for i := range m.count {
		w, copies := writes(1)<<i, 0
		for _, r := range m.replicas {
			if r.has&w != 0 {
				copies++
			}
		}
		if copies >= ring.Majority(len(m.names)) {
			m.holds(w, copies == len(m.names))
		}
	}
}

// checkModel checks a property of many models in each of rapid's cases, as the orders that matter are rare.
func checkModel(t *testing.T, faults bool, property func(*rapid.T, *model)) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			property(t, newModel(t, faults))
		}
	})
}

// No client keeps an old value, whatever the order of writes, reports, repairs and reads, and whatever is late or lost.
func TestModelNoStaleValue(t *testing.T) {
	checkModel(t, true, func(t *rapid.T, m *model) {
		actions := m.actions()
		actions["read again"] = actions["read"]
		actions["fault"] = func(t *rapid.T) {
			switch r := m.anyReplica(); rapid.IntRange(0, 4).Draw(t, "fault") {
			case 0:
				r.copies = nil
			case 1:
				r.down = !r.down
			case 4:
				m.restart(r)
			default:
				m.wait(rapid.SampledFrom([]time.Duration{maxDelay / 2, maxDelay, stateMemory, readMemory}).Draw(t, "time"))
			}
		}
		actions["settle"] = func(*rapid.T) { m.settle() }
		t.Repeat(actions)
		for _, r := range m.replicas {
			m.store(r, m.made, wire.Replicated, 0)
		}
		m.settle()
		if m.wait(stateMemory); !m.dedupe.isEmpty() {
			t.Fatal("states are remembered for ever")
		}
	})
}

// While nothing fails, concurrent writes cause no more announcements than there are writes, and none waits for a timeout.
func TestModelConcurrentWrites(t *testing.T) {
	checkModel(t, false, func(t *rapid.T, m *model) {
		t.Repeat(m.actions())
		m.drain()
		if m.acked != m.made {
			t.Fatalf("of the writes %b only %b are acknowledged", m.made, m.acked)
		}
		if m.wait(stateMemory); len(m.announced) > m.count {
			t.Fatalf("%d announcements for %d writes", len(m.announced), m.count)
		}
		m.holds(m.made, true)
	})
}

// Writes one after the other are announced exactly once each, with their client, however far the other owners are behind.
func TestModelOneAnnouncement(t *testing.T) {
	checkModel(t, false, func(t *rapid.T, m *model) {
		authors := rapid.SliceOfN(rapid.SampledFrom([]uint64{writerNumber, 0, wire.ByFlush}), 1, 8).Draw(t, "authors")
		for _, by := range authors {
			r := m.anyReplica()
			m.store(r, m.made, wire.Replicated, 0)
			m.write(r, by)
			for range rapid.IntRange(0, 20).Draw(t, "steps") {
				m.deliver()
			}
			if m.acked != m.made {
				m.drain()
			}
		}
		m.drain()
		if m.wait(stateMemory); !slices.Equal(m.announced, authors) {
			t.Fatalf("writes by %v are announced as by %v", authors, m.announced)
		}
	})
}

// NOLOOP does not hide an older write that the client's own write brings to a majority.
func TestOwnWriteCarriesAnother(t *testing.T) {
	t.Parallel()
	d := deduper{up: func(string) bool { return true }}
	owners := func(uint16) []string { return []string{"a", "b", "c"} }
	const other, own = 0b01, 0b10
	d.add(time.Time{}, "a", []wire.Change{{From: other, To: other | own, Source: wire.Origin, By: writerNumber}}, owners, func() {})
	d.add(time.Time{}, "b", []wire.Change{{From: 0, To: other | own}}, owners, func() {})
	if changes, _ := d.drainOutput(); len(changes) != 1 || changes[0].By != 0 {
		t.Errorf("announced: %+v", changes)
	}
}
