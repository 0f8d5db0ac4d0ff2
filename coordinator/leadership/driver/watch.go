package driver

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// watchInterval is how often a node looks for peers that it does not reach, and checks its relays.
	watchInterval = 200 * time.Millisecond
	// maxInquiryPause is the longest time between two questions about a peer that no witness reaches.
	maxInquiryPause = 8 * time.Second
	// maxWitnesses bounds the messages of one question in a large cluster.
	maxWitnesses = 4
	// connectPatience bounds the wait for a peer that is starting or stopping.
	connectPatience = time.Second
)

// seen is what the machine has been told about this node's surroundings.
type seen struct {
	ring       atomic.Pointer[ring.Ring]
	contact    atomic.Int64 // see [peer.Peers.ContactEpoch]
	met        sync.Map     // the peers that this process has been connected to
	connecting sync.Map     // since when a peer has been running, but not up: time.Time
}

// owners is a ring as the machine sees it.
type owners struct {
	ring *ring.Ring
	id   uint64
}

func ownersOf(r *ring.Ring) owners {
	id := xxhash.New()
	for _, s := range r.Ranges() {
		fmt.Fprintln(id, s.Range, s.Preference.Owners, s.Preference.Pending)
	}
	return owners{r, id.Sum64()}
}

func (o owners) ID() uint64                  { return o.id }
func (o owners) Members() []string           { return o.ring.Names() }
func (o owners) NumSlots() int               { return ring.Slots }
func (o owners) Owners(slot uint16) []string { return o.ring.Lookup(slot).Owners }

// Term returns this node's term. It is right also for the first goroutine that wakes from a pause.
func (n *Node) Term() leadership.Term {
	n.refresh()
	return n.Terms().Own
}

// refresh tells the machine what has changed. Every command calls it, so it takes no lock unless something has.
func (n *Node) refresh() {
	direct := n.router.Direct()
	if n.seen.ring.Load() == n.router.Ring() && n.seen.contact.Load() == direct.ContactEpoch() && !slices.ContainsFunc(n.Terms().Absent, n.isBack) {
		return
	}
	n.CheckUpgrade()
	var events []leadership.Event
	n.mu.Lock()
	r, contact := n.router.Ring(), direct.ContactEpoch()
	if r != n.seen.ring.Load() && r != nil {
		events = append(events, leadership.RingChanged{Ring: ownersOf(r)})
	}
	if contact != n.seen.contact.Load() {
		events = append(events, leadership.EndTerm{})
	}
	for _, node := range n.Terms().Absent {
		if n.isBack(node) {
			events = append(events, leadership.Returned{Node: node})
		}
	}
	later := n.stepLocked(events)
	n.seen.ring.Store(r) // only now may other commands pass
	n.seen.contact.Store(contact)
	n.mu.Unlock()
	for _, do := range later {
		do()
	}
}

// PeerConnected reports a new connection to a peer. A node that is just joining has led no slot, so it holds up no write
// here (invariant: planned changes).
func (n *Node) PeerConnected(node string) {
	n.CheckUpgrade()
	_, met := n.seen.met.LoadOrStore(node, true)
	if r := n.router.Ring(); met || r == nil || r.Owned()[node] > 0 {
		n.Step(leadership.Connected{})
	}
}

func (n *Node) isBack(node string) bool { return n.router.Direct().Up(node) && !n.hasResigned(node) }

// hasResigned reports whether a peer is ejected, and leads no slot. Without a connection that may be old news.
func (n *Node) hasResigned(node string) bool {
	return n.router.Direct().Up(node) && n.router.Status(node).Service == outlier.Resigned
}

// isSuspected reports whether a peer is unlikely to answer on its own connection.
func (n *Node) isSuspected(node string) bool {
	direct := n.router.Direct()
	return !direct.Up(node) && direct.Presence(node) != peer.Running
}

// isConnecting reports whether a peer has just begun to start or to stop. A former member is not dialled again, although it may
// stay connected to serve its last clients.
func (n *Node) isConnecting(node string) bool {
	if n.router.Direct().Up(node) || n.isSuspected(node) || n.router.Ring().IsFormer(node) {
		n.seen.connecting.Delete(node)
		return false
	}
	since, _ := n.seen.connecting.LoadOrStore(node, time.Now())
	return time.Since(since.(time.Time)) < connectPatience
}

// otherMembers returns the members that follow this node by name, and then those before it.
func (n *Node) otherMembers() []string {
	r := n.router.Ring()
	if r == nil {
		return nil
	}
	at := slices.Index(r.Names(), n.router.Self())
	return slices.Concat(r.Names()[at+1:], r.Names()[:max(at, 0)])
}

// isAlone reports whether it is in vain to wait for a witness.
func (n *Node) isAlone() bool {
	return !slices.ContainsFunc(n.otherMembers(), func(node string) bool { return n.router.Direct().Up(node) || n.isConnecting(node) })
}

func (n *Node) witnessesOf(subject string) []string {
	all := slices.DeleteFunc(n.otherMembers(), func(node string) bool { return node == subject || !n.router.Direct().Up(node) })
	return all[:min(len(all), maxWitnesses)]
}

// IsAbsent reports whether a witness misses a peer too. It waits for their verdict if it has none.
func (n *Node) IsAbsent(node string) bool {
	n.refresh()
	if !n.Terms().IsAbsent(node) && !n.router.Direct().Up(node) {
		<-n.suspect(node)
	}
	return n.Terms().IsAbsent(node)
}

func (n *Node) suspect(node string) (verdict <-chan struct{}) {
	n.mu.Lock()
	if n.mu.verdicts[node] == nil {
		n.mu.verdicts[node] = make(chan struct{})
	}
	verdict = n.mu.verdicts[node]
	n.mu.Unlock()
	n.Step(leadership.Suspect{Node: node, Witnesses: n.witnessesOf(node)})
	return verdict
}

// Run introduces a newcomer, finds relays, claims the slots of slow nodes and recalls the slots of outsiders, until ctx ends.
func (n *Node) Run(ctx context.Context) {
	if n.IsNewcomer() {
		var introduction sync.WaitGroup
		defer introduction.Wait()
		introduction.Go(func() { n.introduce(ctx) })
	}
	watch, recall := time.NewTicker(watchInterval), time.NewTicker(wire.MaxMessageAge)
	defer watch.Stop()
	defer recall.Stop()
	outages := map[string]*outage{}
	var slow []string
	for {
		select {
		case <-watch.C:
			n.CheckUpgrade()
			n.watchPeers(outages)
			n.releaseStalePromises()
			slow = n.followSlowNodes(slow)
		case <-recall.C:
			n.Step(leadership.Recall{})
		case <-ctx.Done():
			n.stopped.Store(true)
			return
		}
	}
}

// outage is a time in which the connection to a peer is not up.
type outage struct {
	began, nextInquiry time.Time
	logged             bool
}

// watchPeers asks the witnesses about the members that this node does not reach. No claim would do that at a node that
// only forwards commands, which has to find the same leaders as the others.
func (n *Node) watchPeers(outages map[string]*outage) {
	n.refresh()
	n.router.DropIdleRelays()
	down := slices.DeleteFunc(n.otherMembers(), func(node string) bool { return n.isConnecting(node) || n.router.Direct().Up(node) })
	for node, o := range outages {
		if slices.Contains(down, node) || n.router.RelayTo(node) != "" {
			continue
		}
		delete(outages, node)
		if o.logged && n.router.Direct().Up(node) {
			n.log.Info("the link to another node works again, and needs no relay", "node", node)
		}
	}
	now := time.Now()
	for _, node := range down {
		if outages[node] == nil {
			outages[node] = &outage{began: now}
		}
		o, via := outages[node], n.router.RelayTo(node)
		if via != "" && !o.logged && now.Sub(o.began) >= connectPatience {
			o.logged = true
			n.log.Warn("the link to another node is cut: a third node relays the requests", "node", node, "via", via)
		}
		if !n.Terms().IsAbsent(node) || !now.Before(o.nextInquiry) {
			o.nextInquiry = now.Add(min(now.Sub(o.began)/4, maxInquiryPause))
			n.suspect(node)
		}
	}
}
