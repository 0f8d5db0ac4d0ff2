package collection

import (
	"cmp"
	"errors"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Loader loads fields into the head of one large collection.
type Loader struct {
	Row     []byte        // the key's row
	Head    version.Head  // the state to read
	Stored  *version.Cell // the committed cell: the state that the rank index describes
	Rows    Rows
	Changes *Changes // uncommitted writes on top of Rows; nil: none
	Indexes *Indexes
	Knobs   *knobs.Knobs
	Now     int64        // Unix ms
	Joins   *cache.Cache // keeps the bytes that have been joined of a bitmap's pages; nil: nothing does

	Bookmarks *Bookmarks // of the lane's group; nil: none are kept

	// ForWrite marks a lane's load. It never fails because an index is behind.
	ForWrite bool

	// MaxCounted bounds the order rows that a count of expired fields walks: beyond it, the load fails
	// with [ErrPartlyCounted]. 0: no limit.
	MaxCounted int

	held        heldBytes
	runs        *cache.Cache // has the runs of Head, which is committed; nil: walks are not cached
	memoryOnly  bool         // fail with errNotInMemory rather than walk rows
	ignoreIndex bool         // walk any distance rather than fail with errIndexBehind
}

// ErrPartlyCounted means that a count has reached [Loader.MaxCounted]. The rank index keeps what it has
// learned, so the next count goes on from there.
var ErrPartlyCounted = errors.New("more fields have expired than one step counts")

var (
	// errIndexBehind means that a write is visible, but has not reached the rank index yet.
	errIndexBehind = errors.New("the rank index is at another state of the collection")
	// errNotInMemory means that a query has to read rows.
	errNotInMemory = errors.New("the fields are not in memory")
)

// plan is the way in which a projection is loaded.
type plan uint8

const (
	joinAll  plan = iota // all fields, although the projection asks for fewer
	headOnly             // no field
	byExpiry             // the expired fields of a hash, or their number, through the order rows
	byScore              // sorted set members, through the order rows
	byDryRun             // the stream fields that a dry run of the command reads
	byIndex              // list elements by index or by value
	byCursor             // a page of fields from a cursor on
	byBytes              // some bytes of a bitmap, or its length
	allRows              // all fields
	byName               // named fields
)

func planFor(head version.Head, p *version.Projection, now int64, joinedBytes int) plan {
	switch {
	case head.VisibleCountUnknown(now) || p.Count > 0 && head.HasInvisibleRows() && head.Size() <= joinedBytes:
		return joinAll // a few fields would not tell what is visible
	case head.IsPaged() || p.Kind == version.Bitmap:
		return planForPages(p)
	case (p.Counted || p.Expired > 0) && head.HasPassedFieldExpiry(now):
		return byExpiry
	case p.Head:
		return headOnly
	case p.SelectsMembers() && head.IsSortedSet():
		return byScore
	case p.DryRun != nil:
		return byDryRun
	case p.SelectsElements():
		return byIndex
	case p.Count > 0:
		return byCursor
	case p.IsWhole():
		return allRows
	}
	return byName
}

// Load returns the head with the fields that p selects, or the whole cell.
func (l *Loader) Load(p version.Projection) (*version.Cell, error) {
	return l.run(planFor(l.Head, &p, l.Now, l.Knobs.JoinedBytes), &p)
}

func (l *Loader) run(how plan, p *version.Projection) (*version.Cell, error) {
	if how != joinAll { // which the command has not asked for
		l.held = heldBytes{limit: p.MaxHeld}
	}
	if how == joinAll || how == allRows {
		return l.Whole()
	}
	head, err := l.loadIntoHead(how, p)
	return head.Cell(), err
}

// read is run for a command that only reads. All fields stay loaded in the head, because a join would encode them again.
func (l *Loader) read(how plan, p *version.Projection) (*version.Cell, error) {
	if how != allRows {
		return l.run(how, p)
	}
	l.held = heldBytes{limit: p.MaxHeld}
	fields, err := l.allFields()
	if err != nil {
		return nil, err
	}
	return l.Head.With(fields).Cell(), nil
}

// loadIntoHead runs a plan that loads only some fields.
func (l *Loader) loadIntoHead(how plan, p *version.Projection) (version.Head, error) {
	switch how {
	case headOnly:
		return l.Head, nil
	case byExpiry:
		return l.loadExpired(p)
	case byScore:
		return l.loadMembers(p)
	case byDryRun:
		return l.loadByDryRun(p)
	case byBytes:
		return l.loadPages(p)
	case byIndex:
		return l.loadElements(p)
	case byCursor:
		fields, err := l.visiblePage(*p)
		if err != nil {
			return version.Head{}, err
		}
		return l.Head.With(fields), nil
	}
	return l.LoadFields(p.Fields())
}

// Whole returns the whole cell.
func (l *Loader) Whole() (*version.Cell, error) {
	l.runs = nil // a join changes the fields
	fields, err := l.allFields()
	if err != nil {
		return nil, err
	}
	head, err := l.HeadWithPasts(version.Span{})
	if err != nil {
		return nil, err
	}
	return head.Join(fields), nil
}

func (l *Loader) allFields() ([]version.Field, error) {
	from, to := rowkey.FieldRows(l.Row, l.Head.RowSet())
	return l.FieldsIn(from, to, 0)
}

// IntactFields returns all fields but those whose rows are damaged.
func (l *Loader) IntactFields() (fields []version.Field, err error) {
	from, to := rowkey.FieldRows(l.Row, l.Head.RowSet())
	err = l.walk(from, to, false, func(row, value []byte, damaged error) (bool, error) {
		if f, err := DecodeField(row, value, damaged); err == nil {
			fields = append(fields, f)
		}
		return true, nil
	})
	return fields, err
}

// FieldsIn returns the first limit fields in the rows [from, to). A limit of 0 means all.
func (l *Loader) FieldsIn(from, to []byte, limit int) ([]version.Field, error) {
	v, _ := l.Head.View(0)
	return l.walkFields(stretch{from: from, to: to, expected: min(cmp.Or(limit, v.Len()), v.Len())}, nil, upTo(limit))
}

// LoadFields returns the head with those of the wanted fields that exist. wanted is sorted.
func (l *Loader) LoadFields(wanted []version.Field) (version.Head, error) {
	head, err := l.headWithPastsOf(wanted)
	if err != nil {
		return version.Head{}, err
	}
	found, err := l.namedFields(wanted, nil)
	switch {
	case err != nil:
		return version.Head{}, err
	case len(found) == 0: // as for every push: no copy is needed
		return head.WithoutLoaded(), nil
	}
	return head.With(found), nil
}

// LoadForMerge returns the head with the fields that a merge with c needs, or else the whole cell.
func (l *Loader) LoadForMerge(c version.Mergeable) (_ *version.Cell, err error) {
	fields, all := l.Head.FieldsToMerge(c)
	if all {
		if fields, all, err = l.findFieldsToMerge(c); err != nil {
			return nil, err
		}
	}
	if all {
		return l.Whole()
	}
	head, err := l.LoadFields(fields)
	return head.Cell(), err
}

// findFieldsToMerge gives up beyond half of the fields: it is then cheaper to write the others anew.
func (l *Loader) findFieldsToMerge(c version.Mergeable) (fields []version.Field, all bool, err error) {
	stored := func(yield func(version.Field) bool) {
		from, to := rowkey.FieldRows(l.Row, l.Head.RowSet())
		err = l.walk(from, to, false, func(row, value []byte, damaged error) (bool, error) {
			f, err := DecodeField(row, value, damaged)
			return err == nil && yield(f), err
		})
	}
	v, _ := l.Head.View(0)
	fields, all = l.Head.FindFieldsToMerge(c, stored, v.Len()/2)
	return fields, all, err
}

// namedFields returns those of the wanted fields that exist. wanted is sorted.
func (l *Loader) namedFields(wanted []version.Field, budget *loadBudget) (found []version.Field, err error) {
	mayWalk := l.ForWrite
	for i := 0; i < len(wanted); i++ {
		f := &wanted[i]
		switch {
		case l.Head.IsAtEnd(f):
			if f = l.Head.AtEnd(f); f != nil {
				found = append(found, *f)
			}
		case mayWalk && len(wanted)-i >= minElementRun && f.IsElement():
			run, n := l.elementRun(wanted[i:])
			found, i, mayWalk = append(found, run...), i+n-1, false
		default:
			cell, err := l.Rows.Field(l.Row, l.Head.RowSet(), f)
			if err == nil {
				err = budget.spend(len(cell.Bytes()))
			}
			if err != nil {
				return nil, err
			}
			if cell == nil {
				continue
			}
			if found = append(found, cell.Fields[0]); !l.held.add(len(cell.Bytes())) {
				return nil, l.held.err
			}
		}
	}
	return found, nil
}

// visiblePage returns the page that p selects. It grows the page until p.MinVisible of its fields are
// visible, or the page holds all fields.
func (l *Loader) visiblePage(p version.Projection) ([]version.Field, error) {
	const shortField = 256 // bytes, with its clock
	if v, _ := l.Head.View(l.Now); v.Len() <= p.AllUpTo && l.Head.Size() <= p.AllUpTo*shortField {
		p.Count = max(p.Count, p.AllUpTo)
	}
	for ; ; p.Count *= 4 {
		l.held.sum = 0
		found, err := l.selectedPage(&p)
		if err != nil || len(found) < p.Count || p.MinVisible == 0 {
			return found, err
		}
		if v, _ := l.Head.With(found).View(l.Now); v.Kind != p.Kind || v.Loaded().Len() >= min(p.MinVisible, v.Len()) {
			return found, nil
		}
	}
}

// selectedPage returns the page that p selects. Only a sample skips expired fields: a scan's page may
// come back empty, so that its cost is bounded.
func (l *Loader) selectedPage(p *version.Projection) ([]version.Field, error) {
	if p.MinVisible > 0 && p.Kind == version.Hash && l.Head.HasPassedFieldExpiry(l.Now) {
		return l.unexpiredSample(p.From, p.Count, p.MinVisible)
	}
	return l.page(p.Kind, p.From, p.Count, l.FieldsIn)
}

// fieldReader is [Loader.FieldsIn], or a variant that leaves fields out.
type fieldReader func(from, to []byte, limit int) ([]version.Field, error)

// page returns count fields from a cursor on, wrapping around at the end. The result is sorted.
func (l *Loader) page(kind version.Kind, cursor uint64, count int, read fieldReader) ([]version.Field, error) {
	start := l.rowAt(version.AppendStart(nil, kind, cursor&version.LastCursor))
	_, end := rowkey.FieldRows(l.Row, l.Head.RowSet())
	found, err := read(start, end, count)
	if left := count - len(found); err == nil && left > 0 {
		var wrapped []version.Field
		wrapped, err = read(l.rowAt(version.AppendStart(nil, kind, 0)), start, left)
		found = append(wrapped, found...)
	}
	return found, err
}

// walk visits the field rows with the uncommitted changes applied.
func (l *Loader) walk(from, to []byte, back bool, fn storage.Visit) error {
	switch c := l.Changes; {
	case l.memoryOnly:
		return errNotInMemory
	case c == nil:
		return l.Rows.Walk(from, to, back, fn)
	case c.IsNew():
		return c.fieldOverlay().Over(noRows)(from, to, back, fn)
	default:
		return c.fieldOverlay().Over(l.Rows.Walk)(from, to, back, fn)
	}
}

// rowAt returns the row of a position.
func (l *Loader) rowAt(position []byte) []byte {
	return rowkey.AppendField(nil, l.Row, l.Head.RowSet(), position)
}

// storedHead returns the committed head. ok is false unless it has the same rows as l.Head.
func (l *Loader) storedHead() (stored version.Head, ok bool) {
	stored, _ = l.Stored.AsHead()
	return stored, stored.HasRowSet(l.Head.RowSet())
}

// walksFar reports whether a query walks any distance when the rank index cannot help.
func (l *Loader) walksFar() bool { return l.ForWrite || l.ignoreIndex }
