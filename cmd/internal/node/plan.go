package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Plan says what a change of the members would move, once all that moves now is done.
func (c cluster) Plan(ctx context.Context, change gossip.Change) (any, error) {
	v := c.n.gossip.View()
	if v.Ring == nil {
		return nil, coordinator.ErrLoading
	}
	events, err := c.planned(v.Ring, change)
	if err != nil {
		return nil, err
	}
	now, err := ring.Outlook(v.History)
	if err != nil {
		return nil, err
	}
	then, err := ring.Outlook(v.History, events...)
	if err != nil {
		return nil, resp.Refusal{Err: err}
	}
	return estimate(now, then, v.Ring, c.n.statuses(ctx, v.Ring), change.Kind), nil
}

// planned returns the events that a change would add to the history. It fails for the same
// reasons as the change itself.
func (c cluster) planned(r *ring.Ring, m gossip.Change) ([]ring.Event, error) {
	join := ring.Event{Kind: ring.Join, Name: m.Name, Actor: max(rand.Uint64(), 1), Weight: max(m.Weight, 1)}
	if m.Kind == ring.Join {
		if _, ok := r.Member(m.Name); ok {
			return nil, resp.Refusal{Err: fmt.Errorf("%s is a member already", m.Name)}
		}
		if m.Zone != nil {
			join.Zone = *m.Zone
		}
		return []ring.Event{join}, nil
	}
	m.W = c.n.cfg.W
	e, err := c.n.gossip.Planned(m)
	if err != nil {
		return nil, refusal(err)
	}
	if m.Kind == ring.Replace && m.To != m.Name {
		join.Name = m.To // its places are taken when it joins
		return []ring.Event{e, join}, nil
	}
	return []ring.Event{e}, nil
}

// estimate describes what moves between the rings now and then. It takes the size of slots
// and the speed of moves from found, the statuses that the members have answered.
func estimate(now, then, present *ring.Ring, found map[string]antientropy.Status, change ring.Kind) proto.Map {
	weigh := weights(present, found)
	away := map[string]bool{}
	for _, name := range present.Names() {
		_, answered := found[name]
		away[name] = !answered
	}
	moves, members := []any{}, []any{}
	total, incoming := int64(0), map[string]int64{}
	for _, s := range ring.Shifts(now, then, away) {
		bytes := int64(weigh(s.From) * float64(s.Slots))
		moves = append(moves, proto.Map{"from", s.From, "to", s.To, "slots", s.Slots, "bytes", bytes})
		total += bytes
		incoming[s.To] += bytes
	}
	pace := 0.0 // the slowest
	for _, s := range found {
		if g := s.ExpectedRate(); pace == 0 || g < pace {
			pace = g
		}
	}
	millis := int64(-1) // the least time at this pace; -1: not known
	if pace > 0 {
		millis = 0
		for _, bytes := range incoming {
			millis = max(millis, int64(1000*float64(bytes)/pace))
		}
	}
	before, after := now.Owned(), then.Owned()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(now.Names(), then.Names())))) {
		m, stays := then.Member(name)
		if !stays {
			m, _ = now.Member(name)
		}
		members = append(members, proto.Map{"name", name, "zone", m.Zone, "weight", m.Weight, "slots-now", before[name], "slots-then", after[name]})
	}
	balance := func(r *ring.Ring) string { return strconv.FormatFloat(r.Balance(), 'f', 2, 64) }
	return proto.Map{
		"bytes", total, "ms", millis,
		// Under some placements, a new node's tokens are drawn when it joins: its slots will differ.
		"estimate", yesIf(change == ring.Join && now.Config().Placement != ring.PlacementEqual),
		"balance-now", balance(now), "zones-now", now.Spread(), "balance-then", balance(then), "zones-then", then.Spread(),
		"moves", moves, "members", members,
	}
}

// weights returns a function that tells how many bytes a slot takes on a member's disk. For
// a member that did not answer, and for "", that is the mean of the others.
func weights(r *ring.Ring, found map[string]antientropy.Status) func(name string) float64 {
	owned, each := r.Owned(), map[string]float64{}
	sum := 0.0
	for name, s := range found {
		if owned[name] > 0 {
			each[name] = float64(s.Stored) / float64(owned[name])
			sum += each[name]
		}
	}
	return func(name string) float64 {
		if w, ok := each[name]; ok {
			return w
		}
		return sum / float64(max(len(each), 1))
	}
}
