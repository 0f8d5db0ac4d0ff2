package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
)

// This file repeats the reads that meet a change of owners (route.Router.AwaitReroute). A node that
// refuses a slot has not failed, so no fallback answers in its place: the read could miss a write
// that the slot's owners have acknowledged.

// awaitsReroute reports whether a group has missed its quorum because of such refusals, and is to be
// read again. Only the last try is sloppy.
func (d *readDriver) awaitsReroute(g *readGroup, now time.Time) bool {
	return g.notOwner && !g.lacksLeader() && g.tally.Outcome() == tally.Missed && now.Before(d.rerouteBy)
}

// reroute replaces the groups that await a reroute by new ones, under the current ring, and reports
// whether there are any.
func (d *readDriver) reroute(ctx context.Context) bool {
	var again []int32
	for _, g := range d.groups[d.first:] {
		if g.rerouted {
			again = append(again, g.items...)
		}
	}
	if len(again) == 0 {
		return false
	}
	if !d.q.router.AwaitReroute(ctx, &route.NoQuorumError{NotOwner: true}, d.ring, d.began) {
		d.rerouteBy = time.Time{}
	}
	v := d.q.router.View()
	d.first, d.ring, d.Deadline = len(d.groups), v.Ring, d.AtLeast(d.q.router.Timeout(), time.Now())
	for _, n := range again {
		it := &d.items[n]
		it.local, it.withHints, it.postponed, it.err = nil, nil, false, nil
		p := v.Ring.Lookup(it.key.Slot)
		if d.beforeWrite && !slices.Contains(p.Owners, d.q.router.Self()) && !it.asFallback {
			it.err = route.ErrNotOwner // the write has to run elsewhere
			continue
		}
		if it.leader != "" {
			it.err = d.redirectTo(it.leader)
			continue
		}
		d.addToGroup(&v, p, n)
	}
	return true
}
