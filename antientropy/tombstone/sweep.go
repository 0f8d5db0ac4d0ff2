package tombstone

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file sweeps the dead fields of collections, however busy these are. It needs no equal digests,
// only causal stability:
//
//  1. Read what all owners have observed, and have them sync it. From now on, none of them writes concurrently
//     with that history, not even after a crash.
//  2. Wait for sweepDelay, and pass the barrier. No member has a hint, a stray or an old pin of the key. So
//     every concurrent write has reached an owner, or is lost.
//  3. Read the owners' heads again. A replica that has their dots has all those writes.
//  4. What is still dead there stays dead, and an ordinary write removes it.

const (
	// sweepDelay outlasts a message that another site relays. Small, quiet keys are collected meanwhile.
	sweepDelay = 2*SafetyDelay + 2*collectPoll
	// maxSweeps bounds the keys that wait for their sweep, and sweepKeys those of one request.
	maxSweeps, sweepKeys = 1 << 16, 256
)

// sweep is one key on its way through these steps.
type sweep struct {
	key    wire.Key
	stable version.Stable
	since  moment
	heads  []*version.Cell // of step 3
}

// sweeps are the keys before each step. They start over when the ring changes.
type sweeps struct {
	found, waiting, confirmed []*sweep
	keys                      map[pin.Key]bool // of found and waiting
}

// add reports whether a key is on its way now.
func (s *sweeps) add(k wire.Key) bool {
	id := pin.KeyOf(k.DB, k.Key)
	if !s.keys[id] && len(s.keys) < maxSweeps {
		k.Key = bytes.Clone(k.Key)
		s.found, s.keys[id] = append(s.found, &sweep{key: k}), true
	}
	return s.keys[id]
}

// takeDue removes and returns some of the keys that have waited for sweepDelay.
func (s *sweeps) takeDue(now moment) (due []*sweep) {
	for len(s.waiting) > 0 && len(due) < sweepKeys && now.isAfter(s.waiting[0].since, sweepDelay) {
		delete(s.keys, pin.KeyOf(s.waiting[0].key.DB, s.waiting[0].key.Key))
		due = append(due, s.waiting[0])
		s.waiting[0], s.waiting = nil, s.waiting[1:] // so that its heads do not outlive the sweep
	}
	return due
}

// runSweeps takes each key's next step, if that is due. Writes in flight have a round's time to arrive
// between the last two steps.
func (c *Collector) runSweeps(ctx context.Context, v *gossip.View) error {
	s := &c.sweeps
	err := c.sweepFields(ctx, s.confirmed)
	for s.confirmed = nil; err == nil; {
		due := s.takeDue(c.now())
		if len(due) == 0 {
			break
		}
		c.scanner.retryLater(queriesOf(due), c.store.Uptime()) // whatever becomes of them
		s.confirmed = append(s.confirmed, c.readHeads(ctx, v.Ring, c.confirmStable(ctx, v, due, owners))...)
	}
	for err == nil && len(s.found) > 0 {
		some := s.found[:min(len(s.found), sweepKeys)]
		s.found = s.found[len(some):]
		for _, one := range some {
			delete(s.keys, pin.KeyOf(one.key.DB, one.key.Key))
		}
		for _, one := range c.readHeads(ctx, v.Ring, some) {
			s.keys[pin.KeyOf(one.key.DB, one.key.Key)] = true
			s.waiting = append(s.waiting, &sweep{key: one.key, stable: version.CommonHistory(one.heads), since: c.now()})
		}
	}
	return err
}

func queriesOf(all []*sweep) []wire.Query {
	queries := make([]wire.Query, len(all))
	for i := range all {
		queries[i].Key = all[i].key
	}
	return queries
}

// confirmStable takes step 2, and returns the keys that have passed.
func (c *Collector) confirmStable(ctx context.Context, v *gossip.View, due []*sweep, from voters) (passed []*sweep) {
	var again []*sweep
	for i, t := range c.confirmAfterBarrier(ctx, v, queriesOf(due), from).tallies {
		switch t.verdict() {
		case certain:
			passed = append(passed, due[i])
		case escaped:
			again = append(again, due[i])
		}
	}
	if len(again) > 0 {
		passed = append(passed, c.confirmStable(ctx, v, again, everyone)...)
	}
	return passed
}

// readHeads gives each sweep the stripped cells of all its key's owners, in all sites, once no crash can take
// these back. It returns the sweeps whose owners have answered.
func (c *Collector) readHeads(ctx context.Context, r *ring.Ring, all []*sweep) []*sweep {
	byOwner, scope := map[string][]*sweep{}, r.Scope()
	isBlocked := func(s *sweep) bool { return c.isBlocked(s.key.Slot, scope.Owners(s.key.Slot)) }
	all = slices.DeleteFunc(all, isBlocked)
	for _, s := range all {
		s.heads = nil
		for _, owner := range scope.Owners(s.key.Slot) {
			byOwner[owner] = append(byOwner[owner], s)
		}
	}
	var mu sync.Mutex
	began := c.store.Uptime()
	failed := forEachNode(maps.Keys(byOwner), func(owner string) error {
		checkConnection := c.peers.WatchConnection(owner)
		for left := byOwner[owner]; len(left) > 0; {
			heads, err := c.readHeadsAt(ctx, owner, left)
			if err != nil {
				return err
			}
			mu.Lock()
			for _, head := range heads {
				left[0].heads, left = append(left[0].heads, head), left[1:]
			}
			mu.Unlock()
		}
		return c.syncOwner(ctx, owner, checkConnection)
	})
	c.setAside(failed, began)
	for owner := range failed {
		for _, s := range byOwner[owner] {
			c.outages[owner].slots[s.key.Slot] = true
		}
	}
	return slices.DeleteFunc(all, isBlocked)
}

// syncOwner has an owner sync the heads that it has shown. This node's own need no sync, because its crash
// ends its sweeps.
func (c *Collector) syncOwner(ctx context.Context, owner string, checkConnection func() error) error {
	if owner == c.opts.Self {
		return nil
	}
	if _, _, err := peer.Ask(ctx, c.peers, owner, peer.KindProbe, wire.ProbeSynced, callLimit); err != nil {
		return errNoAnswer(err)
	}
	return checkConnection()
}

// readHeadsAt returns an owner's stripped cells of at least the first key.
func (c *Collector) readHeadsAt(ctx context.Context, owner string, all []*sweep) (heads []*version.Cell, err error) {
	if owner == c.opts.Self {
		head, err := c.store.GetShallow(all[0].key)
		return []*version.Cell{head.Summarize().Cell()}, err
	}
	body, _, err := peer.Ask(ctx, c.peers, owner, peer.KindRead, wire.AppendRead(nil, queriesOf(all), true), callLimit)
	if err != nil {
		return nil, errNoAnswer(err)
	}
	answers, err := wire.DecodeAnswers(nil, body, len(all))
	for i := 0; i < len(answers) && answers[i].Status != wire.Deferred; i++ {
		heads = append(heads, answers[i].Cell)
	}
	return heads, err
}

// sweepFields takes step 4. A large key in which it finds nothing has dead fields of an older form, or of
// another type. It becomes a candidate, which is rewritten if it is quiet.
func (c *Collector) sweepFields(ctx context.Context, all []*sweep) error {
	var batch []replica.Update
	var last *removal // of the batch's last update
	fields := 0
	flush := func() error {
		err := cmp.Or(c.opts.Write(ctx, batch), c.opts.Pace.Wait(ctx, fields*version.FieldOverhead))
		batch, last, fields = nil, nil, 0
		return err
	}
	for _, s := range all {
		found := false
		head, err := c.walkFreed(s, func(kind version.Kind, name []byte) error {
			if found = true; last == nil || last.sweep != s || last.edit.Kind != kind {
				last = &removal{s, version.Edit{Kind: kind, Sweep: &s.stable}}
				batch = append(batch, replica.Update{Key: s.key, Operation: last, Frees: true, Projection: version.Projection{Kind: kind}})
			}
			p := &batch[len(batch)-1].Projection
			p.Names, last.edit.Changes = append(p.Names, name), append(last.edit.Changes, version.FieldChange{Name: name})
			if fields += 1 + len(name)/version.FieldOverhead; fields >= c.store.Knobs.CollectPageCells {
				return flush()
			}
			return nil
		})
		if err != nil {
			return err
		}
		if !found && c.isSweptFirst(head) && head.IsWorthCollecting(c.scanner.deadBy()) {
			c.pending = append(c.pending, candidate{Key: s.key, Digest: head.Digest()})
		}
	}
	if fields == 0 {
		return nil
	}
	return flush()
}

// walkFreed calls visit with the fields that a sweep frees, outside the lane. It returns the key's head.
func (c *Collector) walkFreed(s *sweep, visit func(version.Kind, []byte) error) (head *version.Cell, err error) {
	snapshot, err := c.store.Snapshot(s.key)
	if err != nil {
		return nil, err
	}
	each := func(f *version.Field) bool {
		if s.stable.Frees(f) {
			err = visit(version.Kind(f.Name[0]), bytes.Clone(f.Name[1:]))
		}
		return err == nil
	}
	switch head = snapshot.Head(); {
	case !head.IsCollection() || !head.HasInvisibleRows():
	case head.IsHead():
		snapshot.Walk([]byte{byte(version.Hash)}, []byte{byte(version.LastStoredKind) + 1}, false, each)
	default:
		for i := 0; i < len(head.Fields) && each(&head.Fields[i]); i++ {
		}
	}
	return head, errors.Join(err, snapshot.Err(), snapshot.Close())
}

// removal is the write of a sweep.
type removal struct {
	*sweep
	edit version.Edit
}

// Run does nothing if the replica lacks a write that an owner had.
func (r *removal) Run(tx *replica.CellTx) error {
	if slices.ContainsFunc(r.heads, func(head *version.Cell) bool { return !tx.Cell().HasDotsOf(head) }) {
		return nil
	}
	return tx.Change(replica.Change{Kind: replica.Edit, Edit: &r.edit})
}

// isSweptFirst reports whether a live collection is too large to be rewritten for the sake of its dead fields.
func (c *Collector) isSweptFirst(head *version.Cell) bool {
	return head.IsHead() && head.Size() >= c.store.Knobs.PagedBytes && head.HasInvisibleRows() && head.End() > c.scanner.deadBy()
}
