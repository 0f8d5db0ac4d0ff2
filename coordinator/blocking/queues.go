package blocking

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// tick is how often a node checks for expired keys and lost nodes, while some client waits.
	tick = 100 * time.Millisecond
	// coalesceWindow is how long an idle client's update waits for others, to share a message.
	coalesceWindow = 2 * time.Millisecond
	// ticksPerHeartbeat is how often a node tells the leaders that its clients still wait.
	ticksPerHeartbeat = 10
	// heartbeatsPerExpiry is how often a leader checks for nodes that have fallen silent.
	heartbeatsPerExpiry = 2
	// failoverGrace is how long a node wakes nobody in a slot that it has begun to lead in place of
	// another. The other nodes register their clients at their next tick, and those may have waited longest.
	failoverGrace = 2 * tick
)

// Options configure Queues.
type Options struct {
	Now func() time.Time // cluster time, which expiries are compared with; required
}

// Queues is this node's part in the wait queues: as the node of waiting clients, and as the
// leader of the keys that they wait for. Its methods never block: one goroutine, Run, does all
// work that may take time.
type Queues struct {
	opts    Options
	router  *route.Router
	peers   route.Peers
	replica *replica.Replica

	leader waitq.LeaderSide // the queues of the keys that this node leads
	nodeID uint64           // makes this node's tickets unique
	due    chan struct{}

	mu struct {
		sync.Mutex
		jobs    []func()               // for Run
		changed map[waitq.Key]struct{} // that were written to
	}

	// Only Run uses the fields from here on.
	clients waitq.ClientSide  // this node's own waiting clients
	left    []chan struct{}   // to be closed once the leaders know which clients have left
	failed  map[string]uint64 // the sessions of leaders that have not answered
	routing routingState      // when clients last chose their leaders
	ticks   int

	previous routingState // before its last change
	graceEnd time.Time    // of the failoverGrace after that change
	deferred []waitq.Key  // to be checked after it
}

// routingState is what decides which node leads a slot.
type routingState struct {
	ring   *ring.Ring
	health map[string]route.Health // of its members
}

// leads reports whether a node leads a slot in this state.
func (s routingState) leads(node string, slot uint16) bool {
	if s.ring == nil {
		return false
	}
	leader, _ := route.Leader(s.ring.Lookup(slot), func(name string) route.Health { return s.health[name] })
	return leader == node
}

// New returns the Queues of the node that has the replica r.
func New(opts Options, router *route.Router, r *replica.Replica) *Queues {
	w := &Queues{opts: opts, router: router, peers: router.Peers(), replica: r}
	w.nodeID, w.due = rand.Uint64(), make(chan struct{}, 1)
	w.mu.changed, w.failed = map[waitq.Key]struct{}{}, map[string]uint64{}
	w.clients.Clock, w.clients.Route = w.replica.Timestamp, w.leaderOf
	return w
}

// leaderOf returns the name of a slot's leader; "": there is none now.
func (w *Queues) leaderOf(slot uint16) string {
	node, err := w.router.Route(slot, command.RMW)
	switch {
	case err != nil:
		return ""
	case node == "":
		return w.router.Self()
	}
	return node
}

// NewTicket returns the ticket of a client that arrives now, and may have to wait.
func (w *Queues) NewTicket() waitq.Ticket {
	return waitq.Ticket{Since: w.replica.Timestamp(), Node: w.nodeID}
}

// Join queues a client at some of its places, or keeps it queued after a wakeup that has found
// nothing. An idle client's update may wait for coalesceWindow.
func (w *Queues) Join(client *waitq.Client, places []int, idle bool) {
	w.schedule(idle, func() {
		for _, i := range places {
			w.clients.Join(client, i)
		}
	})
}

// Hold keeps a client queued at a place where it was held back, until its turn ([waitq.ClientSide.Hold]).
func (w *Queues) Hold(client *waitq.Client, place int) {
	w.enqueue(func() { w.clients.Hold(client, place) })
}

// Leave removes a client from all queues. The channel is closed once the leaders reserve no
// element for it any more.
func (w *Queues) Leave(client *waitq.Client, idle bool) (acknowledged <-chan struct{}) {
	done := make(chan struct{})
	w.schedule(idle, func() {
		w.clients.Leave(client)
		w.left = append(w.left, done)
	})
	return done
}

// Take gives a client its share of a key that this node leads ([waitq.LeaderSide.Take]).
func (w *Queues) Take(k waitq.Key, t waitq.Turn, want waitq.Want, n int) waitq.Share {
	return w.leader.Take(k, t, want, n)
}

// enqueue has Run do a job.
func (w *Queues) enqueue(job func()) { w.schedule(false, job) }

// schedule is enqueue, but with mayWait the job may be delayed by coalesceWindow. Jobs keep
// their order.
func (w *Queues) schedule(mayWait bool, job func()) {
	w.mu.Lock()
	w.mu.jobs = append(w.mu.jobs, job)
	first := len(w.mu.jobs) == 1 // else Run is going to be woken already
	w.mu.Unlock()
	if !mayWait {
		w.wake()
	} else if first {
		time.AfterFunc(coalesceWindow, w.wake)
	}
}

func (w *Queues) wake() { wakeup.Signal(w.due) }

// keyChanged records that a key was stored. It runs on a lane.
func (w *Queues) keyChanged(k wire.Key) {
	if !w.leader.HasWaitersFor(k.Slot, k.DB, k.Key) {
		return
	}
	w.mu.Lock()
	w.mu.changed[waitq.Key{Slot: k.Slot, DB: k.DB, Name: string(k.Key)}] = struct{}{}
	w.mu.Unlock()
	w.wake()
}

// takeWork returns and clears the queued jobs and the changed keys.
func (w *Queues) takeWork() (jobs []func(), changed []waitq.Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed = slices.Collect(maps.Keys(w.mu.changed))
	clear(w.mu.changed)
	jobs, w.mu.jobs = w.mu.jobs, nil
	return jobs, changed
}

// Run exchanges updates and wakes clients until ctx ends. It is idle while no client waits.
func (w *Queues) Run(ctx context.Context) {
	timer := time.NewTimer(tick)
	timer.Stop()
	defer timer.Stop()
	defer w.replica.OnKeyChange(nil)
	for ticking := false; ; {
		select {
		case <-w.due:
		case <-timer.C:
			ticking = false
			w.onTick()
		case <-ctx.Done():
			return
		}
		jobs, changed := w.takeWork()
		for _, job := range jobs {
			job()
		}
		w.checkKeys(w.leader.KeysChanged(changed...))
		w.sendUpdates(w.clients.TakeUpdates(false), w.left...)
		w.left = nil
		leads := w.HasWaiters()
		if !leads {
			w.replica.OnKeyChange(nil)
		}
		if !ticking && (leads || w.clients.Waiting() > 0) {
			timer.Reset(tick)
			ticking = true
		}
	}
}

// onTick handles expired keys, lost nodes and changes of leaders, and sends heartbeats.
func (w *Queues) onTick() {
	w.checkKeys(w.leader.ExpiredKeys(w.opts.Now().UnixMilli()))
	for node, session := range w.failed {
		if w.router.Status(node).Contact == route.Up { // else another node becomes the leader
			delete(w.failed, node)
			w.clients.SessionLost(node, session)
		}
	}
	for _, node := range w.leader.Nodes() {
		if !w.router.Status(node).IsReachable() {
			w.checkKeys(w.leader.Forget(node))
		}
	}
	w.followRouting()
	w.followHomes()
	if keys := w.deferred; !time.Now().Before(w.graceEnd) {
		w.deferred = nil
		w.checkKeys(keys)
	}
	if w.ticks++; w.ticks%ticksPerHeartbeat == 0 {
		w.sendHeartbeats()
	}
	if w.ticks%(ticksPerHeartbeat*heartbeatsPerExpiry) == 0 {
		w.checkKeys(w.leader.ForgetSilentNodes())
	}
}

// sendHeartbeats tells the leaders that this node's clients still wait.
func (w *Queues) sendHeartbeats() { w.sendUpdates(w.clients.TakeUpdates(true)) }

// followRouting moves this node's clients to their new leaders, if any may have changed.
func (w *Queues) followRouting() {
	if now := w.currentRouting(); now.ring != w.routing.ring || !maps.Equal(now.health, w.routing.health) {
		w.previous, w.routing, w.graceEnd = w.routing, now, time.Now().Add(failoverGrace)
		w.clients.Reroute()
	}
}

// followHomes ends the waits of clients that can no longer pop in this site, so that they go to the new
// home. It runs at every tick, because a client may join the queues just after the ring has changed.
func (w *Queues) followHomes() {
	r := w.router.Ring()
	if !r.IsRestricted() {
		return
	}
	w.clients.RefuseWriters(func(db uint8) error {
		if home, moving := r.Home(db); moving && home == r.Site() {
			return nil
		}
		return r.CheckWrite(db)
	})
}

// isFailingOver reports whether this node has just begun to lead a slot in place of its first
// owner, and may not know all of its waiting clients yet.
func (w *Queues) isFailingOver(slot uint16) bool {
	r := w.router.Ring()
	if r == nil {
		return false
	}
	if owners := r.Lookup(slot).Owners; len(owners) == 0 || owners[0] == w.router.Self() {
		return false
	}
	w.followRouting()
	return time.Now().Before(w.graceEnd) && !w.previous.leads(w.router.Self(), slot)
}

func (w *Queues) currentRouting() (s routingState) {
	v := w.router.View()
	if s.ring = v.Ring; s.ring == nil {
		return s
	}
	s.health = map[string]route.Health{}
	for _, m := range s.ring.Members() {
		s.health[m.Name] = w.router.StatusIn(&v, m.Name).Health()
	}
	return s
}

// checkKeys reads keys from the local replica, and wakes the clients that may find something in
// them.
func (w *Queues) checkKeys(keys []waitq.Key) {
	if len(keys) == 0 {
		return
	}
	w.replica.OnKeyChange(w.keyChanged) // before the keys are read, so that no change is missed
	wakeups := map[string][]waitq.Wakeup{}
	for _, k := range keys {
		if w.isFailingOver(k.Slot) {
			w.deferred = append(w.deferred, k)
			continue
		}
		key := wire.Key{Slot: k.Slot, DB: k.DB, Key: []byte(k.Name)}
		cell, err := w.replica.GetShallow(key)
		if err == nil && !cell.IsHead() {
			cell, err = w.replica.GetWithHints(key)
		}
		if err != nil {
			continue // the key's writer gets the error
		}
		for _, wakeup := range w.leader.Wakeups(k, waitq.StateOf(cell, w.opts.Now().UnixMilli())) {
			wakeups[wakeup.Node] = append(wakeups[wakeup.Node], wakeup)
		}
	}
	for node, all := range wakeups {
		w.sendWakeups(node, all)
	}
}

// HasWaiters reports whether some client waits for a key that this node leads.
func (w *Queues) HasWaiters() bool { return w.leader.HasWaiters() }
