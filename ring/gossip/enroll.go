package gossip

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/dynaring/dynaring/ring"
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
func Unjoin(store Store) error { return store.PutMeta(historyKey, nil) }

// load reads the stored state, and checks that this node's name and settings still match it.
func (k *stateLoop) load() error {
	store, self := k.g.opts.Store, &k.g.self
	h, err := StoredHistory(store)
	if err != nil {
		return err
	}
	if h.Len() == 0 {
		return k.loadVoter()
	}
	r, err := k.rings.Replay(h)
	if err != nil {
		return fmt.Errorf("the cluster's history in the data directory: %w", err)
	}
	if err := k.g.opts.checkSettings(r.Config()); err != nil {
		return err
	}
	k.g.opts.Clock.Observe(h.Latest())
	if err := checkMembership(r, *self); err != nil {
		return err
	}
	k.g.opts.warnIgnoredFlags(r, self.Name, k.g.log)
	b, err := store.GetMeta(membersKey)
	if err != nil {
		return fmt.Errorf("read the cluster's members: %w", err)
	}
	if k.metas, err = decodeMembers(b); err != nil {
		k.g.log.Warn("the members' addresses in the data directory are damaged, they will be learned again", "err", err)
		k.metas = map[string]Meta{}
	}
	k.persisted = b
	self.Oldest = max(self.Oldest, min(k.metas[self.Name].Oldest, self.Newest))
	k.install(h, r)
	return nil
}

// checkMembership returns nil if the ring's member of this node's name is this node.
func checkMembership(r *ring.Ring, self Meta) error {
	if gone, ok := r.Removed(self.Actor); ok {
		return &RemovedError{Name: gone.Name, By: gone.By, At: time.UnixMilli(gone.Time.Millis())}
	}
	for _, m := range r.Members() {
		switch {
		case m.Actor == self.Actor && m.Name != self.Name:
			return &RenamedError{Name: self.Name, Was: m.Name}
		case m.Name == self.Name && m.Actor != self.Actor:
			return &NameTakenError{Name: m.Name, Actor: m.Actor}
		}
	}
	if _, ok := r.Member(self.Name); !ok {
		return fmt.Errorf("%w: it does not hold this node", ring.ErrBadHistory)
	}
	return nil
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
		log.Warn("--weight and --zone count when a node joins: this one keeps those that it has, until dynaring cluster set changes them",
			"weight", m.Weight, "zone", m.Zone)
	}
}

// loadVoter reads this node's Paxos state.
func (k *stateLoop) loadVoter() error {
	b, err := k.g.opts.Store.GetMeta(voterKey)
	if err != nil || len(b) == 0 {
		return err
	}
	if k.voter, err = decodeVoter(b); err != nil {
		return fmt.Errorf("the votes on founding the cluster in the data directory are damaged: %w", err)
	}
	return nil
}

// foundingEvent returns a history of one new Found event.
func (o *Options) foundingEvent() (*ring.History, error) {
	c := o.Want
	c.Cluster = randomID()
	return ring.NewHistory(ring.Event{ID: ring.EventID(randomID()), Time: o.Clock.Now(), Kind: ring.Found, Config: &c})
}

// foundAlone makes a cluster of this node alone.
func (k *stateLoop) foundAlone() error {
	event := k.voter.event // it may have been started with --join when it voted
	if event == nil {
		var err error
		if event, err = k.g.opts.foundingEvent(); err != nil {
			return err
		}
	}
	return k.foundWith(event)
}

// joinEvent returns the event with which this node joins.
func (k *stateLoop) joinEvent() ring.Event {
	o := &k.g.opts
	return ring.Event{
		ID: ring.EventID(randomID()), Time: o.Clock.Now(), Kind: ring.Join,
		Name: k.g.self.Name, Actor: k.g.self.Actor, Weight: o.Weight, Zone: o.Zone,
	}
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
func (k *stateLoop) joinOffered() error {
	if err := k.processInbox(); err != nil {
		return err
	}
	if k.history != nil {
		return nil
	}
	if k.offer.Cluster() == 0 {
		return errNoAnswer
	}
	r, err := k.rings.Replay(k.offer)
	if err != nil {
		return fatal{fmt.Errorf("the cluster is not one that this program can join: %w", err)}
	}
	if err := k.g.opts.checkSettings(r.Config()); err != nil {
		return fatal{err}
	}
	k.g.opts.Clock.Observe(k.offer.Latest())
	_, wasMember := r.Member(k.g.self.Name)
	own := k.joinEvent()
	h, err := k.offer.With(own)
	if err != nil {
		return err
	}
	if r, err = k.rings.Replay(h); err == nil {
		err = checkMembership(r, k.g.self)
	}
	if err != nil {
		return fatal{fmt.Errorf("the cluster does not admit this node: %w", err)}
	}
	if err := k.commit(h); err != nil {
		return err
	}
	k.offer = nil
	k.broadcast([]ring.Event{own})
	if c := r.Config(); len(r.Members()) == 1 {
		k.g.log.Info("founded a new cluster", "cluster", fmt.Sprintf("%016x", c.Cluster), "with", c.Flags())
	} else {
		k.g.log.Info("joined the cluster", "cluster", fmt.Sprintf("%016x", c.Cluster), "members", len(r.Members()))
	}
	if wasMember {
		k.g.log.Warn("this node was a member before, and its data directory no longer has its data: its keys have one copy less until it has " +
			"fetched them from the other nodes. If you did not expect that, check --data-dir and whether its disk is mounted")
	}
	return k.publishSelf()
}

// joinIfExpected joins a cluster that was offered unasked, if that cluster expects this node:
// it has a member of this name, which has lost its disk, or this node voted for its founding
// event. Other offers are ignored: they may be meant for a node that had this address before.
func (k *stateLoop) joinIfExpected() error {
	if err := k.processInbox(); err != nil {
		return err
	}
	if k.history != nil {
		return nil
	}
	wanted := k.voter.event != nil && k.voter.event.Cluster() == k.offer.Cluster()
	if r, err := k.rings.Replay(k.offer); err == nil && !wanted {
		_, wanted = r.Member(k.g.self.Name)
	}
	if !wanted {
		return errNoAnswer
	}
	return k.joinOffered()
}

// discardOffer forgets the history that was offered.
func (k *stateLoop) discardOffer() error {
	err := k.processInbox()
	if k.history == nil {
		k.offer = nil
		k.delegate.forgetCandidate()
	}
	return err
}
