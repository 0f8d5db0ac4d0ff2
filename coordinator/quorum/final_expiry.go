package quorum

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// What has expired is normally only hidden, because another replica may have extended the expiry. This
// file asks the other members first, so that a write can drop it at once (version.Edit.ExpiryIsFinal).
// Every member has to answer, because its clients may have written at W = 1. Otherwise the write goes
// ahead, and leaves the hidden fields to the sweep.

// expiresSoon is how long before a collection's expiry a write counts as the first after it. The write
// has yet to wait for its lane.
const expiresSoon = 50 * time.Millisecond

// MayDropExpired reports whether a write to a key would ask the other members.
func (q *Quorums) MayDropExpired(key wire.Key) bool {
	return q.replica.HeadExpiresWithin(key, expiresSoon)
}

// confirmExpiries marks the keys with expired data of which the local replica has every write that the others have.
func (d *writeDriver) confirmExpiries(ctx context.Context, v *route.View, writes []Write) {
	var queries []wire.Query
	var states []int32 // of the queries
	for _, pl := range d.places {
		w, key := &writes[pl.write], d.keys.keys[pl.key].key
		if !w.Mode.ReadsFirst() || d.ships ||
			w.Mode != RemoveExpired && !d.q.MayDropExpired(key) || slices.Contains(states, pl.key) {
			continue
		}
		p := v.Ring.Lookup(key.Slot)
		if head, err := d.q.replica.Outline(key); err == nil && !p.Changing() && slices.Contains(p.Owners, d.q.router.Self()) {
			queries, states = append(queries, wire.Query{Key: key, Digest: head.Digest(), Observed: head.Observed()}), append(states, pl.key)
		}
	}
	if len(queries) == 0 {
		return
	}
	others := slices.DeleteFunc(v.Ring.Names(), func(name string) bool { return name == d.q.router.Self() })
	if slices.ContainsFunc(others, func(name string) bool { return d.q.router.HealthIn(v, name, nil) != route.Healthy }) {
		return
	}
	// The members get a small part of the write's time. Their calls keep its deadline, and so do not time out.
	brief, cancel := context.WithDeadline(ctx, d.Deadline)
	defer cancel()
	defer time.AfterFunc(min(originWait, time.Until(d.Deadline)/4), cancel).Stop()
	all, asked := make([][]wire.Answer, len(others)), queries // capturing queries would cost every write an allocation
	var reads errgroup.Group
	for i, member := range others {
		reads.Go(func() (err error) {
			all[i], err = d.q.readNode(brief, member, asked, true)
			return err
		})
	}
	if reads.Wait() != nil {
		return
	}
	for i, u := range states {
		hasMore := func(answers []wire.Answer) bool {
			return answers[i].Status != wire.Same && answers[i].Status != wire.Absent
		}
		d.states[u].expiryIsFinal = !slices.ContainsFunc(all, hasMore)
	}
}
