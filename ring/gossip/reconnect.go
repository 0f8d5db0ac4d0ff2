package gossip

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/ring/gossip/transport"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// How often other nodes are dialled.
const (
	reconnectEvery       = 500 * time.Millisecond // between two checks for members that are not alive
	reconnectMin         = 500 * time.Millisecond // before such a member is tried again, at first
	reconnectMax         = 4 * time.Second        // the longest backoff for such a member
	reconnectFanout      = 8                      // addresses tried at once, and members in one check
	largeCluster         = 32                     // members: with more of them, each tries fewer, and less often
	unknownSeedEvery     = 30 * time.Second       // between two tries of a seed that is not a member
	announcePeriod       = 10 * time.Second       // for so long after a start, the node announces itself to other members
	announceOneIn        = 5                      // above largeCluster members, only one in this many checks does so
	updateLimit          = 500 * time.Millisecond
	accidentalClusterAge = 10 * time.Minute // a younger single-node cluster yields to one that has a member of its name
)

// joiner gets this node into its cluster, and reconnects it to members that it has lost.
// Memberlist forgets dead nodes, and so would never heal a long network partition.
type joiner struct {
	g        *Gossip
	list     *memberlist.Memberlist
	link     *transport.Transport
	delegate *delegate
	founder  *founder
	reported map[uint64]time.Time // other clusters, by when they were logged

	complete       *View // the view in which no member was missing, and all seeds were members
	warnedNotAlone bool
	announcing     chan struct{} // a semaphore around memberlist's UpdateNode, which is not safe for concurrent use
}

func (j *joiner) run(ctx context.Context) error {
	if j.g.View().Ring == nil {
		s := seedFinder{joiner: j}
		if err := s.run(ctx); err != nil || ctx.Err() != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { j.announceRequiredVersion(ctx); return nil })
	group.Go(func() error { return j.reconnect(ctx) })
	return group.Wait()
}

// dial exchanges all state with the node at an address. It returns the address that the
// name stood for.
func (j *joiner) dial(ctx context.Context, to string) (addr string, err error) {
	addrs, err := j.g.resolveAll(ctx, to)
	if err != nil {
		return "", err
	}
	if addr = j.pickAddr(addrs); addr == "" {
		return "", fmt.Errorf("%s is this node itself", to)
	}
	_, err = j.list.Join([]string{addr})
	j.g.secretMismatches.record(addr, err)
	return addr, err
}

// pickAddr returns one of the addresses of a host name at random, "" if it has only this node's.
// It prefers those at which no live node is known: a lost member may be back at one of them.
func (j *joiner) pickAddr(addrs []string) string {
	addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == j.delegate.listen })
	switch len(addrs) {
	case 0:
		return ""
	case 1:
		return addrs[0]
	}
	live := map[string]bool{}
	_ = j.g.onLoop(func(loop *stateLoop) error { // without an answer, any address will do
		for _, a := range loop.liveAddresses() {
			live[a.Addr] = true
		}
		return nil
	})
	rand.Shuffle(len(addrs), func(a, b int) { addrs[a], addrs[b] = addrs[b], addrs[a] })
	return addrs[max(0, slices.IndexFunc(addrs, func(addr string) bool { return !live[addr] }))]
}

// announce makes memberlist spread this node's metadata, if it does not do so yet. Memberlist
// may miss an update when it receives rumours about this node's name at the same time.
func (j *joiner) announce() {
	j.announcing <- struct{}{}
	defer func() { <-j.announcing }()
	if self := j.g.opts.Self.Name; !isListedAlive(j.list, self, j.delegate.NodeMeta(MaxMeta)) {
		if err := j.list.UpdateNode(updateLimit); err != nil {
			j.g.log.Debug("this node's metadata has not reached all members", "err", err)
		}
	}
}

// isListedAlive reports whether memberlist takes a node for alive, and has this metadata.
func isListedAlive(list *memberlist.Memberlist, name string, meta []byte) bool {
	return slices.ContainsFunc(list.Members(), func(n *memberlist.Node) bool {
		return n.Name == name && (meta == nil || bytes.Equal(n.Meta, meta))
	})
}

// retry is when a member that is not alive is tried again.
type retry struct {
	at    time.Time
	pause time.Duration
	addr  string // that the name stood for
}

// reconnect dials members that are down, until ctx ends.
func (j *joiner) reconnect(ctx context.Context) error {
	retries := map[string]retry{}
	started := time.Now()
	for checks := 0; ; checks++ {
		j.raiseRequiredVersion()
		j.announce()
		v := j.g.View()
		j.warnIfNotAlone(v)
		targets := j.dueAddrs(v, retries)
		if time.Since(started) < announcePeriod && (len(v.Alive) <= largeCluster || checks%announceOneIn == 0) {
			targets = append(targets, j.anyAlive(v)...)
		}
		told := len(targets) // known from --join or from members; the rest belong to other clusters
		for _, addr := range j.misdirectedAddrs(v, retries) {
			targets = j.appendIfDue(addr, reconnectMax, retries, targets)
		}
		addrs := make([]string, len(targets))
		group := errgroup.Group{}
		group.SetLimit(reconnectFanout)
		for i, to := range targets {
			group.Go(func() (err error) {
				if addrs[i], err = j.dial(ctx, to); err != nil {
					j.g.log.Debug("cannot reconnect to a member that is down", "addr", to, "err", err)
				}
				return nil
			})
		}
		_ = group.Wait() // none of them fails
		for i, to := range targets {
			r := retries[to]
			r.addr = addrs[i]
			retries[to] = r
		}
		if err := j.checkForeign(ctx, v, addrs[:told], time.Since(started) < announcePeriod); err != nil {
			return err
		}
		if wakeup.Sleep(ctx, reconnectEvery) != nil {
			return nil
		}
	}
}

// dueAddrs returns the addresses to dial now:
//   - members that are down;
//   - all seeds, if no other member is alive;
//   - seeds that are not members: they may be in another cluster, or be new and unaware of
//     this one.
//
// If many members are lost, it returns only a few, different ones each time. That is enough,
// because all members search, and one answer lists all.
func (j *joiner) dueAddrs(v *View, retries map[string]retry) []string {
	if v == j.complete {
		return nil
	}
	var out []string
	alone, missing := true, false
	try := func(addr string, longest time.Duration) { out = j.appendIfDue(addr, longest, retries, out) }
	known := map[string]bool{}
	crowd := max(1, len(v.Alive)/largeCluster)
	longest, width := reconnectMax*time.Duration(crowd), max(1, reconnectFanout/crowd)
	for name, alive := range v.Alive { // in random order
		addr := v.Members[name].GossipAddr
		known[addr] = true
		switch {
		case name == j.g.opts.Self.Name:
		case alive:
			alone = false
			delete(retries, addr)
		default:
			if missing = true; len(out) < width {
				try(addr, longest)
			}
		}
	}
	for _, seed := range j.g.opts.Seeds {
		switch {
		case alone:
			try(seed, reconnectMax)
		case !known[seed]:
			missing = true
			try(seed, unknownSeedEvery)
		}
	}
	if !alone && !missing {
		j.complete = v
	}
	return out
}

// appendIfDue appends an address to those to dial now, if its backoff is over. The backoff
// grows up to longest.
func (j *joiner) appendIfDue(addr string, longest time.Duration, retries map[string]retry, out []string) []string {
	r := retries[addr]
	if addr == "" || slices.Contains(out, addr) || time.Now().Before(r.at) {
		return out
	}
	r.pause = min(max(2*r.pause, reconnectMin), longest)
	r.at = time.Now().Add(jitter(r.pause))
	retries[addr] = r
	return append(out, addr)
}

// anyAlive returns the address of one other live member. After this node restarts at a new
// address, other members first believe it to be alive at the old address. They accept the new
// address only after they have declared the node dead, so the node has to announce it
// repeatedly.
func (j *joiner) anyAlive(v *View) []string {
	for name, alive := range v.Alive { // in random order
		if addr := v.Members[name].GossipAddr; alive && addr != "" && name != j.g.opts.Self.Name {
			return []string{addr}
		}
	}
	return nil
}

// checkForeign logs the foreign clusters that this node has met. If this node is alone in its
// own cluster, it returns a *ForeignError in two cases: the node was just started to join the
// other cluster; or it was started to be alone and the other cluster has a member of its name,
// so this node must have lost its disk. asked are the addresses that were dialled.
func (j *joiner) checkForeign(ctx context.Context, v *View, asked []string, starts bool) error {
	for _, o := range j.delegate.foreignClusters() {
		if len(v.Ring.Everyone()) == 1 {
			joins := starts && slices.ContainsFunc(asked, func(addr string) bool { return slices.Contains(o.addrs, addr) })
			missed := j.g.opts.Alone && j.clusterAge(v) < accidentalClusterAge && j.founder.hasOurName(ctx, o)
			if joins || missed {
				return &ForeignError{Ours: v.History.Cluster(), ForeignCluster: o, HasOurName: missed}
			}
		}
		if at, ok := j.reported[o.Cluster]; !ok || time.Since(at) > logSameEvery {
			j.reported[o.Cluster] = time.Now()
			j.g.log.Error(o.Describe(v))
		}
	}
	return nil
}

// warnIfNotAlone tells the operator once, if a node that was started alone now has other
// members, to start it with --join from now on. Otherwise, if it lost its disk, it would found
// a cluster of its own.
func (j *joiner) warnIfNotAlone(v *View) {
	if n := len(v.Ring.Everyone()); !j.g.opts.Alone || j.warnedNotAlone || n == 1 || len(v.Members) < n {
		return
	}
	var addrs []string
	for _, m := range v.Members {
		addrs = append(addrs, m.GossipAddr)
	}
	slices.Sort(addrs)
	j.warnedNotAlone = true
	j.g.log.Warn("this node is not alone any more: give it --join from its next start on, so that it finds the others if its disk is lost", "join", strings.Join(addrs, ","))
}

// clusterAge returns how long ago the cluster was founded.
func (j *joiner) clusterAge(v *View) time.Duration {
	return time.Duration(j.g.opts.Clock.Now().Millis()-v.History.Events()[0].Time.Millis()) * time.Millisecond
}

// jitter returns d plus or minus a quarter.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2) }
