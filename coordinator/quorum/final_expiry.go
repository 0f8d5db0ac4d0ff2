package quorum

import (
	"bytes"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// What has expired is normally only hidden, because another replica may have extended the expiry. This
// file asks all owners first, so that a write can drop it at once ([version.Edit.ExpiryIsFinal]). If any
// does not answer in time, the write goes ahead, and leaves the hidden fields to the sweep.

// expiresSoon is how long before a collection's expiry a write counts as the first after it. The write
// has yet to wait for its lane.
const expiresSoon = 50 * time.Millisecond

// confirmExpiries marks the keys with expired data of which the local replica has every owner's writes.
func (d *writeDriver) confirmExpiries(v *route.View, writes []Write) {
	var byOwner map[string][]int32 // indexes in d.states
	var heads map[int32]*version.Cell
	for _, pl := range d.places {
		w := &writes[pl.write]
		if !w.ReadFirst || d.ships || d.lock.IsScratch() || heads[pl.key] != nil ||
			!w.RemovesExpired && !d.q.replica.HeadExpiresWithin(w.Update.Key, expiresSoon) {
			continue
		}
		p := v.Ring.Lookup(w.Update.Key.Slot)
		head, err := d.q.replica.Outline(w.Update.Key)
		if err != nil || p.Changing() || !d.q.allMembersAreHealthy(v) {
			continue
		}
		if heads == nil {
			byOwner, heads = map[string][]int32{}, map[int32]*version.Cell{}
		}
		heads[pl.key], d.states[pl.key].expiryIsFinal = head, true
		for _, owner := range p.Owners {
			byOwner[owner] = append(byOwner[owner], pl.key)
		}
	}
	delete(byOwner, d.q.router.Self())
	for owner, states := range byOwner {
		queries := make([]wire.Query, len(states))
		for i, u := range states {
			queries[i] = wire.Query{Key: d.keys.keys[u].key, Digest: heads[u].Digest(), Observed: heads[u].Observed()}
		}
		answers, err := d.askBriefly(owner, queries)
		for i, u := range states {
			d.states[u].expiryIsFinal = d.states[u].expiryIsFinal && err == nil && answers[i].Status == wire.Same
		}
	}
}

// allMembersAreHealthy reports whether no member may be taking writes out of this node's reach.
func (q *Quorums) allMembersAreHealthy(v *route.View) bool {
	return !slices.ContainsFunc(v.Ring.Members(), func(m ring.Member) bool { return q.router.HealthIn(v, m.Name, nil) != route.Healthy })
}

// askBriefly reads stripped cells from an owner, in a small part of the write's time.
func (d *writeDriver) askBriefly(owner string, queries []wire.Query) ([]wire.Answer, error) {
	replies := make(chan peer.Reply, 1)
	deadline := time.Now().Add(min(originWait, time.Until(d.Deadline)/4))
	d.q.peers.Call(owner, peer.Foreground, peer.KindRead, wire.AppendRead(nil, queries, true), d.Deadline, func(r peer.Reply) {
		replies <- peer.Reply{Body: bytes.Clone(r.Body), Err: r.Err}
	})
	select {
	case r := <-replies:
		if r.Err != nil {
			return nil, r.Err
		}
		return wire.DecodeAnswers(nil, r.Body, len(queries))
	case <-time.After(time.Until(deadline)):
		return nil, peer.ErrTimeout
	}
}
