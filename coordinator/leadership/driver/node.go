package driver

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
)

// Host is the rest of the node, as far as leadership needs it. Package txn provides it.
type Host interface {
	// AwaitCommits and RecoverRecords are the actions of those names. They return the slots that are unfinished.
	AwaitCommits(within time.Duration) leadership.Slots
	RecoverRecords(within time.Duration) leadership.Slots
	// CatchUpClock comes before this node judges expiries in another's place.
	CatchUpClock()
	// Revoked says that this node's epochs are revoked up to one. It must not block.
	Revoked(leadership.Epoch)
	// Spawn runs a job in the background.
	Spawn(job func())
}

// Counters count a Node's events since New.
type Counters struct {
	Failovers     atomic.Uint64 // how often it has set out to lead in place of an absent contender
	RevokedEpochs atomic.Uint64 // how often it has had the members revoke another node's epoch
}

// Node is a node's leadership. Its methods may be called from any goroutine.
type Node struct {
	Counters Counters

	host    Host
	router  *route.Router
	replica *replica.Replica
	log     *slog.Logger

	gate       gate
	epochs     atomic.Pointer[leadership.Epochs]
	seen       seen
	lastID     atomic.Uint64
	newcomer   atomic.Bool
	draining   atomic.Bool // mu.drains is not empty
	usualClaim atomic.Pointer[usualClaim]
	stopped    atomic.Bool // Run has ended
	loggedAt   sync.Map    // by node: the Unix time of its last revocation in the log

	leaderless leaderlessWrites
	releases   sync.Map // that are running: *release, by holder
	readLeases readLeases

	mu struct {
		sync.Mutex
		machine  *leadership.Machine
		drains   []leadership.Drain
		callers  map[leadership.ID]*caller
		replies  map[leadership.ID]func(leadership.Answer)
		verdicts map[string]chan struct{} // each is closed by the next verdict on its node
	}
}

// caller waits for an Open or a Finish.
type caller struct {
	slots []uint16 // that an Open enters for it
	done  chan outcome
}

type outcome struct {
	leadership.Finish
	tenure Tenure
}

// New returns the leadership of the node that has the replica r.
func New(host Host, router *route.Router, r *replica.Replica, log *slog.Logger) *Node {
	n := &Node{host: host, router: router, replica: r, log: log}
	n.mu.machine = leadership.New(router.Self(), rand.Uint64()|1)
	n.mu.callers, n.mu.replies = map[leadership.ID]*caller{}, map[leadership.ID]func(leadership.Answer){}
	n.mu.verdicts = map[string]chan struct{}{}
	n.readLeases.given = map[string]readLease{}
	n.epochs.Store(new(n.mu.machine.Epochs()))
	n.newcomer.Store(!n.isMember(router.Self()))
	return n
}

// Epochs returns what this node knows about epochs now.
func (n *Node) Epochs() *leadership.Epochs { return n.epochs.Load() }

// Hear takes the Stamp of a peer's message.
func (n *Node) Hear(from string, s leadership.Stamp) {
	if n.Epochs().IsNews(from, s) {
		n.Step(leadership.Heard{From: from, Stamp: s})
	}
}

func (n *Node) newID() leadership.ID { return leadership.ID(n.lastID.Add(1)) }

// Step gives the machine events, and carries out their actions. It never blocks.
func (n *Node) Step(events ...leadership.Event) {
	n.mu.Lock()
	later := n.stepLocked(events)
	n.mu.Unlock()
	for _, do := range later {
		do()
	}
}

// stepLocked is the part of Step that needs n.mu. It returns the rest.
func (n *Node) stepLocked(events []leadership.Event) (later []func()) {
	for {
		var e leadership.Event
		if len(events) > 0 {
			e, events = events[0], events[1:]
		} else {
			e = n.nextDrained()
		}
		if e == nil {
			return later
		}
		for _, a := range n.mu.machine.Step(e) {
			if do := n.apply(a); do != nil {
				later = append(later, do)
			}
		}
	}
}

// apply carries out an action that changes this node's state. For any other, it returns what to do without n.mu.
func (n *Node) apply(action leadership.Action) (later func()) {
	now := time.Now().UnixMilli()
	switch a := action.(type) {
	case leadership.Publish:
		revoked := a.Epochs.Revoked(n.router.Self())
		if before := n.epochs.Swap(&a.Epochs); before.Revoked(n.router.Self()) < revoked {
			return func() { n.host.Revoked(revoked) }
		}
	case leadership.CloseAll:
		n.gate.closeAll(now)
	case leadership.Drain:
		n.gate.close(a.Slots, now)
		n.mu.drains = append(n.mu.drains, a)
	case leadership.Open:
		n.open(a, now)
	case leadership.Finish:
		if c := n.takeCaller(a.ID); c != nil {
			c.done <- outcome{Finish: a}
		}
	case leadership.Verdict:
		n.router.SetRelay(a.Node, a.Via)
		if waiting := n.mu.verdicts[a.Node]; waiting != nil {
			close(waiting)
			delete(n.mu.verdicts, a.Node)
		}
	case leadership.Reply:
		reply := n.mu.replies[a.ID]
		delete(n.mu.replies, a.ID)
		n.mu.drains = slices.DeleteFunc(n.mu.drains, func(d leadership.Drain) bool { return d.ID == a.ID })
		return func() { reply(a.Answer) }
	default:
		return func() { n.perform(action) }
	}
	return nil
}

// open enters the slots for the claim's caller at once, so that it runs its command before a contender gets them back.
func (n *Node) open(a leadership.Open, now int64) {
	n.host.CatchUpClock()
	n.gate.open(a.Slots, now)
	if c := n.takeCaller(a.ID); c != nil {
		n.gate.enterAnyway(c.slots)
		c.done <- outcome{tenure: Tenure{Epoch: n.Epochs().Own}}
	}
}

// takeCaller returns nil if the caller has given up.
func (n *Node) takeCaller(id leadership.ID) *caller {
	c := n.mu.callers[id]
	delete(n.mu.callers, id)
	return c
}

// nextDrained returns the event for a Drain whose slots are idle, or nil.
func (n *Node) nextDrained() leadership.Event {
	n.draining.Store(len(n.mu.drains) > 0) // before it looks, so that Release cannot miss a Drain
	for i, d := range n.mu.drains {
		if n.gate.isIdle(d.Slots...) {
			n.mu.drains = slices.Delete(n.mu.drains, i, i+1)
			return leadership.Drained{ID: d.ID, Committed: n.gate.takeCommitted(d.Slots)}
		}
	}
	return nil
}

// perform carries out an action that needs I/O.
func (n *Node) perform(action leadership.Action) {
	switch a := action.(type) {
	case leadership.Send:
		n.send(a)
	case leadership.Probe:
		n.host.Spawn(func() { n.Step(leadership.Served{ID: a.ID, Reaches: n.probe(a.Node)}) })
	case leadership.AwaitCommits:
		n.host.Spawn(func() {
			unfinished := n.host.AwaitCommits(QueueWait)
			n.awaitReadLeases()
			n.Step(leadership.Served{ID: a.ID, Slots: unfinished})
		})
	case leadership.RecoverRecords:
		n.host.Spawn(func() { n.Step(leadership.Served{ID: a.ID, Slots: n.host.RecoverRecords(QueueWait)}) })
	case leadership.FindUpdates:
		updated := a.Slots.Where(func(slot uint16) bool { return n.gate.updated[slot].Load() >= a.Revision })
		n.Step(leadership.Served{ID: a.ID, Slots: updated})
	case leadership.TakingOver:
		n.Counters.Failovers.Add(1)
	case leadership.Revoking:
		n.Counters.RevokedEpochs.Add(1)
		n.logRevocation(a)
	}
}

// logRevocation logs one revocation a second for each node. A node that nobody can reach, but that reaches the others,
// begins epochs as fast as they are revoked until it is ejected.
func (n *Node) logRevocation(r leadership.Revoking) {
	now := time.Now().Unix()
	if last, _ := n.loggedAt.Swap(r.Node, now); last != now {
		n.log.Info("revoking the epoch of a node that is down, silent or ejected: the others lead its slots", "node", r.Node, "epoch", r.Epoch)
	}
}

// await steps an event, and waits for its outcome. It polls giveUp meanwhile. The machine goes on even so, which helps
// the next caller.
func (n *Node) await(id leadership.ID, e leadership.Event, slots []uint16, giveUp func() bool) outcome {
	c := &caller{slots, make(chan outcome, 1)}
	n.mu.Lock()
	n.mu.callers[id] = c
	n.mu.Unlock()
	n.Step(e)
	poll := time.NewTicker(route.PollInterval)
	defer poll.Stop()
	for {
		select {
		case o := <-c.done:
			return o
		case <-poll.C:
		}
		if giveUp() {
			n.mu.Lock()
			n.apply(leadership.Finish{ID: id, Result: leadership.Retry})
			n.mu.Unlock()
		}
	}
}

// Resign gives up all slots of this node, which is ejected, and reports whether no command on them is under way. With
// force it ends the epoch of those that are.
func (n *Node) Resign(force bool) bool {
	if force {
		n.Step(leadership.EndEpoch{})
		return true
	}
	n.Step(leadership.Resign{})
	for slot := range uint16(ring.Slots) {
		if !n.gate.isIdle(slot) {
			return false
		}
	}
	return true
}
