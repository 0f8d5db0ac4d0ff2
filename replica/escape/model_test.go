package escape

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

var (
	key   = wire.Key{Slot: 7, Key: []byte("k")}
	other = wire.Key{Slot: 8, Key: []byte("other")}
)

// model follows the copies of one version. The owners may be in one site or in several: an audit covers all.
type model struct {
	t       *testing.T
	rand    *rand.Rand
	now     time.Duration
	nodes   []*node
	history int  // counts the changes of the ring
	calm    bool // no restarts and changes of the ring, which charge all members and so hide other faults
}

type node struct {
	actor           uint64
	side            int // of a network partition; a node that is down has a side of its own
	owns            bool
	cell            bool // at a node that does not own the key, a hint or a stray
	record          bool
	synced          struct{ cell, record bool } // what a crash leaves
	history         int                         // of the ring that it goes by
	members, owners []uint64                    // in that ring
	arrives         func()                      // stores what is in flight to it
	tracker         *Tracker
	contact         map[uint64]time.Duration
}

func newModel(t *testing.T, seed uint64) *model {
	w := &model{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: time.Hour, calm: seed%3 > 0}
	for i := range uint64(5) {
		w.nodes = append(w.nodes, &node{actor: i + 1, owns: i < 2})
	}
	for _, n := range w.nodes {
		n.members, n.owners = w.ring()
		w.restart(n)
	}
	for range Audits + 1 { // until the starts are forgotten
		w.audit(func() {})
	}
	return w
}

func (w *model) any() *node { return w.nodes[w.rand.IntN(len(w.nodes))] }

// holder returns a node with a copy, if it finds one.
func (w *model) holder() (n *node) {
	for tries := 0; tries < 10 && (n == nil || !n.cell && !n.record); tries++ {
		n = w.any()
	}
	return n
}

func (n *node) sync() { n.synced.cell, n.synced.record = n.cell, n.record }

// restart follows a crash, which loses the tracker and what was not synced.
func (w *model) restart(n *node) {
	n.cell, n.record = n.synced.cell, n.synced.record
	n.tracker, n.arrives = new(Tracker), nil
	w.resetContacts(n)
	n.setMembers(true)
}

// stopAndStart is a clean restart, during which the node audits nobody, and the others go on.
func (w *model) stopAndStart(n *node) {
	n.sync()
	saved := n.tracker.Checkpoint(1)
	side := n.side
	n.side, n.arrives = -1, nil
	for range w.rand.IntN(2 * Audits) {
		w.audit(func() { w.send(w.holder(), w.any()) })
	}
	w.restart(n)
	n.side, n.tracker = side, new(Tracker)
	if n.tracker.Restore(saved, 2) || n.tracker.Restore(saved[:len(saved)-1], 1) || !n.tracker.Restore(saved, 1) {
		w.t.Fatal("exactly the whole checkpoint of the same history must be restored")
	}
}

func (w *model) ring() (members, owners []uint64) {
	for _, n := range w.nodes {
		members = append(members, n.actor)
		if n.owns {
			owners = append(owners, n.actor)
		}
	}
	return members, owners
}

// learnRing gives one node the latest ring. It never sees those that it has missed.
func (w *model) learnRing(n *node) {
	if n.history == w.history {
		return
	}
	earlier := n.owners
	n.members, n.owners = w.ring()
	n.history = w.history
	w.resetContacts(n)
	n.setMembers(!slices.Equal(earlier, n.owners))
}

func (w *model) resetContacts(n *node) {
	n.contact = map[uint64]time.Duration{}
	for _, actor := range n.members {
		n.contact[actor] = w.now
	}
}

func (n *node) setMembers(isUnknown bool) {
	var unknown []uint16
	if isUnknown { // even without a cell, which a crash may have taken
		unknown = []uint16{key.Slot}
	}
	n.tracker.SetMembers(n.members, unknown)
}

// observe is what a node does with each message. It goes by the slot, because filters are slow to merge.
func (w *model) observe(n, peer *node) {
	if n.contact[peer.actor] = w.now; !slices.Contains(n.owners, peer.actor) {
		n.tracker.Add([]uint16{key.Slot})
	}
}

// write makes the version at n, which replicates it at once, and may crash along with another node.
func (w *model) write(n *node, isTxn bool) {
	n.record = isTxn && !n.owns
	n.cell = !n.record
	if w.calm {
		return
	}
	for range len(w.nodes) {
		w.replicate(n, w.any())
	}
	w.any().side = -2
	if w.rand.IntN(2) == 0 {
		w.restart(n)
	}
}

// send is replicate, but seldom from an owner, or the key would always have escaped anew.
func (w *model) send(from, to *node) {
	if !from.owns || w.rand.IntN(10) == 0 {
		w.replicate(from, to)
	}
}

// replicate passes a copy on. The sender drops its own only once the receiver has synced that, and only a
// commit record gives way to a copy at a node that does not own the key.
func (w *model) replicate(from, to *node) {
	if from == to || from.side != to.side || !from.cell && !from.record {
		return
	}
	w.observe(from, to)
	asRecord := !to.owns && (from.owns || from.record) && w.rand.IntN(2) == 0
	store := func() {
		w.observe(to, from)
		to.cell, to.record = to.cell || !asRecord, to.record || asRecord
	}
	if w.rand.IntN(3) == 0 {
		to.arrives = store
		return
	}
	if store(); !asRecord && w.rand.IntN(4) > 0 {
		to.sync()
		from.cell, from.record = from.cell && (from.owns || !to.owns), false
	}
}

// move gives the key another owner, which may get what the old ones have only later. The one that it replaces may be down.
func (w *model) move(from, to *node) {
	if !from.owns || to.owns {
		return
	}
	to.cell = to.cell || w.isKnown() && w.rand.IntN(2) == 0
	from.owns, to.owns = false, true
	w.history++
	w.learnRing(to)
}

func (w *model) isKnown() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.owns && n.cell })
}

// audit has each owner audit the members. It calls meanwhile between their answers.
func (w *model) audit(meanwhile func()) {
	for _, by := range w.nodes {
		if !by.owns {
			continue
		}
		began, reports := w.now, map[uint64]Report{}
		for _, at := range w.rand.Perm(len(w.nodes)) {
			if meanwhile(); w.nodes[at].side == by.side && w.nodes[at].history == by.history {
				reports[w.nodes[at].actor] = w.report(w.nodes[at])
			}
		}
		by.tracker.Audit(reports, began, w.now)
	}
	for _, n := range w.nodes {
		if n.arrives != nil {
			n.arrives()
			n.arrives = nil
		}
	}
	w.now += pin.QuietPeriod
}

func (w *model) report(n *node) Report {
	r := Report{Idle: map[uint64]time.Duration{}}
	owns := slices.Contains(n.owners, n.actor)
	if n.record || n.cell && !owns {
		r.Slots = []uint16{key.Slot}
	}
	if n.synced.record && !n.record || n.synced.cell && !n.cell { // no crash may undo a drop
		n.sync()
	}
	for actor, last := range n.contact {
		r.Idle[actor] = w.now - last
	}
	r, err := DecodeReport(r.Encode())
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w *model) hasEscaped(k wire.Key) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.owns && n.tracker.HasEscaped(k, nil) })
}

// passesBarrier reports whether the owners know the latest ring. Until then they collect nothing.
func (w *model) passesBarrier() bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.owns && n.history < w.history })
}

func (w *model) step() {
	w.any().sync()
	w.learnRing(w.any())
	switch n, dice := w.any(), w.rand.IntN(100); {
	case dice < 15:
		n.side = w.rand.IntN(3)
	case dice < 25:
		n.side = 0
	case dice < 34 && w.calm:
	case dice < 28:
		w.restart(n)
	case dice < 32:
		w.move(n, w.any())
	case dice < 34 && !n.owns:
		w.nodes = slices.DeleteFunc(w.nodes, func(m *node) bool { return m == n })
		w.history++
	case dice < 37:
		w.stopAndStart(n)
	case dice < 75:
		w.send(w.holder(), w.any())
	case dice < 85:
		w.audit(func() { w.send(w.any(), w.any()) })
	default:
		for range 1 + w.rand.IntN(Audits+1) {
			w.audit(func() {})
		}
	}
}

// While a version that an owner knows is stored at another node, its key has escaped: whoever writes it,
// and through partitions, restarts, moves and removals. Once the copies are gone, it has not.
func TestEveryCopyIsTracked(t *testing.T) {
	copies := 0
	for seed := range uint64(1000) {
		w := newModel(t, seed)
		for step := range 70 {
			if step == 15 {
				w.write(w.any(), seed%2 == 0)
			}
			w.step()
			if w.isKnown() && w.passesBarrier() && slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.owns && (n.cell || n.record) }) {
				if copies++; !w.hasEscaped(key) {
					t.Fatalf("seed %d, step %d: no owner knows of a copy", seed, step)
				}
			}
			if w.hasEscaped(other) {
				t.Fatalf("seed %d, step %d: a key has escaped that never left its owners", seed, step)
			}
		}
		for _, n := range w.nodes {
			n.side, n.cell, n.record, n.arrives = 0, n.owns, false, nil
			w.learnRing(n)
		}
		for range Audits + 1 {
			w.audit(func() {})
		}
		if w.hasEscaped(key) {
			t.Fatalf("seed %d: the key has still escaped, although no copy is left", seed)
		}
	}
	if copies == 0 {
		t.Error("there was no copy: the test shows nothing")
	}
}

// A member that is down holds up the keys of its last moments and those that it has written, and no others.
func TestAbsentMemberIsChargedOnce(t *testing.T) {
	w := newModel(t, 1)
	tracker, down := w.nodes[0].tracker, w.nodes[4]
	down.side = 1
	for _, k := range []wire.Key{key, other} {
		tracker.Add(nil, pin.KeyOf(k.DB, k.Key))
		for range 2 * Audits {
			w.audit(func() {})
		}
	}
	written := &version.Cell{Versions: []version.Version{{Dot: vclock.Dot{Actor: vclock.Actor{ID: down.actor}, Counter: 1}}}}
	if early, late, own := w.hasEscaped(key), w.hasEscaped(other), tracker.HasEscaped(other, written); !early || late || !own {
		t.Errorf("the earlier key has escaped: %v; the later one: %v; with the member's write: %v", early, late, own)
	}
}

// A member that returns without its commit record may have passed the writes to one that is still away.
func TestChargeOutlivesAReturn(t *testing.T) {
	w := newModel(t, 1)
	owner, returns, stays := w.nodes[0], w.nodes[3], w.nodes[4]
	for _, step := range []func(){
		func() { stays.side = 1 },
		func() { w.observe(owner, returns); returns.side = 1 },
		func() { w.observe(returns, stays); returns.side = 0 },
	} {
		step()
		for range 2 * Audits {
			w.audit(func() {})
		}
	}
	if !w.hasEscaped(key) {
		t.Error("no owner knows of the copy")
	}
}
