package tombstone

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// model is a model of tombstone collection for one cell: what each node has on disk, in memory
// and in flight. Data in memory lives for OpLifetime, and messages for MaxMessageAge. Within
// these limits they may be sent, lost, duplicated and reordered. The members answer a
// confirmation request at different moments.
type model struct {
	t           *rapid.T // nil in tests without random choices
	fail        func(format string, args ...any)
	now         time.Duration
	ring        *ring.Ring
	nodes       []*modelNode
	ops         []*op
	mail        []*message
	overwritten vclock.DotSet // the union of the causal contexts of all writes
	writes      int

	state *waitlist // of the first owner
	asked map[string][]wire.Inspected
	cells []candidate // being confirmed
	again bool        // this is the second confirmation

	gone int // cells collected
}

// modelNode is one node.
type modelNode struct {
	name    string
	actor   vclock.Actor
	owner   bool
	up      bool
	started time.Duration
	touched time.Duration // when it last stored or dropped a hint or a stray
	own     *version.Cell
	hints   map[string]*version.Cell
	minted  uint64

	// What a crash leaves.
	syncedOwn   *version.Cell
	syncedHints map[string]*version.Cell
}

func (n *modelNode) sync() { n.syncedOwn, n.syncedHints = n.own, maps.Clone(n.hints) }

// op is data in a node's memory that it may send.
type op struct {
	from, to *modelNode
	hint     string // the hint's owner; "": not a hint
	cell     *version.Cell
	born     time.Duration
	relayed  bool  // it crosses to another site: the receiver keeps it in memory, and sends it to the owners
	drop     *drop // what the sender drops once the receiver has the data
}

// drop is a hint or a stray that its holder drops once all receivers have it.
type drop struct {
	at      *modelNode
	hint    string
	cell    *version.Cell
	waiting map[*modelNode]bool
}

// message is a message in flight. If cell is nil, it asks the receiver to collect the cell with
// this digest.
type message struct {
	op
	sent   time.Duration
	digest uint64
}

const (
	modelSlot = 7
	maxWrites = 12
)

func newWorld(t rapid.TB) *model {
	w := &model{fail: t.Fatalf, now: time.Hour, state: newWaitlist(), ring: settledRing(t, 3, "n1", "n2", "n3", "n4")}
	w.t, _ = t.(*rapid.T)
	p := w.ring.Lookup(modelSlot)
	for i, name := range slices.Concat(p.Owners, p.Fallbacks()) {
		w.nodes = append(w.nodes, &modelNode{
			name: name, actor: vclock.Actor{ID: uint64(i + 1)}, owner: i < len(p.Owners), up: true, hints: map[string]*version.Cell{},
		})
	}
	return w
}

func (w *model) any(label string) *modelNode {
	return rapid.SampledFrom(w.nodes).Draw(w.t, label)
}

func (w *model) owners() []*modelNode { return w.nodes[:3] }

// write has a node coordinate a write. The node stores the write, and keeps it in memory to
// replicate it. Owners that hinted selects get it through a hint on a fallback.
func (w *model) write(n *modelNode, tombstone bool, hinted func(owner *modelNode) bool) {
	if !n.up || w.writes >= maxWrites {
		return
	}
	w.writes++
	m := version.Mint{Actor: n.actor, Floor: n.minted, Time: hlc.TimestampAt(w.now.Milliseconds()), Now: w.now.Milliseconds()}
	next, delta, dot, err := n.own.Put(m, version.Write{Tombstone: tombstone, Value: []byte{byte(w.writes)}})
	if err != nil {
		w.fail("a write: %v", err)
	}
	n.own, n.minted = next, dot.Counter
	n.sync() // as with durability "one": to lose the only copy of a delete is not the fault of collection
	w.overwritten = w.overwritten.Union(delta.Versions[0].Past)
	for _, o := range w.owners() {
		if o == n {
			continue
		}
		w.ops = append(w.ops, &op{from: n, to: o, cell: delta.Cell(), born: w.now})
		if hinted(o) {
			hint := &op{from: n, to: w.nodes[3], hint: o.name, cell: delta.Cell(), born: w.now}
			w.ops = append(w.ops, hint)
			w.send(hint)
		}
	}
}

func (w *model) sometimes(*modelNode) bool { return rapid.Bool().Draw(w.t, "hinted") }

// repair models read repair and anti-entropy: a node reads a cell from a replica, possibly its
// own, and later sends it to an owner, possibly itself.
func (w *model) repair(n, from, to *modelNode) {
	if n.up && from.up && from.own != nil && to.owner {
		w.ops = append(w.ops, &op{from: n, to: to, cell: from.own, born: w.now})
	}
}

// handOff has a node read a hint or a stray in order to deliver it.
func (w *model) handOff(n *modelNode) {
	if !n.up {
		return
	}
	for _, hint := range slices.Sorted(maps.Keys(n.hints)) {
		d := &drop{at: n, hint: hint, cell: n.hints[hint], waiting: map[*modelNode]bool{}}
		for _, o := range w.owners() {
			if o.name == hint {
				w.deliverLater(d, n, o)
			}
		}
	}
	if !n.owner && n.own != nil {
		d := &drop{at: n, cell: n.own, waiting: map[*modelNode]bool{}}
		for _, o := range w.owners() {
			w.deliverLater(d, n, o)
		}
	}
}

// handOffTwice sends each message twice. The first is late, the second arrives at once.
func (w *model) handOffTwice(n *modelNode) {
	w.handOff(n)
	for _, o := range slices.Clone(w.ops) {
		if o.drop != nil {
			w.send(o)
			if w.send(o); len(w.mail) > 0 {
				w.deliver(w.mail[len(w.mail)-1])
			}
		}
	}
}

func (w *model) deliverLater(d *drop, n, to *modelNode) {
	d.waiting[to] = true
	w.ops = append(w.ops, &op{from: n, to: to, cell: d.cell, born: w.now, drop: d})
}

// send sends a copy of data in memory. If the receiver is the sender itself, it stores the data
// at once.
func (w *model) send(o *op) {
	switch {
	case !o.from.up || w.now-o.born > wire.OpLifetime:
		w.forget(o)
	case o.from == o.to:
		w.store(o)
	default:
		w.mail = append(w.mail, &message{op: *o, sent: w.now})
	}
}

func (w *model) forget(o *op) { w.ops = slices.DeleteFunc(w.ops, func(x *op) bool { return x == o }) }

// deliver has a message arrive. Its answer always gets back if the sender still waits for it.
func (w *model) deliver(l *message) {
	switch {
	case !l.to.up:
	case l.cell == nil:
		if l.to.own != nil && l.to.own.Digest() == l.digest && dead(l.to.own, w.now) {
			l.to.own = nil
			w.gone++
		}
	case w.now-l.sent > wire.MaxMessageAge:
	case l.relayed:
		for _, owner := range w.owners() {
			w.ops = append(w.ops, &op{from: l.to, to: owner, cell: l.cell, born: w.now})
		}
	default:
		w.store(&l.op)
	}
}

func dead(c *version.Cell, now time.Duration) bool { return len(c.Siblings(now.Milliseconds())) == 0 }

// store merges the data that arrived, and drops the sender's hint or stray.
func (w *model) store(o *op) {
	n := o.to
	if o.hint != "" {
		n.hints[o.hint] = celltest.Merge(n.hints[o.hint], o.cell)
		n.touched = w.now
	} else {
		n.own = celltest.Merge(n.own, o.cell)
	}
	d := o.drop
	if d == nil || !d.at.up || d.at.started > o.born {
		return
	}
	n.sync() // the sender asks for that before it drops anything
	if delete(d.waiting, n); len(d.waiting) > 0 {
		return
	}
	switch at := d.at; {
	case d.hint != "" && at.hints[d.hint] == d.cell:
		delete(at.hints, d.hint)
		at.touched = w.now
	case d.hint == "" && at.own == d.cell:
		at.own, at.touched = nil, w.now
	}
}

// crash ends a node, which loses its memory and what it has not synced.
func (w *model) crash(n *modelNode) {
	n.up, n.own = false, n.syncedOwn
	clear(n.hints)
	maps.Copy(n.hints, n.syncedHints)
	w.ops = slices.DeleteFunc(w.ops, func(o *op) bool { return o.from == n })
	if n == w.nodes[0] {
		w.state, w.asked = newWaitlist(), nil
	}
}

func (w *model) restart(n *modelNode) {
	if !n.up {
		n.up, n.started, n.touched = true, w.now, 0 // it forgets when it was touched
	}
}

// inspect has a member answer the confirmation request in progress.
func (w *model) inspect(n *modelNode) {
	if w.asked == nil || !n.up {
		return
	}
	a := wire.Inspected{
		Digest: n.own.Digest(), Dead: dead(n.own, w.now), Hinted: len(n.hints) > 0,
		Recent: w.now-n.touched < SafetyDelay || w.now-n.started < SafetyDelay,
	}
	if n.own != nil && a.Dead && n != w.nodes[0] { // a crash of the first owner ends the confirmation
		n.sync()
	}
	w.asked[n.name] = []wire.Inspected{a}
	if len(w.asked) < len(w.nodes) {
		return
	}
	conf := newConfirmation(w.ring.Scope(), w.cells, everyone)
	for name, a := range w.asked {
		conf.add(0, name, a[0])
	}
	w.asked = nil
	if !w.again {
		w.state.add(slices.Concat(conf.withVerdict(certain), conf.withVerdict(notQuietYet)), everyone, w.moment())
		return
	}
	sure, _ := w.state.completeOldest(conf, w.moment())
	for _, c := range sure {
		for _, o := range w.owners() {
			w.mail = append(w.mail, &message{op: op{from: w.nodes[0], to: o}, sent: w.now, digest: c.Digest})
		}
	}
}

func (w *model) moment() moment { return moment{up: w.now, clock: w.now.Milliseconds()} }

// collect has the first owner begin a confirmation, if one is due.
func (w *model) collect() {
	n := w.nodes[0]
	if !n.up || w.asked != nil {
		return
	}
	if cells, _ := w.state.due(w.moment()); cells != nil {
		for _, voter := range w.nodes { // the barrier
			voter.sync()
		}
		w.cells, w.again, w.asked = cells, true, map[string][]wire.Inspected{}
		return
	}
	if w.state.cells == 0 && n.own != nil && dead(n.own, w.now) {
		key := wire.Key{Slot: modelSlot, Key: []byte("k")}
		w.cells, w.again, w.asked = []candidate{{Key: key, Digest: n.own.Digest()}}, false, map[string][]wire.Inspected{}
	}
}

// allVersions merges all that any node holds or may yet receive.
func (w *model) allVersions() (c *version.Cell) {
	for _, n := range w.nodes {
		c = celltest.Merge(c, n.own)
		for _, h := range n.hints {
			c = celltest.Merge(c, h)
		}
	}
	for _, o := range w.ops {
		if w.now-o.born <= wire.OpLifetime {
			c = celltest.Merge(c, o.cell)
		}
	}
	for _, l := range w.mail {
		if l.cell != nil && w.now-l.sent <= wire.MaxMessageAge {
			c = celltest.Merge(c, l.cell)
		}
	}
	return c
}

// check fails if a replaced or deleted version survives on a node or in flight, while the
// version that replaced it does not.
func (w *model) check(after string) {
	c := w.allVersions()
	if c == nil {
		return
	}
	for i := range c.Versions {
		if w.overwritten.Contains(c.Versions[i].Dot) {
			w.fail("after %s at %v: %v is back, which was replaced", after, w.now, c.Versions[i].Dot)
		}
	}
}

// settledRing returns a ring without pending owners.
func settledRing(t rapid.TB, n int, names ...string) *ring.Ring {
	return settledHistory(t, n, names...).ring
}

// settled is a history and its ring.
type settled struct {
	history *ring.History
	ring    *ring.Ring
}

func settledHistory(t rapid.TB, n int, names ...string) settled {
	t.Helper()
	cfg := ring.Config{Cluster: 1, N: n, Placement: ring.PlacementEqual, Partitions: 16}
	events := []ring.Event{{Kind: ring.Found, Config: &cfg}}
	for i, name := range names {
		events = append(events, ring.Event{Kind: ring.Join, Name: name, Actor: uint64(100 + i), Weight: 1})
	}
	s, err := replayEvents(events)
	for _, name := range names {
		for _, a := range s.ring.PendingOf(name) {
			events = append(events, ring.Event{Kind: ring.Ready, Name: name, Since: a.Since, Slots: []ring.Range{a.Range}})
		}
		if err == nil {
			s, err = replayEvents(events)
		}
	}
	if err != nil || s.ring.Changing() {
		t.Fatal(fmt.Errorf("the ring does not settle: %w", err))
	}
	return s
}

// replayEvents numbers the events and replays them.
func replayEvents(events []ring.Event) (settled, error) {
	for i := range events {
		events[i].ID, events[i].Time = ring.EventID(i+1), hlc.Timestamp(i+1)
	}
	h, err := ring.NewHistory(events...)
	if err != nil {
		return settled{}, err
	}
	r, err := ring.Replay(h)
	return settled{h, r}, err
}
