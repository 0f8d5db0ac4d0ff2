package replica

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is about what rows record of this node's own counters (invariant: unique dots). The record is an
// upper bound: for as long as this node has known the key, its actor has minted no higher
// dot for it. So the next dot continues from the record, whatever the slot's floor is by
// then. A row that came from another node has no record, because this node may have had the
// key before, and dropped it. All dots that it minted then are at or below the floor.
//
// A record of an earlier incarnation shows that the present one has minted nothing for the key:
// the row was not dropped in between. So its counters begin at 1, whatever the floor is.
//
// A copied directory continues under an actor of its own, which has minted nothing yet. So
// what its rows record of the old actor is an upper bound for the new one too.

// makeSure sees to it, before the first dot since the start is minted, that no other copy of this data
// directory mints under the same actor. The other members know that, or the node goes on under an
// incarnation that no other copy has.
func (g *group) makeSure() error {
	r := g.r
	r.settling <- struct{}{} // another lane may be at it
	defer func() { <-r.settling }()
	if !r.sure.Load() && !r.alone() {
		if _, err := r.store.SeparateIncarnation(); err != nil {
			return err
		}
	}
	r.sure.Store(true)
	g.actor, g.sure = r.store.Actor(), true
	return nil
}

// mintedBy returns a record as a dot, with the actor that it belongs to.
func (r *Replica) mintedBy(m storage.Minted) version.Dot {
	if m.Counter == 0 {
		return version.Dot{}
	}
	return version.Dot{Actor: version.Actor{ID: r.store.Actor().ID, Inc: m.Incarnation}, Counter: m.Counter}
}

// reached returns the highest counter of actor a, of dots or increments, that is known from
// the row.
func (p *pending) reached(a version.Actor) uint64 {
	high := max(p.cell.Highest(a), p.cell.Counted(a))
	if p.minted.Incarnation == a.Inc {
		high = max(high, p.minted.Counter)
	}
	return high
}

// recordOf makes the record of a row that was written before records existed, and not since.
// If the actor that wrote it is still in use, it may have dropped the key before; the floor
// covers all that it minted then, so the record is at least the floor. If a crash has ended
// that actor, it may have minted more than the disk shows, but it mints no more.
func (r *Replica) recordOf(row []byte, c *version.Cell) storage.Minted {
	wrote := r.store.Unrecorded()
	high := c.Highest(wrote)
	if high == 0 {
		return storage.Minted{}
	}
	if wrote == r.store.Actor() {
		high = max(high, r.store.Floor(binary.BigEndian.Uint16(row[1:])))
	}
	return storage.Minted{Incarnation: wrote.Inc, Counter: high}
}

// maxGaps is how many gaps a context may keep. Some gaps are writes that the reader has not
// seen, and a few cost nothing. Many gaps come from the time before rows had records.
const maxGaps = 8

// Seen returns the context of a reader who has read c as the whole cell of k. The caller
// guarantees that this node is a present owner of the slot. Then, if c is also what this
// replica holds, gaps in its own counters are not writes that the reader has missed (see
// Update.Owner), and Seen fills them if there are many. They also disappear from what DPUT
// writes, because it uses the given context as the clock.
func (r *Replica) Seen(k wire.Key, c *version.Cell) version.Context {
	x := c.Context()
	if !slices.ContainsFunc(x.Past, func(p version.Pair) bool { return len(p.Extra) > maxGaps }) {
		return x
	}
	return r.whole(k, c, x)
}

func (r *Replica) whole(k wire.Key, c *version.Cell, x version.Context) version.Context {
	key := r.cache.Key(storage.AppendRow(nil, k.Slot, k.DB, k.Key))
	own, ok := r.cache.Held(key)
	if !ok {
		var err error
		if own, err = r.read(key); err != nil {
			return x // a read of the cell itself reports the error
		}
	}
	if own.Cell.Digest() != c.Digest() {
		return x
	}
	return x.Whole(r.mintedBy(own.Minted))
}

// countOf returns how many increments of actor a the cell shows.
func countOf(c *version.Cell, a version.Actor) uint64 {
	if c != nil {
		for _, t := range c.Totals {
			if t.Actor == a {
				return t.Count
			}
		}
	}
	return 0
}
