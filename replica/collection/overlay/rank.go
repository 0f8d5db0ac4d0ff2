package overlay

import (
	"bytes"
	"sort"
)

// Ranker numbers rows, from 0 on.
type Ranker interface {
	// Rank returns how many rows come before row.
	Rank(row []byte) (int, error)
	// Select returns the row that has n rows before it; nil: there are not so many.
	Select(n int) ([]byte, error)
}

// Ranks returns a Ranker of the merged view's rows in [from, to). stored numbers the stored rows of that range. An
// overlay caches what stored answers, so all of its Rankers must be of one range.
func (o *Overlay) Ranks(stored Ranker, from, to []byte) Ranker {
	return &ranks{o: o, stored: stored, span: span{from, to}, outside: o.growthBefore(from)}
}

type ranks struct {
	o      *Overlay
	stored Ranker
	span
	outside int // the growth before the span
}

func (r *ranks) Rank(row []byte) (int, error) {
	n, err := r.stored.Rank(row)
	return n + r.o.growthBefore(row) - r.outside, err
}

// Select finds the last change that is not behind the wanted row. The wanted row is that change, or else a stored
// row with no other change in between.
func (r *ranks) Select(n int) (row []byte, err error) {
	isBehind := func(c *Change) bool {
		if bytes.Compare(c.Row, r.from) < 0 {
			return false
		}
		if err != nil || bytes.Compare(c.Row, r.to) >= 0 {
			return true
		}
		var rank int
		rank, err = r.rankOf(c)
		return rank > n
	}
	var last *Change
	blocks := r.o.blocks
	if b := sort.Search(len(blocks), func(i int) bool { return isBehind(&blocks[i].changes[0]) }); b > 0 {
		changes := blocks[b-1].changes
		last = &changes[sort.Search(len(changes)-1, func(i int) bool { return isBehind(&changes[i+1]) })]
	}
	if err != nil {
		return nil, err
	}
	if last == nil || bytes.Compare(last.Row, r.from) < 0 {
		return r.stored.Select(n)
	}
	if rank, err := r.rankOf(last); err != nil || rank == n && last.Present {
		return last.Row, err
	}
	return r.stored.Select(n - (r.o.growthBefore(last.Row) + last.growth() - r.outside))
}

// rankOf is Rank for the row of a change.
func (r *ranks) rankOf(c *Change) (int, error) {
	if c.storedRank == 0 {
		n, err := r.stored.Rank(c.Row)
		if err != nil {
			return 0, err
		}
		c.storedRank = int32(n) + 1
	}
	return int(c.storedRank) - 1 + r.o.growthBefore(c.Row) - r.outside, nil
}

// growthBefore returns how many rows the changes before a row add.
func (o *Overlay) growthBefore(row []byte) (n int) {
	if len(o.blocks) == 0 {
		return 0
	}
	at, _ := o.find(row)
	for i := range o.blocks[:at.block] {
		n += o.blocks[i].growth
	}
	return n + growthOf(o.blocks[at.block].changes[:at.index])
}
