package replica

import (
	"bytes"
	"errors"
	"runtime"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/overlay"
	"github.com/dynaring/dynaring/replica/rank"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads elements of large lists by where they are. Those at the ends are with the head
// (version.Cell.LacksEnd). For others the rows are walked, from the nearer end or from a place that the index knows
// (package rank).

// elements returns a large list with the elements that a reader wants.
func (r *Replica) elements(k wire.Key, head *version.Cell, part version.Projection) (*version.Cell, error) {
	if head.HasRanks(part) {
		return head, nil
	}
	row := storage.AppendRow(nil, k.Slot, k.DB, k.Key)
	for again := 0; ; again++ {
		found, err := r.elementsNow(k, row, part, again == maxAgain)
		if found != nil || err != nil || again == maxAgain {
			return found, err
		}
		runtime.Gosched() // a write is visible, but the index does not know of it yet
	}
}

// maxAgain is how often a reader looks again before he walks all the way.
const maxAgain = 10

// elementsNow is elements of one moment; nil: there is no list, or the index is not at this moment yet, and far is not set.
func (r *Replica) elementsNow(k wire.Key, row []byte, part version.Projection, far bool) (found *version.Cell, err error) {
	moment, err := r.store.Snapshot()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, moment.Close()) }()
	head, err := headIn(moment, row)
	switch {
	case err != nil || !head.IsLarge():
		return head, err
	case isReadWhole(head, part, r.now()):
		return r.wholeCell(k)
	}
	l := listRows{walk: walkIn(moment), row: row, head: head, index: &r.ranks, state: head.Digest(), far: far}
	return l.withElements(part)
}

// listRows are the rows of a large list at one moment.
type listRows struct {
	walk  rowWalk
	row   []byte // of the head
	head  *version.Cell
	index *rank.Index
	state uint64 // of the list, for the index
	far   bool   // it walks past any number of elements, whatever the index knows

	// ranks numbers the elements where a group has changed them since that state; nil: it has not.
	ranks func() overlay.Ranker
}

// name is what the index calls the list, and what the rows of its elements begin with.
func listName(row []byte, rows uint32) []byte { return storage.AppendFieldRow(nil, row, rows, nil) }

// withElements returns the head with the elements that are wanted; nil: the index is to be asked again.
func (l *listRows) withElements(part version.Projection) (*version.Cell, error) {
	if part.Find != nil {
		return l.find(part.Find)
	}
	l.walk = budgetOf(part).meter(l.walk)
	wanted := l.head.Elements(part)
	if found := l.head.AtEnds(wanted); found != nil {
		return found, nil
	}
	var fields []version.Field
	for _, s := range wanted {
		some, ok, err := l.stretch(s)
		if err != nil || !ok {
			return nil, err
		}
		fields = append(fields, some...)
	}
	return l.head.WithElements(wanted, fields), nil
}

// stretch returns some elements that lie side by side; ok is false if the index is to be asked again.
func (l *listRows) stretch(s version.Interval) (fields []version.Field, ok bool, err error) {
	from, to := elementRows(l.row, l.head)
	name, n := listName(l.row, l.head.Rows), l.head.NumElements()
	skip, behind := s.At, n-s.At-s.N
	switch {
	case !isFar(l.head, s) || l.head.HasInvisibleRows():
	case l.ranks != nil:
		if ranks := l.ranks(); ranks != nil {
			row, err := ranks.Select(skip)
			if err != nil {
				return nil, false, err
			}
			if row != nil {
				from, skip = row, 0
			}
		}
	default:
		at, before, known := l.index.Seek(name, l.state, skip)
		switch {
		case known && at != nil:
			from, skip = append(slices.Clip(name), at...), skip-before
		case known || l.far:
		case l.index.Knows(name):
			return nil, false, nil
		default:
			l.index.Begin(name, l.state, n)
		}
	}
	var marks []rank.Mark
	if behind < skip {
		fields, err = l.shown(from, to, true, behind, s.N, func(row []byte, passed int) {
			marks = append(marks, rank.Mark{Place: bytes.Clone(row[len(name):]), Rank: n - passed})
		})
		slices.Reverse(fields)
		slices.Reverse(marks)
	} else {
		fields, err = l.shown(from, to, false, skip, s.N, func(row []byte, passed int) {
			marks = append(marks, rank.Mark{Place: bytes.Clone(row[len(name):]), Rank: s.At - skip + passed - 1})
		})
	}
	if len(marks) > 0 && l.ranks == nil {
		l.index.Learn(name, l.state, marks)
	}
	return fields, true, err
}

// isFar reports whether elements lie so far from both ends that the index is worth its while.
func isFar(head *version.Cell, s version.Interval) bool {
	return min(s.At, head.NumElements()-s.At-s.N) > 2*rank.Apart
}

// warmElements has the index know a list before a lane needs elements from its middle: the first walk is long.
func (r *Replica) warmElements(u *Update) {
	row, ok := r.cache.Held(u.row)
	if head := row.Cell; ok && slices.ContainsFunc(head.Elements(u.Projection), func(s version.Interval) bool { return isFar(head, s) }) {
		if !r.ranks.Knows(listName(u.row.Row, head.Rows)) {
			_, _ = r.elements(u.Key, head, u.Projection) // what fails here fails again in the lane
		}
	}
}

// shown returns n elements that the list shows, behind as many as skip from the beginning of some rows, or from their
// end. It calls mark with some of those that it passes, which are counted from 1.
func (l *listRows) shown(from, to []byte, back bool, skip, n int, mark func(row []byte, passed int)) (fields []version.Field, err error) {
	allShown, passed := !l.head.HasInvisibleRows(), 0
	fields = make([]version.Field, 0, min(n, l.head.NumElements()))
	err = l.walk(from, to, back, func(at, value []byte, damaged error) (bool, error) {
		if passed < skip && allShown {
			if passed++; passed%rank.Apart == 0 {
				mark(at, passed)
			}
			return true, nil
		}
		f, err := storedField(at, value, damaged)
		if err != nil {
			return false, err
		}
		switch _, ok := l.head.Shown(&f); {
		case !ok:
			return true, nil
		case passed < skip:
			passed++
			return true, nil
		}
		fields = append(fields, f)
		return len(fields) < n, nil
	})
	return fields, err
}

// elementRows returns the rows in which the elements are that a list or stream shows.
func elementRows(row []byte, head *version.Cell) (from, to []byte) {
	from, to = head.VisiblePositions()
	return storage.AppendFieldRow(nil, row, head.Rows, from), storage.AppendFieldRow(nil, row, head.Rows, to)
}

// withEnds gives a head of a large list or stream the ends that it lacks, n elements of each. If they are damaged, it is left
// without them: that concerns only those who want these elements.
func (r *Replica) withEnds(walk rowWalk, row []byte, head *version.Cell, n int) *version.Cell {
	for side := range 2 {
		if !head.LacksEnd(side) {
			continue
		}
		l := listRows{walk: walk, row: row, head: head}
		from, to := elementRows(row, head)
		fields, err := l.shown(from, to, side == 1, 0, n, nil)
		if err != nil {
			r.damage.note(err)
			return head
		}
		head = head.WithEnd(side, fields)
	}
	return head
}

// elements gives a pending head the elements that a command wants.
func (g *group) elements(row cache.Key, slot uint16, head *version.Cell, part version.Projection) (*version.Cell, error) {
	p, err := g.load(row, slot)
	if err != nil {
		return nil, err
	}
	l := listRows{walk: g.walk, row: row.Row, head: head, index: &g.r.ranks, state: p.stored.Digest(), far: true}
	if c, stored := g.changesOf(p), p.stored; c != nil {
		l.ranks = func() overlay.Ranker { return g.listRanks(c, stored) }
	}
	found, err := l.withElements(part)
	if err == nil {
		return found, nil
	}
	if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
		return head, err
	}
	return g.elements(row, slot, head, part)
}

// manyElements: so many take less time to be walked over than to be read one by one, if they are neighbours.
const manyElements = 8

// neighbours returns what is stored of the first n of some elements, which are sorted: as far as they lie close together, as
// those of a trim do. What cannot be read is left to those who read them one by one.
func (g *group) neighbours(row cache.Key, head *version.Cell, wanted []version.Field) (known []version.Field, n int) {
	last := len(wanted) - 1
	for !wanted[last].IsElement() || wanted[last].Name[0] != wanted[0].Name[0] {
		last--
	}
	wanted = wanted[:last+1]
	from, to := storage.AppendFieldRow(nil, row.Row, head.Rows, wanted[0].Name), storage.AppendFieldRow(nil, row.Row, head.Rows, wanted[last].Name)
	to = append(to, 0)
	others := 0
	known = make([]version.Field, 0, len(wanted))
	_ = g.walk(from, to, false, func(at, value []byte, damaged error) (bool, error) {
		place := at[storage.FieldRowPrefix(row.Row):]
		for n < len(wanted) && bytes.Compare(wanted[n].Name, place) < 0 {
			n++ // it is not there
		}
		if n == len(wanted) || !bytes.Equal(wanted[n].Name, place) {
			others++
			return n < len(wanted) && others < manyElements, nil
		}
		f, err := storedField(at, value, damaged)
		if err == nil {
			known, n, others = append(known, f), n+1, 0
		}
		return n < len(wanted), err
	})
	return known, n
}

// meet gives a head of a large list or stream some elements that are hidden because they expired with an earlier life. They are
// beyond those that are shown, if the list is always pushed to at one end.
func (g *group) meet(row []byte, head *version.Cell) (*version.Cell, error) {
	first, behind := head.ElementPositions()
	from, to := storage.AppendFieldRow(nil, row, head.Rows, first), storage.AppendFieldRow(nil, row, head.Rows, behind)
	var some []version.Field
	for _, back := range []bool{false, true} {
		n := 0
		err := g.walk(from, to, back, func(at, value []byte, damaged error) (bool, error) {
			f, err := storedField(at, value, damaged)
			some = append(some, f)
			n++
			return n < metAtOnce/2, err
		})
		if err != nil {
			return nil, err
		}
	}
	return head.Met(some), nil
}
