package leadership

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// The files world*_test.go are a cluster of real machines, on which the transcripts and the model run. All that
// surrounds a Machine is abstract, and has no clock:
//
//	world_test.go          the nodes, and what package driver does in each
//	world_network_test.go  calls between the machines
//	world_update_test.go   updates of one key in each slot, as in package quorum
//	world_commit_test.go   locks and commit records, as in package txn
//	world_lease_test.go    leases, and writes without a leader
//	world_ring_test.go     rings and quorums
//	world_fault_test.go    what fails
//	world_trace_test.go    all of that in words

const (
	maxNodes   = len(nodeNames)
	maxSlots   = 2
	maxUpdates = 4
	maxSteps   = 1000 // of one run
)

// scenario is what stays the same while a world runs.
type scenario struct {
	rings   []testRing // in the order in which they are published
	leader  string     // has claimed the slots that it owns before anything fails; "": the nodes have not yet talked
	leased  bool       // it also has a lease on the first slot
	prelude []move     // come before all others
	plans   []plan
	fault   fault
	mishaps mishaps
	tries   uint8 // of each update
	// coarse makes a scenario small enough to exhaust: a message is lost once nobody waits for its answer, and
	// an answer on a sound link arrives at once.
	coarse  bool
	dropped assumptions
}

// assumptions are what the model needs of other packages, beyond the rules in doc.go.
type assumptions struct {
	commitsAmongKnownMembers bool // see [world.committers]
	readsNameRevocations     bool // see [world.readQuorum]
	putsEndLeases            bool // see [world.keepPromises]
	putsMarkSlots            bool // likewise
}

func (s *scenario) allNodes() (all nodeSet) {
	for _, r := range s.rings {
		all |= r.members
	}
	return all
}

// world is a state of the cluster.
type world struct {
	*scenario
	state
	calls []call // oldest first

	all       nodeSet
	snapshots *snapshots
	verdicts  verdicts         // nil: they are not counted
	trace     *strings.Builder // nil: there is none
}

// state is the part of a world that an assignment copies.
type state struct {
	nodes      [maxNodes]node
	updates    [maxUpdates]update
	newestRing int
	left       mishaps
	down       bool // the fault is in force

	introducing, introduced nodeSet // the new members that have begun their first failover, and completed it
}

// node is a machine with its gate and its disk.
type node struct {
	machine *snapshot
	start   uint64
	ring    int
	relays  [maxNodes]nodeSet // the prober that relays the messages to each node, if any

	open, committed slotSet
	updatedIn       [maxSlots]uint64 // the latest revision in which an update has begun
	leasedIn        [maxSlots]uint64 // by [Epochs.LeaseRevision]

	copies, records updateSet // these survive a restart
}

func newWorld(s *scenario, cache *snapshots) *world {
	w := &world{scenario: s, all: s.allNodes(), snapshots: cache}
	key := origin{s.rings[0], w.all, s.leader, s.leased}
	if _, ok := cache.origins[key]; !ok {
		w.startNodes()
		cache.origins[key] = w.nodes
	}
	w.nodes = cache.origins[key]
	for id := range w.updateIDs {
		w.updates[id-1].triesLeft = s.tries
	}
	w.down = s.mishaps.switches%2 == 1 // So the fault ends with the last switch.
	w.left, w.newestRing = s.mishaps, min(1, len(s.rings)-1)
	return w
}

// origin is what the first state of the nodes depends on.
type origin struct {
	ring   testRing
	nodes  nodeSet
	leader string
	leased bool
}

func (w *world) startNodes() {
	for n := range w.all.all {
		w.boot(n)
	}
	if w.leader != "" {
		w.warmUp(idOf(w.leader))
	}
	if w.leased && w.mayLease(idOf(w.leader), 0) {
		w.takeLease(idOf(w.leader))
	}
}

// boot starts a new process on a node's disk.
func (w *world) boot(n nodeID) {
	old := w.nodes[n]
	w.nodes[n] = node{start: old.start + 1, ring: old.ring, copies: old.copies, records: old.records}
	w.nodes[n].machine = w.snapshots.freeze(New(n.String(), old.start+1))
	w.step(n, RingChanged{w.ringAt(n)})
}

// warmUp has each member claim the slots that it owns, and the leader last. So no failover is due that could hide a missing one.
func (w *world) warmUp(leader nodeID) {
	members := slices.Collect(w.rings[0].members.all)
	for _, n := range slices.Concat(members, members, []nodeID{leader}) {
		owns := func(slot uint16) bool { return w.rings[0].ownersOf(slot).has(n) }
		w.step(n, Acquire{Slots: Slots{0, 1}.Where(owns)})
		w.finishCalls()
	}
}

func (w *world) finishCalls() {
	for w.runLocalWork(); len(w.calls) > 0; {
		var o offers
		w.offerCalls(&o)
		w.play(o.fair[0])
	}
}

func (w *world) clone() *world {
	c := *w
	c.calls = slices.Clone(w.calls)
	return &c
}

var stateSeed = maphash.MakeSeed()

// fingerprint identifies a state. It ignores the order of the calls, which may overtake each other anyway.
func (w *world) fingerprint() uint64 {
	sum := maphash.Comparable(stateSeed, w.state)
	for i := range w.calls {
		sum += w.calls[i].fingerprint()
	}
	return sum
}

// move is one thing that can happen next. It uses only some of the fields.
type move struct {
	do     func(*world, move)
	node   nodeID // acts
	peer   nodeID
	update updateID
	call   int
}

// offers are the moves of a state.
type offers struct {
	fair   []move // must happen sooner or later, unless the fault changes; the most urgent is first
	unfair []move // may happen
}

func (o *offers) add(isFair bool, m move) {
	if isFair {
		o.fair = append(o.fair, m)
	} else {
		o.unfair = append(o.unfair, m)
	}
}

// offer replaces the contents of o with the moves of this state.
func (w *world) offer(o *offers) {
	o.fair, o.unfair = o.fair[:0], o.unfair[:0]
	w.offerReturns(o)
	w.offerUpdates(o)
	w.offerCalls(o)
	if w.left.switches > 0 { // While the fault may yet end, it holds up the updates that it has caught.
		w.offerStarts(o)
		w.offerLateSteps(o)
	} else {
		w.offerLateSteps(o)
		w.offerStarts(o)
	}
	w.offerExpiries(o)
	w.offerLeases(o)
	w.offerRingChanges(o)
	w.offerMishaps(o)
}

func (w *world) play(m move) {
	m.do(w, m)
	w.runLocalWork()
}

func (w *world) epochs(n nodeID) Epochs { return w.nodes[n].machine.Epochs() }

// absentAt returns the peers that a node skips.
func (w *world) absentAt(n nodeID) (absent nodeSet) {
	for _, name := range w.epochs(n).Absent {
		absent |= setOf(idOf(name))
	}
	return absent
}

// step gives a node's machine an event, and carries out the actions.
func (w *world) step(n nodeID, e Event) {
	before := w.nodes[n].machine
	t := w.snapshots.step(before, e)
	w.nodes[n].machine = t.after
	for _, a := range t.actions {
		w.sayAction(n, a, before)
		w.perform(n, a)
	}
}

func (w *world) perform(n nodeID, action Action) {
	switch a := action.(type) {
	case Open:
		w.open(n, a)
	case Drain:
		w.nodes[n].open &^= setOf(a.Slots...)
		w.servedCall(n, a.ID).job = draining
	case CloseAll:
		w.nodes[n].open = 0
	case Send:
		w.send(n, a)
	case Reply:
		w.reply(n, a)
	case Probe:
		w.servedCall(n, a.ID).job = probing
	case AwaitCommits:
		w.passBarrier(n)
		w.servedCall(n, a.ID).job = awaitingCommits
	case RecoverRecords:
		w.servedCall(n, a.ID).job = recovering
	case FindUpdates:
		c := w.servedCall(n, a.ID)
		c.job, c.revision = findingUpdates, a.Revision
	case Finish:
		if w.isUpdate(a.ID) {
			w.finished(updateID(a.ID), a)
		}
	case Verdict:
		w.nodes[n].relays[idOf(a.Node)] = nodesOf(a.Via)
	case TakingOver:
		w.count(tookOver)
	case Publish, Revoking: // The world asks the machine for its epochs.
	default:
		panic(fmt.Sprintf("the world does not know the action %T", a))
	}
}

func (w *world) open(n nodeID, a Open) {
	w.nodes[n].open |= setOf(a.Slots...)
	switch {
	case w.isUpdate(a.ID):
		w.opened(updateID(a.ID))
	case a.ID == introductionID:
		w.introduced |= setOf(n)
	}
}

// runLocalWork does what waits for no other node. Giving that moves of its own would mostly look like a slow network.
func (w *world) runLocalWork() {
	for i := 0; i < len(w.calls); i++ {
		if w.advanceLocally(i) {
			i = -1
		}
	}
}

// advanceLocally reports whether a call has made progress.
func (w *world) advanceLocally(i int) bool {
	c := w.calls[i]
	switch {
	case c.job != noJob:
		return w.finishIfIdle(i)
	case c.stage == serving:
		return false
	case c.from == c.to, w.coarse && c.stage == answered && !w.isAtRisk(&c):
		w.deliver(move{call: i})
	case w.coarse && !w.isAwaited(&c):
		w.calls = slices.Delete(w.calls, i, i+1)
	default:
		return false
	}
	return true
}

// finishIfIdle ends a job that has nothing to wait for, and reports whether it has.
func (w *world) finishIfIdle(i int) bool {
	c := w.calls[i]
	switch {
	case c.job == draining && w.slotsInUse(c.to)&setOf(c.Slots...) == 0:
		w.drained(i)
	case c.job == probing && !w.fault.hits(c.to, idOf(c.Subject)):
		w.reach(move{call: i})
	case c.job == awaitingCommits && w.committingSlots(c.to) == 0, c.job == recovering && w.nodes[c.to].records == 0:
		w.served(i, Served{})
	case c.job == findingUpdates:
		isUpdated := func(slot uint16) bool { return w.nodes[c.to].updatedIn[slot] >= c.revision }
		w.served(i, Served{Slots: c.Slots.Where(isUpdated)})
	default:
		return false
	}
	return true
}

func (w *world) drained(i int) {
	c := &w.calls[i]
	n, slots := &w.nodes[c.to], setOf(c.Slots...)
	e := Drained{ID: c.id, Committed: n.committed&slots != 0}
	c.job, n.committed = noJob, n.committed&^slots
	w.step(c.to, e)
}

func (w *world) served(i int, e Served) {
	c := &w.calls[i]
	c.job, e.ID = noJob, c.id
	w.step(c.to, e)
}
