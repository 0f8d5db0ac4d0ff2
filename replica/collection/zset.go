package collection

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/replica/collection/rank"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file finds members of large sorted sets by score and by rank. It reads the order rows
// (order.go) from the rank index where the index caches them, and else from the store.

// order is the order rows of one sort key, in the state of a Loader's head.
type order struct {
	*Loader
	by     *sortKey
	rows   overlay.Walker // the stored order rows
	prefix []byte         // of the row set
	name   []byte         // of the rows in the rank index
	index  *rank.Index
	budget *loadBudget
}

// All members' score positions lie in [allFrom, allTo).
var allFrom, allTo = (&zset.Range{From: zset.Bound{None: true}, To: zset.Bound{None: true}}).Positions(zset.Member{})

func (l *Loader) order(by *sortKey, rows overlay.Walker) *order {
	row, rowSet := l.Row, l.Head.RowSet()
	return &order{Loader: l, by: by, rows: rows, prefix: RowPrefix(row, rowSet), name: by.prefix(row, rowSet), index: &l.Indexes.ranks}
}

// indexedOrder returns the order that the Loader's rows hold, and has the rank index follow it.
func (l *Loader) indexedOrder(by *sortKey) *order {
	o := l.order(by, nil)
	if !l.memoryOnly {
		o.rows = l.Rows.Walk
		o.startIndexing()
	}
	return o
}

// isAheadOfIndex reports whether a reader has a state that the rank index has not reached. The reader
// must not answer: the next one could find an earlier state in the index.
func (o *order) isAheadOfIndex() bool {
	return !o.memoryOnly && !o.walksFar() && o.index.IsBehind(o.name, o.Head.Digest())
}

// startIndexing has the rank index follow the rows from its committed state on.
func (o *order) startIndexing() {
	if stored, ok := o.storedHead(); ok && !o.index.Tracks(o.name) {
		o.index.Track(o.name, stored.Digest(), o.by.count(stored))
	}
}

// loadMembers returns the head with the answers to p's queries.
func (l *Loader) loadMembers(p *version.Projection) (version.Head, error) {
	o := l.indexedOrder(scores)
	o.budget = budgetOf(p)
	result, named, err := o.runQueries(p)
	switch {
	case err != nil:
		return version.Head{}, err
	case l.ForWrite: // an edit needs the fields of all members that it may change
		l.held.sum = 0
		head, err := l.LoadFields(version.Sorted(append(named, result.Fields()...)))
		if err != nil {
			return version.Head{}, err
		}
		return head.WithResult(result), nil
	case o.isAheadOfIndex():
		return version.Head{}, errIndexBehind
	}
	return l.Head.With(named).WithResult(result), nil
}

// runQueries answers p's queries. It also returns the fields of the members that p names.
func (o *order) runQueries(p *version.Projection) (result *version.QueryResult, named []version.Field, err error) {
	result = &version.QueryResult{Intervals: version.Intervals(p.Ranks, o.Head.NumMembers()), Rank: -1}
	for _, s := range result.Intervals {
		some, err := o.membersAt(s.At, s.N)
		if err != nil {
			return nil, nil, err
		}
		result.Members = append(result.Members, some...)
	}
	if p.RankOf != nil {
		m, position, err := o.lookupMember(p.RankOf)
		if err == nil && position != nil {
			named = append(named, *m)
			result.Rank, err = o.rankOf(position)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	ranges := p.Ranges
	if p.Around != nil {
		m, position, err := o.lookupMember(p.Around.Name)
		if err != nil {
			return nil, nil, err
		}
		if center, ok := zset.ParsePosition(position); ok {
			named, ranges = append(named, *m), p.Around.Ranges(center.Score)
		}
	}
	wanted := cmp.Or(p.MaxMatches, math.MaxInt)
	for _, a := range ranges {
		found, err := o.membersInRange(a, wanted)
		if err != nil {
			return nil, nil, err
		}
		result.Ranges = append(result.Ranges, found)
		if wanted -= len(found.Members); wanted <= 0 {
			break
		}
	}
	return result, named, nil
}

// lookupMember returns a member's field and score position. The position is nil if the member is
// not in the set.
func (o *order) lookupMember(name []byte) (m *version.Field, position []byte, err error) {
	f := version.Projection{Kind: version.SortedSet, Names: [][]byte{name}}.Fields()[0]
	if m, err = fieldOf(o.Rows.Field(o.Row, o.Head.RowSet(), &f)); m == nil {
		return nil, nil, err
	}
	if position = o.Head.AppendScorePosition(nil, m); position == nil || !o.memoryOnly {
		return m, position, nil
	}
	indexed := false // without a snapshot, the field may be newer than the head
	err = o.walkPositions(position, allTo, false, func(at []byte) bool {
		indexed = bytes.Equal(at, position)
		return false
	})
	if err == nil && !indexed {
		err = errIndexBehind
	}
	return m, position, err
}

// membersAt returns n members from rank at on. If there are fewer, order rows are missing.
func (o *order) membersAt(at, n int) (found []zset.Member, err error) {
	add := func(position []byte) bool {
		found = append(found, memberAt(position))
		return o.held.add(len(position)) && len(found) < n
	}
	if skipBack := o.Head.NumMembers() - at - n; skipBack < min(at, o.index.MarkSpacing) {
		err = o.walkPositions(allFrom, allTo, true, func(position []byte) bool {
			skipBack--
			return skipBack >= 0 || add(position)
		})
		slices.Reverse(found)
	} else {
		var from []byte
		var before int
		if from, before, err = o.seekNear(at, nil); err != nil {
			return nil, err
		}
		err = o.walkRanks(from, allTo, before, func(i int, position []byte) bool { return i < at || add(position) })
	}
	if err = cmp.Or(err, o.held.err); err == nil && len(found) < n {
		err = storage.DamagedRow(o.name, 0, "the order of a sorted set has fewer members than the set")
	}
	return found, err
}

// memberAt returns a copy of the member at a score position.
func memberAt(position []byte) zset.Member {
	m, _ := zset.ParsePosition(bytes.Clone(position))
	return m
}

// rankOf returns how many rows come before a position.
func (o *order) rankOf(position []byte) (n int, err error) {
	if o.Changes != nil {
		return o.ranker().Rank(o.orderRowAt(position))
	}
	from, n, err := o.seekNear(0, position)
	if err != nil {
		return 0, err
	}
	err = o.walkRanks(from, position, n, func(i int, _ []byte) bool {
		n = i + 1
		return true
	})
	return n, err
}

// membersInRange returns the members between two bounds, or their number. It may stop at the wanted number of members.
func (o *order) membersInRange(a zset.Range, wanted int) (f zset.RangeResult, err error) {
	f.Range = a
	var first zset.Member
	if a.ByName && o.Head.NumMembers() > 0 {
		some, err := o.membersAt(0, 1)
		if err != nil {
			return f, err
		}
		first = some[0]
	}
	from, to := a.Positions(first)
	if bytes.Compare(from, to) >= 0 {
		return f, nil
	}
	if a.Count || a.Skip > o.index.MarkSpacing {
		err = o.rangeByRank(&f, from, to)
		return f, err
	}
	skip := a.Skip
	err = o.walkPositions(from, to, a.Back, func(position []byte) bool {
		if skip > 0 {
			skip--
			return true
		}
		if a.Matches != nil {
			if m, _ := zset.ParsePosition(position); !a.Matches(m.Score) {
				return true
			}
		}
		f.Members = append(f.Members, memberAt(position))
		return o.held.add(len(position)) && len(f.Members) < wanted && (a.Limit == 0 || len(f.Members) < a.Limit)
	})
	return f, cmp.Or(err, o.held.err)
}

// rangeByRank answers a range query that counts members, or skips many, from the ranks of its bounds.
func (o *order) rangeByRank(f *zset.RangeResult, from, to []byte) error {
	first, err := o.rankOf(from)
	if err != nil {
		return err
	}
	end, err := o.rankOf(to)
	if f.N = end - first; err != nil || f.Count {
		return err
	}
	n := f.N - f.Skip
	if f.Limit > 0 {
		n = min(n, f.Limit)
	}
	if n <= 0 {
		return nil
	}
	at := first + f.Skip
	if f.Back {
		at = end - f.Skip - n
	}
	if f.Members, err = o.membersAt(at, n); f.Back {
		slices.Reverse(f.Members)
	}
	return err
}

// minSelectedRank is the rank below which a walk from the start beats a select among uncommitted
// changes.
const minSelectedRank = 64

// seekNear returns a position, and its rank, from which a walk reaches rank at or, if position is
// not nil, that position.
func (o *order) seekNear(at int, position []byte) (from []byte, before int, err error) {
	known, state := false, o.Stored.Digest()
	switch {
	case position != nil:
		from, before, known = o.index.SeekPosition(o.name, state, position)
	case at == 0 || o.Changes != nil && at < minSelectedRank:
		return o.by.from, 0, nil
	case o.Changes != nil:
		row, err := o.ranker().Select(at)
		if row == nil {
			return o.by.from, 0, err
		}
		return row[len(o.prefix):], at, err
	default:
		from, before, known = o.index.SeekRank(o.name, state, at)
	}
	switch {
	case known && from != nil:
		return from, before, nil
	case known || o.walksFar() || !o.memoryOnly && o.by.count(o.Head) <= o.index.MaxCachedBlock():
		return o.by.from, 0, nil
	}
	return nil, 0, errIndexBehind
}

// walkRanks calls fn with the rank and position of each member in [from, to) until fn returns
// false. The first member has rank i. A long walk teaches the rank index the ranks that it passes.
func (o *order) walkRanks(from, to []byte, i int, fn func(i int, position []byte) bool) error {
	var marks []rank.Mark
	begin := i
	err := o.walkPositions(from, to, false, func(position []byte) bool {
		if i > begin && (i-begin)%o.index.MarkSpacing == 0 {
			marks = append(marks, rank.Mark{Position: bytes.Clone(position), Rank: i})
		}
		i++
		return fn(i-1, position)
	})
	if len(marks) > 0 && o.Changes == nil {
		o.index.AddMarks(o.name, o.Stored.Digest(), marks)
	}
	return err
}

// walkPositions calls fn with the position of each member in [from, to) until fn returns false.
// The position is valid only during the call.
func (o *order) walkPositions(from, to []byte, back bool, fn func(position []byte) bool) error {
	if first := o.by.first(o.Head); bytes.Compare(from, first) < 0 {
		from = first
	}
	if bytes.Compare(from, to) >= 0 {
		return nil
	}
	rows := overlay.Walker(o.walkStored)
	if o.Changes != nil {
		if !o.hasStoredOrder() {
			rows = noRows
		}
		rows = o.Changes.orderOverlay().Over(rows)
	}
	return o.budget.meter(rows)(o.orderRowAt(from), o.orderRowAt(to), back, func(row, _ []byte, damaged error) (bool, error) {
		if damaged != nil {
			return false, damaged
		}
		return fn(row[len(o.prefix):]), nil
	})
}

func (o *order) orderRowAt(position []byte) []byte { return slices.Concat(o.prefix, position) }

// walkStored walks the committed order rows as a read-through cache: it takes positions from the
// rank index, and fills the index's gaps from the store.
func (o *order) walkStored(from, to []byte, back bool, fn storage.Visit) error {
	var buf [16][]byte
	next := o.index.Next
	if back {
		next = o.index.Prev
	}
	from, to = from[len(o.prefix):], to[len(o.prefix):]
	row := bytes.Clone(o.prefix)
	for filled := 0; ; {
		found, gap, ok := next(o.name, o.Stored.Digest(), from, to, buf[:0])
		for _, position := range found {
			row = append(row[:len(o.prefix)], position...)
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
		case ok && gap == nil && len(found) < len(buf):
			return nil
		case ok && gap == nil:
			continue
		case o.memoryOnly && ok:
			return errNotInMemory
		case o.memoryOnly:
			return errIndexBehind
		case ok && filled < maxFilledGaps && (gap.MissedBefore || gap.N > o.index.MaxCachedBlock()):
			filled++
			if done, err := o.fillGap(gap, from, to, back); err != nil {
				return err
			} else if done {
				continue
			}
		}
		if ok && !back && bytes.Compare(from, gap.From) < 0 {
			from = gap.From // the store would step over each row that was deleted before the gap
		}
		return o.rows(o.orderRowAt(from), o.orderRowAt(to), back, fn)
	}
}

// maxFilledGaps is how many gaps one walk fills. A longer walk reads the rest from the store.
const maxFilledGaps = 4

// fillGap caches the positions of a gap in the rank index. Of a gap that is too large, it splits off
// the side at which the walk over [from, to) enters, or divides all of it if the walk begins inside. It
// returns false if it does none of these, or if a position is too long to cache.
func (o *order) fillGap(g *rank.Gap, from, to []byte, back bool) (done bool, err error) {
	first, last := g.From, g.To
	if lowest := o.firstStored(); bytes.Compare(first, lowest) < 0 {
		first = lowest
	}
	if last == nil {
		last = o.by.to
	}
	limit := 0
	switch {
	case g.N <= o.index.MaxCachedBlock():
	case back && bytes.Compare(to, last) >= 0:
		limit = o.index.MarkSpacing
	case !back && bytes.Compare(from, first) <= 0:
		limit = o.index.MarkSpacing + 1
	case o.ForWrite || !o.index.ClaimGap(o.name, g):
		return false, nil
	default:
		rows := storedRanker{index: o.index, name: o.name, state: o.Stored.Digest(), prefix: o.prefix, to: o.orderRowAt(last), walk: o.rows}
		_, err := rows.countRows(first, g.Before, func(int, []byte) bool { return true })
		return err == nil, err
	}
	var positions [][]byte
	long := false
	err = o.rows(o.orderRowAt(first), o.orderRowAt(last), back && limit > 0, func(row, _ []byte, damaged error) (bool, error) {
		if long = rank.IsLong(row[len(o.prefix):]); long {
			return false, damaged
		}
		positions = append(positions, bytes.Clone(row[len(o.prefix):]))
		return len(positions) != limit, damaged
	})
	switch {
	case err != nil || long:
		return false, err
	case limit == 0:
		o.index.FillGap(o.name, o.Stored.Digest(), g, positions)
	case len(positions) == limit && back:
		o.index.AddMarks(o.name, o.Stored.Digest(), []rank.Mark{{Position: positions[limit-1], Rank: g.Before + g.N - limit}})
	case len(positions) == limit:
		o.index.AddMarks(o.name, o.Stored.Digest(), []rank.Mark{{Position: positions[limit-1], Rank: g.Before + limit - 1}})
	}
	return true, nil
}
