package route

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// probeEvery is the interval between the probes of a degraded node's disk, and the time
	// limit of a probe.
	probeEvery = 250 * time.Millisecond
	// FairWait is the least time that a call must have had before its timeout counts against
	// the node.
	FairWait = MaxHedgeDelay
)

// degradedSet is a circuit breaker for nodes that can be reached but cannot store, because
// their disk is full, fails or hangs. Until such a node answers a probe, it is neither chosen
// to run commands nor counted on for a copy. Unreachable nodes are not in the set: Peers.Up
// reports those.
//
// This node, "", is in the set for probeEvery after its replica has refused a batch, and then
// simply tries again.
type degradedSet struct {
	added chan struct{} // capacity 1; a token says that a node was added

	mu    sync.Mutex                             // held to replace nodes
	nodes atomic.Pointer[map[string]degradation] // copy on write
}

// degradation is the state of one degraded node.
type degradation struct {
	probeAt time.Time
	// confirmed: the node has refused to store, or has failed a probe. A write that has only timed
	// out does not prove that: the node may be busy.
	confirmed bool
}

func (h *degradedSet) init() {
	h.added = make(chan struct{}, 1)
	h.nodes.Store(&map[string]degradation{})
}

// contains reports whether the node is degraded. It never blocks.
func (h *degradedSet) contains(node string) bool {
	nodes := *h.nodes.Load()
	if len(nodes) == 0 {
		return false
	}
	d, ok := nodes[node]
	return ok && (node != "" || time.Now().Before(d.probeAt))
}

// isConfirmed reports whether the node is degraded, and is known not to be merely busy.
func (h *degradedSet) isConfirmed(node string) bool {
	return (*h.nodes.Load())[node].confirmed && h.contains(node)
}

// count returns how many other nodes are degraded.
func (h *degradedSet) count() (n int) {
	for node := range *h.nodes.Load() {
		if node != "" {
			n++
		}
	}
	return n
}

// update replaces the set by an edited copy.
func (h *degradedSet) update(edit func(map[string]degradation)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	nodes := maps.Clone(*h.nodes.Load())
	edit(nodes)
	h.nodes.Store(&nodes)
}

// add marks a node as degraded, and reports whether it was not before.
func (h *degradedSet) add(node string, now time.Time, confirmed bool) (isNew bool) {
	if d, known := (*h.nodes.Load())[node]; known && node != "" && (d.confirmed || !confirmed) {
		return false
	}
	h.update(func(nodes map[string]degradation) {
		d, known := nodes[node]
		if d.probeAt, d.confirmed = now.Add(probeEvery), confirmed || d.confirmed; !d.confirmed {
			d.probeAt = now // writes wait for the outcome
		}
		nodes[node], isNew = d, !known
	})
	wakeup.Signal(h.added)
	return isNew
}

// remove marks a node as able to store again.
func (h *degradedSet) remove(node string) {
	h.update(func(nodes map[string]degradation) { delete(nodes, node) })
}

// confirm records that a node has failed a probe, if it is still degraded.
func (h *degradedSet) confirm(node string) {
	h.update(func(nodes map[string]degradation) {
		if d, ok := nodes[node]; ok {
			nodes[node] = degradation{d.probeAt, true}
		}
	})
}

// dueProbes returns the nodes to probe now, and when the next probe is due: the zero time if no
// node is degraded.
func (h *degradedSet) dueProbes(now time.Time) (probe []string, next time.Time) {
	h.update(func(nodes map[string]degradation) {
		for node, d := range nodes {
			over := !d.probeAt.After(now)
			if node == "" && over {
				delete(nodes, node)
				continue
			}
			if over {
				probe = append(probe, node)
				d.probeAt = now.Add(probeEvery)
				nodes[node] = d
			}
			if next.IsZero() || d.probeAt.Before(next) {
				next = d.probeAt
			}
		}
	})
	return probe, next
}

// PeerName returns "" for this node's own name, and any other name as it is.
func (rt *Router) PeerName(node string) string {
	if node == rt.opts.Self {
		return ""
	}
	return node
}

// Bypassed reports whether a fallback may take a node's place in a quorum: the node is silent, or
// is known not to store. Any other node is waited for, however busy it is.
func (rt *Router) Bypassed(node string) bool {
	at := rt.PeerName(node)
	return at != "" && !rt.peers.Up(at) || rt.degraded.isConfirmed(at)
}

// MayBeOverload reports whether a healthy node can cause an error of a request by being busy.
func MayBeOverload(err error) bool {
	return errors.Is(err, peer.ErrTimeout) || errors.Is(err, peer.ErrOverloaded) || peer.CodeOf(err) == peer.CodeOverloaded
}

// Progressing reports whether a node that has yet to acknowledge a write is merely busy: it has
// completed other writes lately.
func (rt *Router) Progressing(node string, now time.Time) bool {
	return rt.WriteWindow(node).progressing(now)
}

// HedgeDelay returns after how long a node's answer to a request of a kind counts as late.
func (rt *Router) HedgeDelay(node string, kind uint8) time.Duration {
	e := rt.latencies.get(node, kind)
	return e.hedgeDelay()
}

// WriteWindow returns the admission window for the writes of this node's clients to a node.
func (rt *Router) WriteWindow(node string) *Window {
	return rt.windows.forClients(rt.PeerName(node), peer.KindApply)
}

// Observe records how long a peer took to answer a request, and degrades the peer if the error
// shows that it cannot store. It ignores a request that was never sent, and a timeout while
// this process was paused. A peer that is down is not degraded.
func (rt *Router) Observe(node string, kind uint8, sent time.Time, err error) {
	if err != nil && (peer.NotSent(err) || errors.Is(err, peer.ErrTimeout) && rt.pausedSince(sent)) {
		return
	}
	took := time.Since(sent)
	rt.latencies.observe(node, kind, took)
	if err != nil && kind != peer.KindRead && cannotStore(err, took) && rt.peers.Up(node) {
		rt.Degrade(node, err)
	}
}

func (rt *Router) pausedSince(t time.Time) bool {
	return rt.opts.PausedSince != nil && rt.opts.PausedSince(t)
}

// cannotStore reports whether the failure of a write shows that its node cannot store.
func cannotStore(err error, took time.Duration) bool {
	code := peer.CodeOf(err)
	return code == peer.CodeRefused || code == peer.CodeFailed || errors.Is(err, peer.ErrTimeout) && took >= FairWait
}

// Degrade marks a node as unable to store, until it answers a probe; "" is this node.
func (rt *Router) Degrade(node string, why error) {
	if rt.degraded.add(node, time.Now(), !errors.Is(why, peer.ErrTimeout)) && node != "" {
		rt.Counters.TimesDegraded.Add(1)
		rt.log.Warn("node is degraded: it cannot store, and is avoided until it answers a probe", "node", node, "err", why)
	}
}

// Run probes the disks of degraded nodes until ctx ends.
func (rt *Router) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		next := rt.probeDue(time.Now())
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
		select {
		case <-timer.C:
		case <-rt.degraded.added:
		case <-ctx.Done():
			return
		}
	}
}

func (rt *Router) probeDue(now time.Time) (next time.Time) {
	nodes, next := rt.degraded.dueProbes(now)
	for _, node := range nodes {
		if !rt.peers.Up(node) { // it is probed once it is back, or forgotten if it has left the cluster
			if _, member := rt.Ring().Member(node); !member {
				rt.degraded.remove(node)
			}
			continue
		}
		rt.peers.Call(node, peer.Foreground, peer.KindProbe, nil, now.Add(probeEvery), func(r peer.Reply) {
			if r.Err == nil {
				rt.degraded.remove(node)
				rt.log.Info("degraded node can store again", "node", node)
			} else if cannotStore(r.Err, probeEvery) {
				rt.degraded.confirm(node)
			}
		})
	}
	return next
}

// IsDegraded reports whether a node is degraded or ejected; "" is this node. It never blocks.
func (rt *Router) IsDegraded(node string) bool {
	return rt.degraded.contains(node) || rt.IsEjected(node)
}

// IsEjected reports whether a node fails in part, and takes no slot; "" is this node.
func (rt *Router) IsEjected(node string) bool {
	return rt.opts.Outliers.State(node) != outlier.InService
}

// HasResigned reports whether an ejected node is known to lead no slot.
func (rt *Router) HasResigned(node string) bool {
	return rt.opts.Outliers.State(node) == outlier.Resigned
}

// Ejection returns this node's own ejection, which is zero while it is in service.
func (rt *Router) Ejection() outlier.Ejection { return rt.opts.Outliers.Own() }

// EjectedError returns the error of a command that this node does not begin because it is ejected.
func (rt *Router) EjectedError() error {
	return &NoQuorumError{Op: "ejected", Why: rt.Ejection().Reason}
}

// DegradedPeers returns how many other nodes are degraded.
func (rt *Router) DegradedPeers() int { return rt.degraded.count() }

// AppendHedgeDelays appends to dst the HedgeDelay of each of nodes.
func (rt *Router) AppendHedgeDelays(dst []time.Duration, kind uint8, nodes ...string) []time.Duration {
	return rt.latencies.appendHedgeDelays(dst, kind, nodes...)
}
