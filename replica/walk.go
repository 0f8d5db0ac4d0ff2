package replica

import (
	"context"

	"github.com/dynaring/dynaring/replica/overlay"
	"github.com/dynaring/dynaring/storage"
)

// This file walks over rows in their order: the store's rows, and those rows as a group has changed them.

// rowWalk calls fn with the rows from from up to to, or back, as they are at one moment.
type rowWalk = overlay.Walker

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

// noRows is the rowWalk of a collection that the store does not have.
func noRows([]byte, []byte, bool, storage.Visit) error { return nil }

// walkStored is a rowWalk over the rows without the group's changes.
func (g *group) walkStored(from, to []byte, back bool, fn storage.Visit) error {
	if g.snapshot != nil {
		return walkIn(g.snapshot)(from, to, back, fn)
	}
	return walkIn(g.r.store)(from, to, back, fn)
}

// walk is a rowWalk over the fields of one collection as the group has left them.
func (g *group) walk(from, to []byte, back bool, fn storage.Visit) error {
	switch c := g.changesAt(from); {
	case c == nil:
		return g.walkStored(from, to, back, fn)
	case c.isNew():
		return g.fieldsOf(c).Over(noRows)(from, to, back, fn)
	default:
		return g.fieldsOf(c).Over(g.walkStored)(from, to, back, fn)
	}
}

// scan is walk as a [storage.Scanner].
func (g *group) scan(_ context.Context, from, to []byte, limit int, fn storage.Visit) error {
	return g.walk(from, to, false, func(row, value []byte, damaged error) (bool, error) {
		more, err := fn(row, value, damaged)
		limit--
		return more && limit != 0, err
	})
}
