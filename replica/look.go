package replica

import (
	"bytes"
	"errors"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/secondary"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file finds what a command needs of a large stream: that follows from what the command finds on its way. So the
// command looks (version.Projection.DryRun), and is given all that it has looked at.

// looker reads fields of a large collection, and remembers them.
type looker struct {
	row  []byte // of the head
	head *version.Cell
	get  func(*version.Field) (*version.Field, error) // what is stored of a field
	walk rowWalk                                      // nil: only what the head has is at hand
	seen []version.Field
	err  error

	indexes    *secondary.Cache
	counts     map[string][]version.KeyCount // what it has counted in them
	last       *secondary.Snapshot           // the one that it has used last
	lastPrefix []byte
}

// look returns the head with all fields that a part looks at.
func (l *looker) look(part version.Projection, now int64) (*version.Cell, error) {
	if v, ok := l.head.View(now); ok {
		part.DryRun(v.From(l))
	}
	if l.err != nil {
		return nil, l.err
	}
	found := l.head.With(version.Sorted(l.seen))
	if l.counts != nil {
		found = found.WithResult(&version.QueryResult{Counts: l.counts})
	}
	return found, nil
}

// Has is of [version.Source].
func (l *looker) Has(f *version.Field) *version.Field {
	if l.err != nil {
		return nil
	}
	if l.head.IsAtEnd(f) {
		return l.take(l.head.AtEnd(f))
	}
	f, l.err = l.get(f)
	return l.take(f)
}

func (l *looker) take(f *version.Field) *version.Field {
	if f != nil {
		l.seen = append(l.seen, *f)
	}
	return f
}

// Walk is of [version.Source].
func (l *looker) Walk(from, to []byte, back bool, fn func(*version.Field) bool) {
	if l.err != nil {
		return
	}
	visit := func(f *version.Field) bool { return fn(l.take(f)) }
	from, to, done := l.head.WalkEnds(from, to, back, visit)
	switch {
	case done || bytes.Compare(from, to) >= 0:
		return
	case l.walk == nil:
		l.err = errNotHeld
		return
	}
	l.err = l.walk(l.at(from), l.at(to), back, func(row, value []byte, damaged error) (bool, error) {
		f, err := storedField(row, value, damaged)
		return err == nil && visit(&f), err
	})
}

func (l *looker) at(place []byte) []byte {
	return storage.AppendFieldRow(nil, l.row, l.head.Rows, place)
}

// looked returns a large collection with what a reader looks at.
func (r *Replica) looked(k wire.Key, head *version.Cell, part version.Projection) (found *version.Cell, err error) {
	row := storage.AppendRow(nil, k.Slot, k.DB, k.Key)
	near := looker{row: row, head: head, get: func(*version.Field) (*version.Field, error) { return nil, errNotHeld }}
	if found, err = near.look(part, r.now()); err == nil {
		return found, nil
	}
	moment, err := r.store.Snapshot()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, moment.Close()) }()
	head, err = headIn(moment, row)
	switch {
	case err != nil || !head.IsLarge():
		return head, err
	case isReadWhole(head, part, r.now()):
		return r.wholeCell(k)
	}
	l := looker{row: row, head: head, walk: budgetOf(part).meter(walkIn(moment)), indexes: &r.indexes}
	l.get = func(f *version.Field) (*version.Field, error) {
		return fieldOf(headIn(moment, l.at(f.AppendPosition(nil))))
	}
	found, err = l.look(part, r.now())
	r.damage.note(err)
	return found, err
}

// looked gives a pending head what a command looks at.
func (g *group) looked(row cache.Key, slot uint16, head *version.Cell, part version.Projection) (*version.Cell, error) {
	l := looker{row: row.Row, head: head, walk: g.walk, indexes: &g.r.indexes}
	l.get = func(f *version.Field) (*version.Field, error) { return g.field(row, slot, head, f) }
	found, err := l.look(part, g.now)
	if err == nil {
		return found, nil
	}
	if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
		return head, err
	}
	return g.looked(row, slot, head, part)
}
