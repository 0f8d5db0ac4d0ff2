package replica

import (
	"bytes"
	"errors"
	"runtime"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/rank"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has readers and lanes find members of large sorted sets (members.go): where the index holds their places, in
// memory, and else in the rows, which it is then given to hold.

// members returns a large sorted set with the answers to the questions of a part.
func (r *Replica) members(k wire.Key, head *version.Cell, part version.Projection) (*version.Cell, error) {
	row := storage.AppendRow(nil, k.Slot, k.DB, k.Key)
	for again := 0; ; again++ {
		found, err := r.membersHeld(k, row, head, part)
		if err != nil && (errors.Is(err, errBehind) || errors.Is(err, errNotHeld)) {
			found, err = r.membersStored(k, row, part, again == maxAgain)
		}
		if !errors.Is(err, errBehind) {
			r.damage.note(err)
			return found, err
		}
		runtime.Gosched() // a write is visible, but the index does not know of it yet
		if head, err = r.Head(k); err != nil || !head.IsSortedSet() {
			return head, err
		}
		if isReadWhole(head, part, r.now()) {
			return r.wholeCell(k)
		}
	}
}

// membersHeld is members where the index holds all that is needed.
func (r *Replica) membersHeld(k wire.Key, row []byte, head *version.Cell, part version.Projection) (*version.Cell, error) {
	o := ordered{row: row, head: head, stored: head, index: &r.ranks}.begin()
	o.get = func(f *version.Field) (*version.Cell, error) { return r.current(r.fieldKey(row, head.Rows, f)) }
	return o.answer(part)
}

// membersStored is members of a moment of the store.
func (r *Replica) membersStored(k wire.Key, row []byte, part version.Projection, far bool) (found *version.Cell, err error) {
	moment, err := r.store.Snapshot()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, moment.Close()) }()
	head, err := headIn(moment, row)
	switch {
	case err != nil || !head.IsSortedSet():
		return head, err
	case isReadWhole(head, part, r.now()):
		return r.wholeCell(k)
	}
	o := ordered{row: row, head: head, stored: head, index: &r.ranks, rows: walkIn(moment), far: far}.begin()
	o.get = func(f *version.Field) (*version.Cell, error) {
		return headIn(moment, storage.AppendFieldRow(nil, row, head.Rows, f.AppendPosition(nil)))
	}
	if found, err = o.answer(part); err == nil && !far && r.ranks.IsBehind(o.set, head.Digest()) {
		err = errBehind // the next reader must not find an earlier moment
	}
	return found, err
}

// answer returns the head with the answers to the questions of a part.
func (o *ordered) answer(part version.Projection) (*version.Cell, error) {
	f, named, err := o.find(part)
	if err != nil {
		return nil, err
	}
	return o.head.With(named).WithResult(f), nil
}

// members gives a pending head the answers to the questions of a part, and all members that these name.
func (g *group) members(row cache.Key, slot uint16, head *version.Cell, part version.Projection) (*version.Cell, error) {
	p, err := g.load(row, slot)
	if err != nil {
		return nil, err
	}
	o := ordered{row: row.Row, head: head, stored: p.stored, index: &g.r.ranks, rows: g.walkStored, since: g.changesOf(p), far: true}.begin()
	o.get = func(f *version.Field) (*version.Cell, error) {
		p, err := g.load(g.r.fieldKey(row.Row, head.Rows, f), slot)
		if err != nil {
			return nil, err
		}
		return p.cell, nil
	}
	f, named, err := o.find(part)
	if err == nil {
		head, err = g.give(row, slot, head, version.Sorted(append(named, f.Names()...)))
		if err == nil && head.IsLarge() {
			head = head.WithResult(f)
		}
		return head, err
	}
	if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
		return head, err
	}
	return g.members(row, slot, head, part)
}

// walkHeld is a walk over the places that the index holds. Those that it does not hold are read, and it is given them.
func (o *ordered) walkHeld(from, to []byte, back bool, fn storage.Visit) error {
	var room [16][]byte
	next := o.index.Next
	if back {
		next = o.index.Back
	}
	from, to = from[len(o.name):], to[len(o.name):]
	row := bytes.Clone(o.name)
	for filled := 0; ; {
		found, gap, ok := next(o.set, o.stored.Digest(), from, to, room[:0])
		for _, place := range found {
			row = append(row[:len(o.name)], place...)
			if more, err := fn(row, nil, nil); err != nil || !more {
				return err
			}
		}
		if n := len(found); n > 0 && back {
			to = found[n-1]
		} else if n > 0 {
			from = append(bytes.Clone(found[n-1]), 0)
		}
		switch {
		case ok && gap == nil && len(found) < len(room):
			return nil
		case ok && gap == nil:
			continue
		case o.rows == nil && ok:
			return errNotHeld
		case o.rows == nil:
			return errBehind
		case ok && filled < maxFilled && (gap.Again || gap.N > rank.Loadable):
			filled++
			if done, err := o.fill(gap, from, to, back); err != nil {
				return err
			} else if done {
				continue
			}
		}
		return o.rows(o.at(from), o.at(to), back, fn)
	}
}

// maxFilled is how many gaps are filled for one question. Whoever wants more members than that reads them from the rows.
const maxFilled = 4

// fill has the index hold the places of a gap, or of that side of it where a walk from one place to another begins. It
// returns false if they are too many, or too long.
func (o *ordered) fill(g *rank.Gap, from, to []byte, back bool) (done bool, err error) {
	first, last := g.From, g.To
	if least := o.stored.FirstPosition(); bytes.Compare(first, least) < 0 {
		first = least
	}
	if last == nil {
		last = allTo
	}
	most := 0
	switch {
	case g.N <= rank.Loadable:
	case back && bytes.Compare(to, last) >= 0:
		most = rank.Apart
	case !back && bytes.Compare(from, first) <= 0:
		most = rank.Apart + 1
	default:
		return false, nil
	}
	var places [][]byte
	long := false
	err = o.rows(o.at(first), o.at(last), back && most > 0, func(row, _ []byte, damaged error) (bool, error) {
		if long = rank.IsLong(row[len(o.name):]); long {
			return false, damaged
		}
		places = append(places, bytes.Clone(row[len(o.name):]))
		return len(places) != most, damaged
	})
	switch {
	case err != nil || long:
		return false, err
	case most == 0:
		o.index.Hold(o.set, o.stored.Digest(), g, places)
	case len(places) == most && back:
		o.index.Learn(o.set, o.stored.Digest(), []rank.Mark{{Place: places[most-1], Rank: g.Before + g.N - most}})
	case len(places) == most:
		o.index.Learn(o.set, o.stored.Digest(), []rank.Mark{{Place: places[most-1], Rank: g.Before + most - 1}})
	}
	return true, nil
}
