package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/dynaring/dynaring/storage"
)

// This file walks over rows in their order: those of the store, and those that a group has changed and not stored yet.

// rowWalk calls fn with the rows from from up to to, or back, as they are at one moment.
type rowWalk func(from, to []byte, back bool, fn storage.Visit) error

// bothWays is a store, or one of its moments.
type bothWays interface {
	Scan(ctx context.Context, from, to []byte, limit int, fn storage.Visit) error
	ScanBack(ctx context.Context, from, to []byte, limit int, fn storage.Visit) error
}

func walkIn(rows bothWays) rowWalk {
	return func(from, to []byte, back bool, fn storage.Visit) error {
		if back {
			return rows.ScanBack(context.Background(), from, to, 0, fn)
		}
		return rows.Scan(context.Background(), from, to, 0, fn)
	}
}

// walk is a rowWalk over the rows as the group has left them.
func (g *group) walk(from, to []byte, back bool, fn storage.Visit) error {
	var moves []move
	for i := range g.pending {
		if p := &g.pending[i]; p.dirty && bytes.Compare(p.key.Row, from) >= 0 && bytes.Compare(p.key.Row, to) < 0 {
			if len(moves) == manyElements { // then most of the group is likely to be here
				moves = slices.Grow(moves, len(g.pending)-i)
			}
			moves = append(moves, move{p.key.Row, p.cell != nil, p.cell.Bytes()})
		}
	}
	slices.SortFunc(moves, func(a, b move) int { return bytes.Compare(a.row, b.row) }) // those of one write are sorted
	return walkOver(walkIn(g.r.store), moves)(from, to, back, fn)
}

// walkOver returns a walk over the same rows as another one, some of which have changed since. These are sorted.
func walkOver(rows rowWalk, moves []move) rowWalk {
	return func(from, to []byte, back bool, fn storage.Visit) error {
		first, _ := findMove(moves, from)
		end, _ := findMove(moves, to)
		if moves := moves[first:max(first, end)]; len(moves) > 0 {
			return rows.over(moves, from, to, back, fn)
		}
		return rows(from, to, back, fn)
	}
}

func findMove(moves []move, row []byte) (at int, found bool) {
	return slices.BinarySearchFunc(moves, row, func(m move, row []byte) int { return bytes.Compare(m.row, row) })
}

// over is a walk over rows of which some have changed: left are those that it has not come to yet.
func (w rowWalk) over(left []move, from, to []byte, back bool, fn storage.Visit) error {
	if back {
		left = slices.Clone(left)
		slices.Reverse(left)
	}
	more := true
	upTo := func(row []byte) (err error) { // nil: to the end
		for more && err == nil && len(left) > 0 {
			m := left[0]
			if order := bytes.Compare(m.row, row); row != nil && (order == 0 || order > 0 != back) {
				return nil
			}
			if left = left[1:]; m.comes {
				more, err = fn(m.row, m.value, nil)
			}
		}
		return err
	}
	err := w(from, to, back, func(row, value []byte, damaged error) (bool, error) {
		err := upTo(row)
		if err == nil && more && !(len(left) > 0 && bytes.Equal(left[0].row, row)) {
			more, err = fn(row, value, damaged)
		}
		return more, err
	})
	if err == nil && more {
		err = upTo(nil)
	}
	return err
}
