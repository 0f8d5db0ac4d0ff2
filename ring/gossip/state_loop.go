package gossip

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring"
)

// persistRetry is the pause after the store failed.
const persistRetry = time.Second

// stateLoop owns what this node knows about its cluster. Once run has begun, only its goroutine
// touches the state.
type stateLoop struct {
	g        *Gossip
	delegate *delegate // nil before Run

	history *ring.History // nil until joined
	ring    *ring.Ring
	rings   ring.Replayer // of this cluster's histories
	offer   *ring.History // the history that others offer, until joined
	backlog *ring.History // events that could not be stored; retried later
	voter   voter         // until joined

	metas          map[string]Meta               // last known, of this cluster's nodes; until joined, of all
	addrs          map[string]memberlist.Address // where memberlist reaches them
	alive          map[string]bool
	persisted      []byte          // the members, as stored
	publishedMetas map[string]Meta // the members, as published; nil when that is out of date
}

func newStateLoop(g *Gossip) *stateLoop {
	return &stateLoop{g: g, rings: g.opts.replayed.Clone(), metas: map[string]Meta{}, addrs: map[string]memberlist.Address{}, alive: map[string]bool{}}
}

// run handles the inbox and the work of other goroutines, until ctx ends or this node loses its
// membership.
func (k *stateLoop) run(ctx context.Context) error {
	defer close(k.g.stopped)
	var again <-chan time.Time
	for {
		var fail error
		select {
		case <-ctx.Done():
			return nil
		case w := <-k.g.work:
			w.done <- w.do(k)
			fail = k.checkStillMember()
		case <-k.g.inbox.signal:
			fail = k.processInbox()
		case <-again:
			fail = k.processInbox()
		}
		if fail != nil {
			return fail
		}
		again = nil
		if k.backlog != nil {
			again = time.After(persistRetry)
		}
	}
}

// checkStillMember returns an error if this node has lost its membership.
func (k *stateLoop) checkStillMember() error {
	if k.ring == nil {
		return nil
	}
	return checkMembership(k.ring, k.g.self)
}

// processInbox applies what memberlist's callbacks left in the inbox.
func (k *stateLoop) processInbox() error {
	nodes, h := k.g.inbox.drain()
	changed := false
	for name, n := range nodes {
		changed = k.applyNodeUpdate(name, n) || changed
	}
	if k.history == nil {
		if offer, err := k.offer.Merge(h); err == nil {
			k.offer = offer
		}
		return nil
	}
	if changed {
		if k.publishedMetas == nil { // more has changed than who is alive
			k.persistMembers()
		}
		k.publish()
	}
	next, err := k.backlog.Merge(h)
	if err != nil {
		next = h // the backlog is of another cluster: drop it
	}
	k.backlog = nil
	if next.Len() == 0 {
		return nil
	}
	if _, err := k.merge(next); err != nil {
		k.g.log.Warn("cannot merge membership events", "err", err)
		if k.storeFailed(next) {
			k.backlog = next
		}
	}
	return k.checkStillMember()
}

// storeFailed reports whether h can be merged: if so, only the store can have refused it.
func (k *stateLoop) storeFailed(h *ring.History) bool {
	next, err := k.history.Merge(h)
	if err == nil {
		_, err = k.rings.Replay(next)
	}
	return err == nil
}

// applyNodeUpdate applies what memberlist said of a node, and reports whether that is new.
// Memberlist says it only once, so a node that has not joined yet records the nodes of all
// clusters.
func (k *stateLoop) applyNodeUpdate(name string, n nodeUpdate) bool {
	m, err := DecodeMeta(n.meta)
	if err != nil || m.Name != name || k.history != nil && m.Cluster != k.history.Cluster() {
		return false
	}
	old, known := k.metas[name]
	if !known && len(k.metas) >= maxNodes {
		return false
	}
	flips := k.alive[name] != n.alive
	if !known || old != m {
		k.publishedMetas = nil
	}
	k.metas[name], k.addrs[name], k.alive[name] = m, n.addr, n.alive
	if _, member := k.ring.Member(name); member && flips {
		switch {
		case !n.alive && k.g.opts.Left != nil && k.g.opts.Left(name):
			k.g.log.Info("a member has stopped", "name", name)
		case !n.alive:
			k.g.log.Warn("a member is down", "name", name)
		case known:
			k.g.log.Info("a member is up again", "name", name)
		default:
			k.g.log.Debug("a member is up", "name", name) // the connection to it is logged anyway
		}
	}
	return !known || old != m || flips
}

// forgetForeignNodes forgets the nodes of all clusters but one.
func (k *stateLoop) forgetForeignNodes(cluster uint64) {
	for name, m := range k.metas {
		if m.Cluster != cluster {
			delete(k.metas, name)
			delete(k.addrs, name)
			delete(k.alive, name)
		}
	}
}

// add appends an event of this node.
func (k *stateLoop) add(e ring.Event) error {
	if k.history == nil {
		return ErrNotJoined
	}
	if e.ID == 0 {
		e.ID = ring.EventID(randomID())
	}
	if e.Time == 0 {
		e.Time = k.g.opts.Clock.Now() // the clock has observed the whole history
	}
	e.Slots = ring.JoinRanges(e.Slots)
	h, err := ring.NewHistory(e)
	if err != nil {
		return err
	}
	_, err = k.merge(h)
	return err
}

// merge adds h to the history, and broadcasts the events that are new.
func (k *stateLoop) merge(h *ring.History) (changed bool, err error) {
	missing := k.history.Missing(h)
	next, err := k.history.Merge(h)
	if err != nil || next == k.history {
		return false, err
	}
	if err := k.commit(next); err != nil {
		return false, err
	}
	k.broadcast(missing)
	return true, nil
}

// commit makes h the history: persisted first, then published.
func (k *stateLoop) commit(h *ring.History) error {
	r, err := k.rings.Replay(h)
	if err != nil {
		return err
	}
	if err := k.g.opts.Store.PutMeta(historyKey, h.Encoded()); err != nil {
		return fmt.Errorf("store the cluster's history: %w", err)
	}
	k.g.opts.Clock.Observe(h.Latest())
	k.logLostDisks(r)
	k.install(h, r)
	k.persistMembers()
	return nil
}

// logLostDisks logs the members that have another data directory in the next ring than in the present one.
func (k *stateLoop) logLostDisks(next *ring.Ring) {
	for _, was := range k.ring.Members() {
		if now, ok := next.Member(was.Name); ok && now.Actor != was.Actor && was.Name != k.g.self.Name {
			k.g.log.Warn("a member is back without its data: its keys have one copy less until it has fetched them from the other nodes", "name", was.Name)
		}
	}
}

// broadcast starts to send events to all members.
func (k *stateLoop) broadcast(events []ring.Event) {
	for i := range events {
		h, err := ring.NewHistory(events[i])
		if err != nil {
			continue
		}
		b := encodeState(k.history.Cluster(), h)
		if len(b) <= maxBroadcast {
			k.g.queue.QueueBroadcast(eventBroadcast(b))
			continue
		}
		select {
		case k.g.bigEvents <- b:
		default: // push/pull will carry it
		}
	}
}

// liveAddresses returns memberlist's addresses of the other live members.
func (k *stateLoop) liveAddresses() []memberlist.Address {
	var out []memberlist.Address
	for name, addr := range k.addrs {
		if k.alive[name] {
			out = append(out, addr)
		}
	}
	return out
}

// install makes h, which is persisted already, the published history.
func (k *stateLoop) install(h *ring.History, r *ring.Ring) {
	if k.history == nil {
		k.forgetForeignNodes(h.Cluster())
	}
	k.history, k.ring, k.publishedMetas = h, r, nil
	k.g.self.Cluster = h.Cluster()
	k.publish()
	if _, ok := r.Member(k.g.self.Name); !ok {
		return
	}
	select {
	case <-k.g.joined:
	default:
		close(k.g.joined)
	}
}

// publish replaces the view and wakes everybody who waits for a change.
func (k *stateLoop) publish() {
	v := View{Ring: k.ring, History: k.history, Members: k.members(), Alive: map[string]bool{}}
	for _, m := range k.ring.Members() {
		v.Alive[m.Name] = k.alive[m.Name] || m.Name == k.g.self.Name
	}
	old := k.g.published.Swap(&published{view: v, changed: make(chan struct{})})
	close(old.changed)
}

// members returns the metadata of the ring's members, not to be changed.
func (k *stateLoop) members() map[string]Meta {
	if k.publishedMetas != nil {
		return k.publishedMetas
	}
	out := map[string]Meta{}
	for _, m := range k.ring.Members() {
		if meta, ok := k.metas[m.Name]; ok {
			out[m.Name] = meta
		}
	}
	if k.ring != nil {
		out[k.g.self.Name] = k.g.self
	}
	k.publishedMetas = out
	return out
}

// persistMembers stores the members' metadata. Without it a restarted node finds them at their
// older addresses, or through its seeds, so a failure is only a warning.
func (k *stateLoop) persistMembers() {
	b, err := encodeMembers(k.members())
	if err == nil && bytes.Equal(b, k.persisted) {
		return
	}
	if err == nil {
		err = k.g.opts.Store.PutMeta(membersKey, b)
	}
	if err != nil {
		k.g.log.Warn("cannot store the members' addresses", "err", err)
		return
	}
	k.persisted = b
}

// publishSelf gives memberlist the current metadata of this node.
func (k *stateLoop) publishSelf() error {
	if err := k.delegate.setSelf(k.g.self); err != nil {
		return err
	}
	if k.ring != nil {
		k.publishedMetas = nil // it has this node
		k.persistMembers()
		k.publish()
	}
	return nil
}
