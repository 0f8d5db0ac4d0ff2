package gossip

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/bytesize"
)

// Reader reads what a Store keeps.
type Reader interface {
	GetMeta(key string) ([]byte, error)
}

// StoredMembers returns what a store keeps of the members, by name.
func StoredMembers(store Reader) (map[string]Meta, error) {
	b, err := store.GetMeta(membersKey)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's members: %w", err)
	}
	return decodeMembers(b)
}

// StoredHistory returns the history in a store: empty, if the node never was a member.
func StoredHistory(store Reader) (*ring.History, error) {
	b, err := store.GetMeta(historyKey)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's history: %w", err)
	}
	h, err := ring.DecodeHistory(b)
	if err != nil {
		return nil, fmt.Errorf("the cluster's history in the data directory is damaged: %w", err)
	}
	return h, nil
}

// Unjoin makes a store forget its cluster: the node then joins as a new one, through its seeds.
// It is for copies of data directories, because the membership belongs to the original.
func Unjoin(store Store) error {
	if err := forgetFirstMembers(store); err != nil {
		return err
	}
	return store.PutMeta(historyKey, nil)
}

// forgetFirstMembers reduces the stored vote to its Found event. Otherwise copies that found the
// cluster again would take their originals for the owners, and drop their data.
func forgetFirstMembers(store Store) error {
	b, err := store.GetMeta(voterKey)
	if err != nil {
		return err
	}
	v, err := decodeVoter(b)
	if err != nil || v.event.Len() <= 1 {
		return nil // loadVoter reports damage
	}
	if v.event, err = ring.NewHistory(v.event.Events()[0]); err != nil {
		return err
	}
	return store.PutMeta(voterKey, v.append(nil))
}

// load reads the stored state, and checks that this node's name and settings still match it.
func (loop *stateLoop) load() error {
	store, self := loop.g.opts.Store, &loop.g.self
	h, err := StoredHistory(store)
	if err != nil {
		return err
	}
	if h.Len() == 0 {
		return loop.loadVoter()
	}
	r, err := loop.replay(h)
	if err != nil {
		return fmt.Errorf("the cluster's history in the data directory: %w", err)
	}
	if err := loop.g.opts.checkSettings(r.Config()); err != nil {
		return err
	}
	loop.g.opts.Clock.Observe(h.Latest())
	if err := loop.checkMembership(r); err != nil {
		return err
	}
	loop.g.opts.warnIgnoredFlags(r, self.Name, loop.g.log)
	b, err := store.GetMeta(membersKey)
	if err != nil {
		return fmt.Errorf("read the cluster's members: %w", err)
	}
	if loop.metas, err = decodeMembers(b); err != nil {
		loop.g.log.Warn("the members' addresses in the data directory are damaged, they will be learned again", "err", err)
		loop.metas = map[string]Meta{}
	}
	loop.persisted = b
	self.Oldest = max(self.Oldest, min(loop.metas[self.Name].Oldest, self.Newest))
	loop.install(h, r)
	return nil
}

// checkMembership returns nil if the ring's member of this node's name is this node.
func (loop *stateLoop) checkMembership(r *ring.Ring) error {
	self := &loop.g.self
	if gone, ok := r.Removed(self.Actor); ok {
		return &RemovedError{Name: gone.Name, By: gone.By, At: time.UnixMilli(gone.Time.Millis())}
	}
	for _, m := range r.Everyone() {
		if m.Actor == self.Actor && m.Name != self.Name {
			return &RenamedError{Name: self.Name, Was: m.Name}
		}
	}
	// The directory is no other member's, so a NameTakenError may advise to give it up.
	switch m, ok := r.Member(self.Name); {
	case !ok:
		return fmt.Errorf("%w: it does not hold this node", ring.ErrBadHistory)
	case m.Actor != self.Actor:
		return &NameTakenError{Name: m.Name, Actor: m.Actor}
	}
	return loop.checkSite(r)
}

// checkSettings returns a *MismatchError if the operator asked for settings that the cluster
// does not have.
func (o *Options) checkSettings(c ring.Config) error {
	var e MismatchError
	check := func(explicit bool, flag string, cluster, asked any) {
		if explicit && cluster != asked {
			e.Fields = append(e.Fields, Mismatch{flag, fmt.Sprint(cluster), fmt.Sprint(asked)})
		}
	}
	check(o.Explicit.N, "--n", c.N, o.Want.N)
	check(o.Explicit.Placement, "--placement", c.Placement, o.Want.Placement)
	check(o.Explicit.Partitions, "--partitions", c.Partitions, o.Want.Partitions)
	check(o.Explicit.Tokens > 0 && c.Tokens > 0, "--tokens", c.Tokens, o.Explicit.Tokens)
	if len(e.Fields) > 0 {
		return &e
	}
	return nil
}

// warnIgnoredFlags warns about flags that have no effect, because they count only when a node
// joins.
func (o *Options) warnIgnoredFlags(r *ring.Ring, name string, log *slog.Logger) {
	m, _ := r.Member(name)
	if o.Explicit.Weight && o.Weight != m.Weight || o.Explicit.Zone && o.Zone != m.Zone {
		log.Warn("--weight and --zone count only when a node joins as a further member: this one keeps those that it has, "+
			"or has taken over from the node that it replaces, until dynaring cluster set changes them", "weight", m.Weight, "zone", m.Zone)
	}
}

// IgnoredFlags returns this node's explicit weight and zone, unless they are in force, or were until an
// operator changed them. Then they are zero. They are not applied by themselves, because the change
// may fill other members' disks.
func (g *Gossip) IgnoredFlags() (weight int, zone string) {
	o := &g.opts
	m, isMember := g.View().Ring.Member(o.Self.Name)
	if !isMember || m.Leaving {
		return 0, ""
	}
	if o.Explicit.Weight && !m.HadWeight(o.Weight) {
		weight = o.Weight
	}
	if o.Explicit.Zone && !m.HadZone(o.Zone) {
		zone = o.Zone
	}
	return weight, zone
}

// checkRoom returns an error if this node is to replace a member whose data would fill its disk.
func (o *Options) checkRoom(site *ring.Ring) error {
	for _, m := range site.Members() {
		if m.Successor != o.Self.Name || m.SuccessorBytes == 0 || o.Room == nil {
			continue
		}
		if room, known := o.Room(); known && room < int64(m.SuccessorBytes) {
			return fmt.Errorf("it is to replace %s, which holds about %s, and its disk has room for %s. Give it a larger disk or, to go on all the same: dynaring cluster replace %[1]s %[4]s --force",
				m.Name, bytesize.Format(int64(m.SuccessorBytes)), bytesize.Format(max(room, 0)), o.Self.Name)
		}
	}
	return nil
}

// loadVoter reads this node's Paxos state.
func (loop *stateLoop) loadVoter() error {
	b, err := loop.g.opts.Store.GetMeta(voterKey)
	if err != nil || len(b) == 0 {
		return err
	}
	if loop.voter, err = decodeVoter(b); err != nil {
		return fmt.Errorf("the votes on creating the cluster in the data directory are damaged: %w", err)
	}
	return nil
}

// foundingEvent returns the history of a new cluster: a Found event, and its first members.
func (o *Options) foundingEvent(members ...ring.Member) (*ring.History, error) {
	c := o.Want
	c.Cluster = randomID()
	events := append([]ring.Event{{Kind: ring.Found, Config: &c}}, ring.FirstMembers(members)...)
	if o.Site != "" {
		events = append(events, ring.Event{Kind: ring.NameSite, Site: o.Site, Of: &ring.SiteEvent{}})
	}
	for i := range events {
		events[i].ID, events[i].Time = ring.EventID(randomID()), o.Clock.Now()
	}
	return ring.NewHistory(events...)
}

// foundAlone makes a cluster of this node alone.
func (loop *stateLoop) foundAlone() error {
	event := loop.voter.event // it may have been started with --join when it voted
	if event == nil {
		var err error
		if event, err = loop.g.opts.foundingEvent(); err != nil {
			return err
		}
	}
	return loop.foundWith(event)
}

// joinEvent returns the event with which this node joins a site.
func (loop *stateLoop) joinEvent(site *ring.Ring) ring.Event {
	o := &loop.g.opts
	e := site.JoinEvent(ring.Member{Name: loop.g.self.Name, Actor: loop.g.self.Actor, Weight: o.Weight, Zone: o.Zone})
	e.ID, e.Time = ring.EventID(randomID()), o.Clock.Now()
	return e
}

// randomID returns 64 random bits that are not all 0.
func randomID() uint64 {
	for {
		if id := rand.Uint64(); id != 0 {
			return id
		}
	}
}

// joinOffered joins the cluster whose history was offered. It fails with errNoAnswer while
// there is no offer.
func (loop *stateLoop) joinOffered() error {
	if err := loop.processInbox(); err != nil {
		return err
	}
	if loop.history != nil {
		return nil
	}
	if loop.offer.Cluster() == 0 {
		return errNoAnswer
	}
	if former := loop.g.opts.FormerCluster; former != 0 && former != loop.offer.Cluster() {
		return fatal{fmt.Errorf("%w: the data directory is left over from the cluster %016x, and --join leads to %016x: check --join. "+
			"If that cluster is the right one, start this node without --first-nodes",
			ring.ErrForeignCluster, former, loop.offer.Cluster())}
	}
	r, err := loop.rings.Replay(loop.offer)
	if err != nil {
		return fatal{fmt.Errorf("the cluster is not one that this program can join: %w", err)}
	}
	if err := loop.g.opts.checkSettings(r.Config()); err != nil {
		return fatal{err}
	}
	if r, err = loop.siteToJoin(r); err != nil {
		return err
	}
	if err := loop.g.opts.checkRoom(r); err != nil {
		return err
	}
	loop.g.opts.Clock.Observe(loop.offer.Latest())
	was, wasMember := r.Member(loop.g.self.Name)
	isFirst := was.Actor == loop.g.self.Actor // the founding event has made it a member
	var own []ring.Event
	if !isFirst {
		own = append(own, loop.joinEvent(r))
	}
	h, err := loop.offer.With(own...)
	if err != nil {
		return err
	}
	if r, err = loop.replay(h); err == nil {
		err = loop.checkMembership(r)
	}
	if err != nil {
		return fatal{fmt.Errorf("the cluster does not admit this node: %w", err)}
	}
	if err := loop.commit(h); err != nil {
		return err
	}
	loop.offer = nil
	loop.broadcast(own)
	if c := r.Config(); len(r.Everyone()) == 1 {
		loop.g.log.Info("founded a new cluster", "cluster", fmt.Sprintf("%016x", c.Cluster), "with", c.Flags())
	} else {
		loop.g.log.Info("joined the cluster", "cluster", fmt.Sprintf("%016x", c.Cluster), "members", len(r.Everyone()))
	}
	loop.g.opts.warnIgnoredFlags(r, loop.g.self.Name, loop.g.log)
	if wasMember && !isFirst {
		loop.g.log.Warn("this node was a member before, and its data directory no longer has its data: its keys have one replica fewer until it has " +
			"fetched them from the other nodes. If you did not expect that, check --data-dir and whether its disk is mounted")
	}
	return loop.publishSelf()
}

// joinIfExpected joins a cluster that was offered unasked, if that cluster expects this node:
// it has a member of this name, which has lost its disk, or this node voted for its founding
// event. Other offers are ignored: they may be meant for a node that had this address before.
func (loop *stateLoop) joinIfExpected() error {
	if err := loop.processInbox(); err != nil {
		return err
	}
	if loop.history != nil {
		return nil
	}
	wanted := loop.voter.event != nil && loop.voter.event.Cluster() == loop.offer.Cluster()
	if r, err := loop.rings.Replay(loop.offer); err == nil && !wanted {
		wanted = r.SiteOf(loop.g.self.Name) != nil
	}
	if !wanted {
		return errNoAnswer
	}
	return loop.joinOffered()
}

// discardOffer forgets the history that was offered.
func (loop *stateLoop) discardOffer() error {
	err := loop.processInbox()
	if loop.history == nil {
		loop.offer = nil
		loop.delegate.forgetCandidate()
	}
	return err
}
