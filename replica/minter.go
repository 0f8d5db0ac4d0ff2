package replica

import (
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file lets a [Workspace] on another node mint this replica's dots. A slot's keys then have one writer, the
// slot's leader, wherever its scripts run: clocks, counters and streams grow no faster than under plain commands.
//
// The workspace does not know this replica's high-water marks, and so it assumes them. This replica installs a write
// only if it has the very cell that the workspace has seen, and if the assumption holds. It then treats the write
// like one that it has prepared itself (invariant: unique dots).

// Minter is what a workspace has to know of a replica to mint its dots. The zero Minter mints none.
type Minter struct {
	Actor vclock.Actor
	Floor uint64 // at least that of every slot
}

// Minter returns this replica's Minter.
func (r *Replica) Minter() Minter { return Minter{r.store.Actor(), r.store.HighestFloor()} }

// lastCounter returns the counter above which m mints for a cell. To go above the floor is always safe, because
// marks are covered (highwater.go). But it leaves a gap in the clock, and only a string's next write fills that.
func (m *Minter) lastCounter(c *version.Cell) uint64 {
	high := c.Highest(m.Actor)
	if high > 0 && c.IsCollection() {
		return high
	}
	return max(high, m.Floor)
}

// mark returns the high-water mark that m assumes for a cell, as [version.Mint] wants it.
func (m *Minter) mark(c *version.Cell) vclock.Dot {
	if c.Highest(m.Actor) == 0 {
		return vclock.Dot{}
	}
	return vclock.Dot{Actor: m.Actor, Counter: m.lastCounter(c)}
}

// install makes a delta that m has minted the prepared write of u. The caller has checked that the delta was made of
// this replica's cell. Later operations of the transaction do not see it.
func (g *group) install(u *Update, m Minter, delta version.Mergeable) error {
	if err := g.chooseActor(u.Key.Slot); err != nil {
		return err
	}
	p, err := g.loadRow(u.row, u.Key.Slot, outlineOnly)
	if err != nil {
		return err
	}
	used := max(p.cell.Highest(g.actor), g.coveredByMark(p))
	if !g.isTxn || !u.Owner || m.Actor != g.actor || m.Floor < g.floor(p.slot) || m.lastCounter(p.cell) < used {
		return ErrChanged
	}
	u.Delta = delta
	return nil
}
