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
	// unnamedSite is a member of a site that had no name while this node waited for its own site.
	unnamedSite string

	metas          map[string]Meta               // last known, of this cluster's nodes; until joined, of all
	addrs          map[string]memberlist.Address // where memberlist reaches them
	alive          map[string]bool
	overruled      map[string]bool // see overrules
	persisted      []byte          // the members, as stored
	publishedMetas map[string]Meta // the members, as published; nil when that is out of date
}

func newStateLoop(g *Gossip) *stateLoop {
	return &stateLoop{g: g, rings: g.opts.replayed.Clone(), metas: map[string]Meta{}, addrs: map[string]memberlist.Address{}, alive: map[string]bool{}, overruled: map[string]bool{}}
}

// run handles the inbox and the work of other goroutines, until ctx ends or this node loses its
// membership.
func (loop *stateLoop) run(ctx context.Context) error {
	defer close(loop.g.stopped)
	var again <-chan time.Time
	for {
		var fail error
		select {
		case <-ctx.Done():
			return nil
		case w := <-loop.g.work:
			w.done <- w.do(loop)
			fail = loop.checkStillMember()
		case <-loop.g.inbox.signal:
			fail = loop.processInbox()
		case <-again:
			fail = loop.processInbox()
		}
		if fail != nil {
			return fail
		}
		again = nil
		if len(loop.overruled) > 0 {
			again = time.After(gossipInterval)
		} else if loop.backlog != nil {
			again = time.After(persistRetry)
		}
	}
}

// checkStillMember returns an error if this node has lost its membership.
func (loop *stateLoop) checkStillMember() error {
	if loop.ring == nil {
		return nil
	}
	return loop.checkMembership(loop.ring)
}

// processInbox applies what memberlist's callbacks left in the inbox.
func (loop *stateLoop) processInbox() error {
	nodes, h := loop.g.inbox.drain()
	changed := loop.endOverruling()
	for name, n := range nodes {
		changed = loop.applyNodeUpdate(name, n) || changed
	}
	if loop.history == nil {
		if offer, err := loop.offer.Merge(h); err == nil {
			loop.offer = offer
		}
		return nil
	}
	if changed {
		if loop.publishedMetas == nil { // more has changed than who is alive
			loop.persistMembers()
		}
		loop.publish()
	}
	next, err := loop.backlog.Merge(h)
	if err != nil {
		next = h // the backlog is of another cluster: drop it
	}
	loop.backlog = nil
	if next.Len() == 0 {
		return nil
	}
	if _, err := loop.merge(next); err != nil {
		loop.g.log.Warn("cannot merge membership events", "err", err)
		if loop.storeFailed(next) {
			loop.backlog = next
		}
	}
	return loop.checkStillMember()
}

// storeFailed reports whether a failed merge of h was the store's fault, that is, whether h
// itself can be merged.
func (loop *stateLoop) storeFailed(h *ring.History) bool {
	next, err := loop.history.Merge(h)
	if err == nil {
		_, err = loop.rings.Replay(next)
	}
	return err == nil
}

// applyNodeUpdate applies what memberlist said of a node, and reports whether that is new.
// Memberlist says it only once, so a node that has not joined yet records the nodes of all
// clusters.
func (loop *stateLoop) applyNodeUpdate(name string, n nodeUpdate) bool {
	m, err := DecodeMeta(n.meta)
	if err != nil || m.Name != name || loop.history != nil && m.Cluster != loop.history.Cluster() {
		return false
	}
	old, known := loop.metas[name]
	if !known && len(loop.metas) >= maxNodes {
		return false
	}
	flips := loop.alive[name] != n.alive
	if !known || old != m {
		loop.publishedMetas = nil
	}
	loop.metas[name], loop.addrs[name], loop.alive[name] = m, n.addr, n.alive
	if flips && loop.ring.SiteOf(name) != nil && !loop.overrules(name) {
		loop.logLiveness(name, known)
	}
	return !known || old != m || flips
}

// logLiveness logs that a member has gone down or come up. known says that it was heard of before.
func (loop *stateLoop) logLiveness(name string, known bool) {
	switch alive := loop.alive[name]; {
	case !alive && loop.g.opts.Left != nil && loop.g.opts.Left(name):
		loop.g.log.Info("a member has stopped", "name", name)
	case !alive:
		loop.g.log.Warn("a member is down", "name", name)
	case known:
		loop.g.log.Info("a member is up again", "name", name)
	default:
		loop.g.log.Debug("a member is up", "name", name) // the connection to it is logged anyway
	}
}

// forgetForeignNodes forgets the nodes of all clusters but one.
func (loop *stateLoop) forgetForeignNodes(cluster uint64) {
	for name, m := range loop.metas {
		if m.Cluster != cluster {
			delete(loop.metas, name)
			delete(loop.addrs, name)
			delete(loop.alive, name)
		}
	}
}

// add appends an event of this node.
func (loop *stateLoop) add(e ring.Event) error {
	if loop.history == nil {
		return ErrNotJoined
	}
	if e.ID == 0 {
		e.ID = ring.EventID(randomID())
	}
	if e.Time == 0 {
		e.Time = loop.g.opts.Clock.Now() // the clock has observed the whole history
	}
	e.Slots = ring.JoinRanges(e.Slots)
	h, err := ring.NewHistory(e)
	if err != nil {
		return err
	}
	_, err = loop.merge(h)
	return err
}

// merge adds h to the history, and broadcasts the events that are new.
func (loop *stateLoop) merge(h *ring.History) (changed bool, err error) {
	next, err := loop.history.Merge(h)
	if err != nil || next == loop.history {
		return false, err
	}
	missing := loop.history.Missing(next)
	if err := loop.commit(next); err != nil {
		return false, err
	}
	loop.broadcast(missing)
	return true, nil
}

// commit makes h the history: persisted first, then published.
func (loop *stateLoop) commit(h *ring.History) error {
	r, err := loop.replay(h)
	if err != nil {
		return err
	}
	if err := loop.g.opts.Store.PutMeta(historyKey, h.Encoded()); err != nil {
		return fmt.Errorf("store the cluster's history: %w", err)
	}
	loop.g.opts.Clock.Observe(h.Latest())
	loop.logLostDisks(r)
	loop.install(h, r)
	loop.persistMembers()
	return nil
}

// logLostDisks logs the members that have another data directory in the next ring than in the current one.
func (loop *stateLoop) logLostDisks(next *ring.Ring) {
	for _, was := range loop.ring.Members() {
		if now, ok := next.Member(was.Name); ok && now.Actor != was.Actor && was.Name != loop.g.self.Name {
			loop.g.log.Warn("a member is back without its data: its keys have one replica fewer until it has fetched them from the other nodes", "name", was.Name)
		}
	}
}

// broadcast starts to send events to all members.
func (loop *stateLoop) broadcast(events []ring.Event) {
	for i := range events {
		h, err := ring.NewHistory(events[i])
		if err != nil {
			continue
		}
		b := encodeState(loop.history.Cluster(), h)
		if len(b) <= maxBroadcast {
			loop.g.queue.QueueBroadcast(eventBroadcast(b))
			continue
		}
		select {
		case loop.g.bigEvents <- b:
		default: // push/pull will carry it
		}
	}
}

// liveAddresses returns memberlist's addresses of the other live members.
func (loop *stateLoop) liveAddresses() []memberlist.Address {
	var out []memberlist.Address
	for name, addr := range loop.addrs {
		if loop.alive[name] {
			out = append(out, addr)
		}
	}
	return out
}

// install makes h, which is persisted already, the published history.
func (loop *stateLoop) install(h *ring.History, r *ring.Ring) {
	if loop.history == nil {
		loop.forgetForeignNodes(h.Cluster())
	}
	if loop.ring != nil {
		loop.logMembers(r, loop.ring, "a member has joined")
		loop.logMembers(loop.ring, r, "a member has left or was removed: see dynaring cluster history")
	}
	loop.history, loop.ring, loop.publishedMetas = h, r, nil
	loop.g.self.Cluster, loop.g.self.WantedSite = h.Cluster(), ""
	loop.publish()
	if _, ok := r.Member(loop.g.self.Name); !ok {
		return
	}
	select {
	case <-loop.g.joined:
	default:
		close(loop.g.joined)
	}
}

// logMembers logs a message for each other member of this site that one ring has, and another lacks.
func (loop *stateLoop) logMembers(has, lacks *ring.Ring, message string) {
	for _, m := range has.Members() {
		if _, ok := lacks.Member(m.Name); !ok && m.Name != loop.g.self.Name {
			loop.g.log.Info(message, "name", m.Name)
		}
	}
}

// publish replaces the view and wakes everybody who waits for a change.
func (loop *stateLoop) publish() {
	v := View{Ring: loop.ring, History: loop.history, Members: loop.members(), Alive: map[string]bool{}, Resolved: map[string]string{}}
	for _, m := range loop.ring.Everyone() {
		if loop.alive[m.Name] && m.Name != loop.g.self.Name {
			v.Resolved[m.Name] = loop.addrs[m.Name].Addr
		}
		v.Alive[m.Name] = loop.alive[m.Name] || m.Name == loop.g.self.Name || loop.overruled[m.Name]
	}
	old := loop.g.published.Swap(&published{view: v, changed: make(chan struct{})})
	close(old.changed)
}

// members returns the metadata of the ring's members, not to be changed.
func (loop *stateLoop) members() map[string]Meta {
	if loop.publishedMetas != nil {
		return loop.publishedMetas
	}
	out := map[string]Meta{}
	for _, m := range loop.ring.Everyone() {
		if meta, ok := loop.metas[m.Name]; ok {
			out[m.Name] = meta
		}
	}
	if loop.ring != nil {
		out[loop.g.self.Name] = loop.g.self
	}
	loop.publishedMetas = out
	return out
}

// persistMembers stores the members' metadata. Without it a restarted node finds them at their
// older addresses, or through its seeds, so a failure is only a warning.
func (loop *stateLoop) persistMembers() {
	b, err := encodeMembers(loop.members())
	if err == nil && bytes.Equal(b, loop.persisted) {
		return
	}
	if err == nil {
		err = loop.g.opts.Store.PutMeta(membersKey, b)
	}
	if err != nil {
		loop.g.log.Warn("cannot store the members' addresses", "err", err)
		return
	}
	loop.persisted = b
}

// publishSelf gives memberlist the current metadata of this node.
func (loop *stateLoop) publishSelf() error {
	if err := loop.delegate.setSelf(loop.g.self); err != nil {
		return err
	}
	if loop.ring != nil {
		loop.publishedMetas = nil // it has this node
		loop.persistMembers()
		loop.publish()
	}
	return nil
}
