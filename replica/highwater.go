package replica

import (
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file keeps dots unique across deletes and restarts (invariant: unique dots).
//
// Each row stores a high-water mark: since this node has had the row, its actor has minted no higher
// dot for the key. The next dot continues from the mark, whatever the slot's floor is by then.
//
//   - A row that came from another node has no mark. This node may have had the key before and
//     dropped it, so counters begin above the floor, which covers every dot of a dropped row.
//   - A mark of an earlier incarnation proves that the current incarnation has minted nothing for
//     the key, because the row was not dropped in between. So counters begin at 1.
//   - A copied data directory continues under a new actor, which has minted nothing yet. So the old
//     actor's marks are upper bounds for the new actor too.
//
// A mark of the current incarnation is also covered: it is no higher than the actor's highest counter in
// the row's cell, or else than the slot's floor. So the higher of these two can replace a mark that was
// not read (leaf_write.go): it is at least as high, and a mark that is too high only skips counters.

// chooseActor runs before each dot is minted, and makes g.actor one that may mint in the slot.
func (g *group) chooseActor(slot uint16) error {
	if g.minter != nil {
		return nil // a workspace mints for the leaders, which check their actors when they install its writes
	}
	if !g.actorConfirmed {
		if err := g.confirmActor(); err != nil {
			return err
		}
	}
	actor, err := g.r.store.ActorFor(slot, g.actor)
	if err == nil {
		g.actor = actor
	}
	return err
}

// confirmActor runs before the first dot after a start is minted. It makes sure that no other copy of
// this data directory mints under the same actor: either the other members confirm that, or the node
// moves to an incarnation that no copy has.
func (g *group) confirmActor() error {
	r := g.r
	r.confirming <- struct{}{} // another lane may be confirming it
	defer func() { <-r.confirming }()
	if !r.actorConfirmed.Load() && !r.isOnlyCopy() {
		if _, err := r.store.SeparateIncarnation(); err != nil {
			return err
		}
	}
	r.actorConfirmed.Store(true)
	g.actor, g.actorConfirmed = r.store.Actor(), true
	return nil
}

// raiseMark has a row's mark cover the dots of this actor in a delta, and reports whether that changes it.
// Not every delta has a new dot, and a row without a mark must not get one below the floor.
func (g *group) raiseMark(p *pending, delta version.Mergeable) bool {
	covered, high := g.coveredByMark(p), delta.Highest(g.actor)
	if high > covered {
		p.highWater = storage.HighWater{Incarnation: g.actor.Inc, Counter: high}
	}
	return high > covered
}

// coveredByMark returns the highest counter that this actor may have minted for a row, as far as its mark tells.
func (g *group) coveredByMark(p *pending) uint64 {
	switch m := p.highWater; {
	case m.Counter == 0:
		return g.floor(p.slot)
	case m.Incarnation == g.actor.Inc:
		return m.Counter
	}
	return 0
}

// coverMark raises the slot's floor if a row's new cell no longer shows its mark, as after a writer has
// truncated the clock.
func (g *group) coverMark(p *pending) {
	if m := p.highWater; m.Incarnation == g.actor.Inc && m.Counter > p.cell.Highest(g.actor) && m.Counter > g.floor(p.slot) {
		g.floors[p.slot] = m.Counter
	}
}

// coveringMark returns a mark that can replace the unread one of a row with the cell c. If c does not
// show the actor, no mark is needed: counters then begin above the floor.
func (g *group) coveringMark(slot uint16, c *version.Cell) storage.HighWater {
	high := c.Highest(g.actor)
	if high == 0 {
		return storage.HighWater{}
	}
	return storage.HighWater{Incarnation: g.actor.Inc, Counter: max(high, g.floor(slot))}
}

// floor returns a slot's floor, as the group has raised it so far.
func (g *group) floor(slot uint16) uint64 { return max(g.r.store.Floor(slot), g.floors[slot]) }

// incrementsOf returns the count in a's contribution to the cell's counter.
func incrementsOf(c *version.Cell, a vclock.Actor) uint64 {
	if c != nil {
		for _, t := range c.Contributions {
			if t.Actor == a {
				return t.Count
			}
		}
	}
	return 0
}
