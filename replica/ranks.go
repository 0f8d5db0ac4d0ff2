package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/overlay"
	"github.com/dynaring/dynaring/replica/rank"
	"github.com/dynaring/dynaring/storage/version"
)

// This file connects the rank index (package rank), which knows only stored rows, with the changes of a group.

// storedRanks is the [overlay.Ranker] of the stored elements of a list, or of the stored order of a sorted set.
type storedRanks struct {
	index    *rank.Index
	name     []byte // of the collection in the index
	state    uint64
	prefix   []byte // of all rows, before their places
	from, to []byte
	walk     rowWalk
}

// noRanks is the Ranker of a collection that the store does not have.
type noRanks struct{}

func (noRanks) Rank([]byte) (int, error)   { return 0, nil }
func (noRanks) Select(int) ([]byte, error) { return nil, nil }

func (s *storedRanks) Rank(row []byte) (int, error) {
	place, before, _ := s.index.Near(s.name, s.state, row[len(s.prefix):])
	return s.count(place, before, func(_ int, at []byte) bool { return bytes.Compare(at, row) < 0 })
}

func (s *storedRanks) Select(n int) (row []byte, err error) {
	place, before, _ := s.index.Seek(s.name, s.state, n)
	_, err = s.count(place, before, func(i int, at []byte) bool {
		if i == n {
			row = bytes.Clone(at)
		}
		return i < n
	})
	return row, err
}

// count walks from a place that has n rows before it, as long as goesOn is true, and returns the rank at which it
// stopped. The index learns the ranks on the way.
func (s *storedRanks) count(place []byte, n int, goesOn func(rank int, row []byte) bool) (int, error) {
	from, begin := slices.Concat(s.prefix, place), n
	if bytes.Compare(from, s.from) < 0 {
		from = s.from
	}
	if bytes.Compare(from, s.to) >= 0 {
		return n, nil
	}
	var marks []rank.Mark
	err := s.walk(from, s.to, false, func(row, _ []byte, damaged error) (bool, error) {
		if damaged != nil || !goesOn(n, row) {
			return false, damaged
		}
		if n > begin && (n-begin)%rank.Apart == 0 {
			marks = append(marks, rank.Mark{Place: bytes.Clone(row[len(s.prefix):]), Rank: n})
		}
		n++
		return true, nil
	})
	if len(marks) > 0 {
		s.index.Learn(s.name, s.state, marks)
	}
	return n, err
}

// listRanks returns the Ranker of a list's elements as the group has changed them; nil: hidden elements are among the
// stored rows, so that rows cannot be counted.
func (g *group) listRanks(c *changes, stored *version.Cell) overlay.Ranker {
	prefix := listName(c.cell, c.rows)
	var base overlay.Ranker = noRanks{}
	if !c.isNew() {
		if !stored.IsLarge() || stored.Rows != c.rows || stored.Kind() != version.List || stored.HasInvisibleRows() {
			return nil
		}
		if !g.r.ranks.Knows(prefix) {
			g.r.ranks.Begin(prefix, stored.Digest(), stored.NumElements())
		}
		from, to := elementRows(c.cell, stored)
		base = &storedRanks{index: &g.r.ranks, name: prefix, state: stored.Digest(), prefix: prefix, from: from, to: to, walk: g.walkStored}
	}
	return g.fieldsOf(c).Ranks(base, slices.Concat(prefix, []byte{byte(version.List)}), slices.Concat(prefix, []byte{byte(version.List) + 1}))
}

// ranks returns the Ranker of a sorted set's order as a group has changed it.
func (o *ordered) ranks() overlay.Ranker {
	var base overlay.Ranker = noRanks{}
	if o.hasStoredOrder() {
		base = &storedRanks{
			index: o.index, name: o.set, state: o.stored.Digest(), prefix: o.name,
			from: o.at(o.stored.FirstPosition()), to: o.at(allTo), walk: o.walkHeld,
		}
	}
	return o.since.orderRows().Ranks(base, o.at(allFrom), o.at(allTo))
}

// hasStoredOrder reports whether stored rows show through the changes to an order.
func (o *ordered) hasStoredOrder() bool {
	return !o.since.orderEnded && o.stored.IsLarge() && o.stored.Rows == o.head.Rows
}

// rank tells the index what the group has stored.
func (g *group) rank() {
	if !g.heads || g.r.ranks.Empty() {
		return
	}
	for i := range g.pending {
		p := &g.pending[i]
		if !p.dirty || p.owner != nil || !p.stored.IsLarge() {
			continue
		}
		stays := p.cell.IsLarge() && p.cell.Rows == p.stored.Rows
		list, set := listName(p.key.Row, p.stored.Rows), orderName(p.key.Row, p.stored.Rows)
		c := g.changesOf(p)
		if c == nil {
			c = &changes{}
		}
		change := rank.Change{Was: p.stored.Digest(), Now: p.cell.Digest()}
		if !stays {
			g.r.ranks.Forget(list)
		} else if g.r.ranks.Knows(list) {
			change.Added, change.Removed = c.moved(g.fieldsOf(c), byte(version.List))
			g.r.ranks.Change(list, change)
		}
		if !stays || c.orderEnded {
			g.r.ranks.Forget(set)
		} else if g.r.ranks.Knows(set) {
			change.Added, change.Removed = c.moved(&c.order, allFrom[0])
			g.r.ranks.Change(set, change)
		}
	}
}
