package membership

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// maxPlannedJoins bounds the joins of one plan, each of which computes a ring.
const maxPlannedJoins = 100

// Plan estimates what one membership change, several joins or several leaves would move once the
// current transfers are done, and what the disks would hold then. It names only keys that the user may read.
func (m *Manager) Plan(ctx context.Context, changes []gossip.Change, user *acl.User) (any, error) {
	f, err := m.forecast(ctx, changes)
	if err != nil {
		return nil, err
	}
	if change := m.completeChange(changes[0]); change.Kind == ring.Stay || change.Rewind {
		f.now = f.present // the current transfers will not be done
	}
	return append(f.describe(changes[0].Kind), "untagged", f.queuesSlowedDown(user)), nil
}

// queuesSlowedDown describes the queues without a hash tag, if the change ends that each node owns all keys.
func (f *forecast) queuesSlowedDown(user *acl.User) []string {
	if n := f.now.Config().N; len(f.now.Members()) > n || len(f.then.Members()) <= n {
		return []string{}
	}
	_, all := status.UntaggedQueues(f.statuses, user)
	return append([]string{}, all...)
}

// forecast is what a change would lead to.
type forecast struct {
	present   *ring.Ring
	now, then *ring.Ring // once all transfers are done, without and with the change
	statuses  map[string]status.Record
	usage
	full []string // the members whose disks the change would fill, sorted
}

// forecast fails for the same reasons as the changes themselves, but for full disks.
func (m *Manager) forecast(ctx context.Context, changes []gossip.Change) (*forecast, error) {
	v := m.opt.Mesh.View()
	if v.Ring == nil {
		return nil, ring.ErrLoading
	}
	events, err := m.plannedEvents(v.Ring, changes)
	if err != nil {
		return nil, Refusal(err)
	}
	f := &forecast{present: v.Ring}
	if f.now, err = ring.Forecast(v.History, v.Ring.Site()); err != nil {
		return nil, dispatch.Refusal{Err: err}
	}
	if f.then, err = ring.Forecast(v.History, v.Ring.Site(), events...); err != nil {
		return nil, dispatch.Refusal{Err: err}
	}
	if err := f.checkLeaves(events); err != nil {
		return nil, dispatch.Refusal{Err: err}
	}
	var asked sync.WaitGroup
	asked.Go(func() { f.statuses = m.opt.Statuses(ctx, v.Ring) })
	sizes := m.gatherSizes(ctx, v.Ring)
	asked.Wait()
	f.usage = measureUsage(v.Ring, f.statuses, sizes, m.opt.Disk.KeepsFree())
	f.forecastDisks()
	return f, nil
}

// checkLeaves refuses leaves that are allowed one by one, but together leave too few members. The ring ignores
// the last of them.
func (f *forecast) checkLeaves(events []ring.Event) error {
	for _, e := range events[1:] {
		_, stays := f.then.Member(e.Name)
		switch left := f.then.Staying() - 1; {
		case e.Kind != ring.Leave || !stays:
		case left == 0:
			return fmt.Errorf("%s would be the last member, which cannot leave", e.Name)
		default:
			return fmt.Errorf("without %s too there are %d members, and the cluster keeps %d copies of every key: "+
				"add a node first, or use --force", e.Name, left, f.then.Config().N)
		}
	}
	return nil
}

// plannedEvents returns the events that changes would add to the history.
func (m *Manager) plannedEvents(r *ring.Ring, changes []gossip.Change) (events []ring.Event, _ error) {
	if changes[0].Kind == ring.Join {
		return plannedJoins(r, changes)
	}
	for _, change := range changes {
		if slices.ContainsFunc(events, func(e ring.Event) bool { return e.Name == change.Name }) {
			return nil, dispatch.Refusal{Err: fmt.Errorf("%s is named twice", change.Name)}
		}
		change.Force = changes[len(changes)-1].Force // the last word counts for all
		e, err := m.plannedEvent(change)
		if err != nil {
			return nil, err
		}
		if events = append(events, e); change.Kind == ring.Replace && change.To != change.Name {
			events = append(events, joinEvent(r, gossip.Change{Name: change.To})) // it inherits the slots when it joins
		}
	}
	return events, nil
}

// plannedEvent returns the event that a change would add to the history.
func (m *Manager) plannedEvent(change gossip.Change) (ring.Event, error) {
	e, err := m.opt.Mesh.Gossip.PlanChange(m.completeChange(change))
	if err == nil && change.Kind == ring.Stay {
		err = m.checkMayStay(change.Name)
	}
	return e, err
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

// describe returns the reply of DCLUSTER PLAN.
func (f *forecast) describe(change ring.Kind) proto.Map {
	now, then, found := f.now, f.then, f.statuses
	away := map[string]bool{}
	for _, name := range f.present.Names() {
		_, answered := found[name]
		away[name] = !answered
	}
	moves, members := []any{}, []any{}
	transfers, incoming, slots, total := ring.Transfers(now, then, away), f.gainedBytes(now, then), map[string]int{}, int64(0)
	for _, s := range transfers {
		slots[s.To] += s.Slots
	}
	for _, s := range transfers {
		bytes := int64(float64(incoming[s.To]) * float64(s.Slots) / float64(slots[s.To]))
		moves = append(moves, proto.Map{"from", s.From, "to", s.To, "slots", s.Slots, "bytes", bytes})
		total += bytes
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
		d := f.disks[name]
		if _, answered := found[name]; !answered {
			d.stored = -1
		}
		members = append(members, proto.Map{
			"name", name, "zone", m.Zone, "weight", m.Weight, "slots-now", before[name], "slots-then", after[name],
			"disk-now", d.stored, "disk-then", d.then, "disk-limit", cmp.Or(d.capacity, -1),
		})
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
		"moves", moves, "members", members, "full", append([]string{}, f.full...),
	}
}
