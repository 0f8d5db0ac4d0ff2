package version

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file has the fast paths of Merge for collections. In most merges, a write meets exactly
// the state that its writer had seen: first on the replica that mints it, and then on each of
// the others. That case needs no arithmetic on dot sets. Each fast path must give the same
// result as the general merge, or decline.

// For a collection of up to maxFullStateBytes, the delta of a write is the whole cell. Replicas
// that had the writer's state adopt it as it is, and the others catch up on what they have
// missed.
const maxFullStateBytes = 512

// applyNextEdit merges the delta d if its writer had seen exactly c. ok is false if the fast
// path does not apply.
func (c *Cell) applyNextEdit(d *Cell) (next *Cell, ok bool) {
	if !d.isEdit() {
		return nil, false
	}
	return c.afterEdit(&d.Versions[0], d.Fields)
}

// isEdit reports whether the cell is the delta of one edit, without string increments.
func (c *Cell) isEdit() bool { return c.isOneWrite() && len(c.Contributions) == 0 }

// isOneWrite reports whether the cell is the delta of one edit: outside its own fields it has
// observed only its own dot.
func (c *Cell) isOneWrite() bool {
	return c.isDelta() && len(c.Versions) == 1 && vclock.Equal(c.Missing, c.Versions[0].Past)
}

// joinConsecutiveEdits is joinDeltas for the usual pipeline: each edit has seen exactly the one before it, and
// changes other fields. So the last version replaces the others, and all fields survive.
func joinConsecutiveEdits(deltas []Mergeable) (_ deltaParts, ok bool) {
	var last *Version
	n := 0
	for _, d := range deltas {
		if !d.isEdit() || last != nil && !d.Versions[0].follows(last) {
			return deltaParts{}, false
		}
		last, n = &d.Versions[0], n+len(d.Fields)
	}
	fields := make([]Field, 0, n)
	for _, d := range deltas {
		fields = append(fields, d.Fields...)
	}
	if fields = Sorted(fields); len(fields) < n {
		return deltaParts{}, false
	}
	return deltaParts{versions: []Version{*last}, fields: fields, observed: last.Clock().Without(deltas[0].Missing)}, true
}

// follows reports whether v's writer had seen exactly w and its causal past.
func (v *Version) follows(w *Version) bool {
	return vclock.EqualWith(v.Past, w.Past, w.Dot) && !v.Past.Contains(v.Dot)
}

// applyNextEditToHead is applyNextEdit for a head into which d's fields are loaded.
func (h Head) applyNextEditToHead(d Mergeable) (next *Cell, ok bool) {
	if !d.isEdit() || len(h.Versions) != 1 || len(h.Contributions)+len(h.Missing) > 0 || len(h.Fields) > len(h.expiries()) {
		return nil, false
	}
	v, was := &d.Versions[0], &h.Versions[0]
	if v.Kind() != was.Kind() || !v.follows(was) {
		return nil, false
	}
	begin, ok := h.begin()
	if !ok {
		return nil, false
	}
	e := newCollectionCellOf(v, h.Collection)
	loaded := make([]Field, len(d.Fields))
	for i := range d.Fields {
		known := h.LookupField(&d.Fields[i])
		if loaded[i], ok = known.applyChange(&d.Fields[i], v); !ok || loaded[i].Name[0] == 0 {
			return nil, false
		}
		if known != nil {
			e.collection.toggleField(known, -1, begin)
		}
		e.collection.toggleField(&loaded[i], 1, begin)
	}
	if e.collection.isEmpty() {
		return nil, false
	}
	e.collection.updateEnds(loaded, h.Collection, begin)
	e.collection.loaded, e.collection.intervals, e.collection.result = loaded, nil, nil
	e.collection.Fields = slices.Clone(h.Fields)
	e.encode()
	return &e.Cell, true
}

// applyChange returns the field f, which may be nil, after v's change. ok is false unless v's
// writer had seen all versions of f, and either replaces or only increments them.
func (f *Field) applyChange(change *Field, v *Version) (next Field, ok bool) {
	next, replaces := *change, vclock.Equal(change.Past, v.Past)
	next.Past = nil
	if f == nil {
		f = &Field{}
	}
	if !replaces && len(change.Past)+len(next.Live) > 0 || len(f.Past) > 0 || !f.isWithin(v.Past) { // as during a transfer (transfer.go)
		return next, false
	}
	if len(change.survivors(v.Past, nil, f)) < len(next.Live) || len(change.survivingContributions(v.Past, nil, f)) < len(next.Contributions) {
		return next, false // the change carries something that has been collected here
	}
	kept := f.Contributions
	if replaces {
		kept = sorted.Without(kept, isRun)
	} else {
		next.Live = f.Live
	}
	next.Contributions = mergeFieldContributions(kept, next.Contributions)
	return next, true
}

// afterEdit is applyNextEdit for a delta that is given as its version and its fields.
func (c *Cell) afterEdit(v *Version, changes []Field) (next *Cell, ok bool) {
	if !c.isSeenBy(v) {
		return nil, false
	}
	capacity := len(c.Fields)
	for i := range changes {
		if _, found := search(c.Fields, &changes[i]); !found {
			capacity++
		}
	}
	fields, left := make([]Field, 0, capacity), c.Fields
	for i := range changes {
		var known *Field
		at, found := search(left, &changes[i])
		if fields, left = append(fields, left[:at]...), left[at:]; found {
			known, left = &left[0], left[1:]
		}
		f, ok := known.applyChange(&changes[i], v)
		if !ok {
			return nil, false
		}
		if !f.empty() {
			fields = append(fields, f)
		}
	}
	return newEdited(*v, Collection{Fields: append(fields, left...)}), true
}

// isReplacedBy reports whether Merge(c, d) is d, because d is the whole cell after one write
// whose writer had seen exactly c.
func (c *Cell) isReplacedBy(d *Cell) bool {
	if !d.isSimple() || !c.isSeenBy(&d.Versions[0]) || c.counters+d.counters > 0 {
		return false
	}
	left := c.Fields
	for i := range d.Fields {
		f := &d.Fields[i]
		if len(f.Live) == 1 && f.Live[0].Dot == d.Versions[0].Dot {
			continue
		}
		for len(left) > 0 && compareFields(&left[0], f) < 0 {
			left = left[1:]
		}
		if len(left) == 0 || compareFields(&left[0], f) != 0 || !slices.EqualFunc(f.Live, left[0].Live, sameFieldVersion) {
			return false
		}
	}
	return true
}

// sameFieldVersion compares two versions of a field that is not a counter.
func sameFieldVersion(v, w FieldVersion) bool {
	return v.compare(&w) == 0 && v.Time == w.Time && v.Expiry == w.Expiry && (v.Value == nil) == (w.Value == nil) && bytes.Equal(v.Value, w.Value)
}

// isSeenBy reports whether v's writer had seen exactly the cell's writes, and all fields have
// observed them.
func (c *Cell) isSeenBy(v *Version) bool {
	return c.isSimple() && v.follows(&c.Versions[0])
}

// From manyFields fields on, a merge first checks whether it can adopt a cell without copying
// it.
const manyFields = 1024

// Supersedes reports whether c is a whole collection that has observed everything in old,
// so that merging it into old gives c. It may return false although that holds.
func (c *Cell) Supersedes(old *Cell) bool {
	if !c.IsCollection() || c.rowSet > 0 || c.IsDelta || len(old.Contributions) > 0 {
		return false
	}
	isUnseen := func(v Version) bool {
		return !covered(v.Dot, c.Versions) && !slices.ContainsFunc(c.Versions, func(w Version) bool { return sameCopy(v, w) })
	}
	if old.digest == c.digest || slices.ContainsFunc(old.Versions, isUnseen) {
		return false
	}
	observed := c.observed()
	if old.Collection == nil {
		return len(old.clock().Without(observed)) == 0
	}
	hasUnsettled := func(f Field) bool { return !f.isWithin(observed) }
	return old.rowSet != summaryRowSet && old.counters == 0 && old.isCoveredBy(observed) && !slices.ContainsFunc(old.Fields, hasUnsettled)
}
