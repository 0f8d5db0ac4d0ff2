package membership

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// maxPlannedJoins bounds the joins of one plan, each of which computes a ring.
const maxPlannedJoins = 100

// Plan estimates what one membership change, or several joins, would move once the current
// transfers are done.
func (m *Manager) Plan(ctx context.Context, changes []gossip.Change) (any, error) {
	v := m.opt.Mesh.View()
	if v.Ring == nil {
		return nil, ring.ErrLoading
	}
	events, err := m.plannedEvents(v.Ring, changes)
	if err != nil {
		return nil, err
	}
	now, err := ring.Forecast(v.History, v.Ring.Site())
	if err != nil {
		return nil, err
	}
	then, err := ring.Forecast(v.History, v.Ring.Site(), events...)
	if err != nil {
		return nil, dispatch.Refusal{Err: err}
	}
	return estimate(now, then, v.Ring, m.opt.Statuses(ctx, v.Ring), changes[0].Kind), nil
}

// plannedEvents returns the events that a change would add to the history. It fails for the same
// reasons as the change itself.
func (m *Manager) plannedEvents(r *ring.Ring, changes []gossip.Change) ([]ring.Event, error) {
	change := changes[0]
	if change.Kind == ring.Join {
		return plannedJoins(r, changes)
	}
	change.W = m.opt.W
	e, err := m.opt.Mesh.Gossip.PlanChange(change)
	if err != nil {
		return nil, Refusal(err)
	}
	if change.Kind == ring.Replace && change.To != change.Name {
		return []ring.Event{e, joinEvent(r, gossip.Change{Name: change.To})}, nil // it inherits the slots when it joins
	}
	return []ring.Event{e}, nil
}

// plannedJoins returns the events of nodes that join in this order.
func plannedJoins(r *ring.Ring, joins []gossip.Change) (events []ring.Event, _ error) {
	if len(joins) > maxPlannedJoins {
		return nil, dispatch.Refusal{Err: fmt.Errorf("a plan takes at most %d joins, not %d", maxPlannedJoins, len(joins))}
	}
	for _, join := range joins {
		if r.SiteOf(join.Name) != nil {
			return nil, dispatch.Refusal{Err: fmt.Errorf("%s is a member already", join.Name)}
		}
		if slices.ContainsFunc(events, func(e ring.Event) bool { return e.Name == join.Name }) {
			return nil, dispatch.Refusal{Err: fmt.Errorf("%s is named twice", join.Name)}
		}
		events = append(events, joinEvent(r, join))
	}
	return events, nil
}

// joinEvent returns the event of a new node, with a random actor.
func joinEvent(r *ring.Ring, join gossip.Change) ring.Event {
	e := r.JoinEvent(ring.Member{Name: join.Name, Actor: max(rand.Uint64(), 1), Weight: max(join.Weight, 1)})
	if join.Zone != nil {
		e.Zone = *join.Zone
	}
	return e
}

// estimate describes the transfers between the rings now and then. It takes slot sizes and
// transfer rates from found, the members' statuses.
func estimate(now, then, present *ring.Ring, found map[string]status.Record, change ring.Kind) proto.Map {
	slotSize := slotSizes(present, found)
	away := map[string]bool{}
	for _, name := range present.Names() {
		_, answered := found[name]
		away[name] = !answered
	}
	moves, members := []any{}, []any{}
	total, incoming := int64(0), map[string]int64{}
	for _, s := range ring.Transfers(now, then, away) {
		bytes := int64(slotSize(s.From) * float64(s.Slots))
		moves = append(moves, proto.Map{"from", s.From, "to", s.To, "slots", s.Slots, "bytes", bytes})
		total += bytes
		incoming[s.To] += bytes
	}
	pace := 0.0 // of the slowest member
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
	approximate := ""
	if change == ring.Join && now.Config().Placement != ring.PlacementEqual {
		approximate = "yes" // the new node's tokens are drawn when it joins, so its slots will differ
	}
	return proto.Map{
		"bytes", total, "ms", millis,
		"estimate", approximate,
		"balance-now", balance(now), "zones-now", now.MinZones(), "balance-then", balance(then), "zones-then", then.MinZones(),
		"moves", moves, "members", members,
	}
}

// slotSizes returns a function that gives the mean size of a slot on a member's disk. For a
// member that did not answer, and for "", it gives the mean of the other members.
func slotSizes(r *ring.Ring, found map[string]status.Record) func(name string) float64 {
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
