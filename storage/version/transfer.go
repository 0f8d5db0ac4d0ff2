package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
)

// This file merges a peer's large collection in place, one span of fields at a time, while both
// sides keep writing. Each field merges as always. But a head cannot record that only a span of
// its fields has observed some dots, so it claims none of the peer's dots until the transfer is
// complete ([Cell.FinishTransfer]). Until then it has field versions whose dots it has not
// observed, as if those writes were still in flight. A field always counts as having observed
// its own live versions.

// KeyDelta returns a delta with only the cell's versions and expiry.
func (c *Cell) KeyDelta() *Cell {
	gen := namedField(expiryName)
	if known := c.expiry(); !known.empty() {
		gen = *known
	}
	return c.deltaOf([]Field{gen})
}

// MergeSpan returns the head after merging a peer's fields in a span. peerHead may be current
// or older. localFields and peerFields are all stored fields in the span.
func (c *Cell) MergeSpan(peerHead *Cell, s Span, localFields, peerFields []Field) *Cell {
	peerFields = withPasts(s.Of(peerHead.Fields), peerFields)
	had := slices.Clone(peerFields)
	for i := range had {
		had[i] = had[i].blank()
	}
	had = sorted.Union(withPasts(s.Of(c.Fields), localFields), had, compareFields, func(f, _ Field) Field { return f })
	observed := c.observed()
	coll := c.mutableCopy()
	begin, _ := c.begin()
	loaded := coll.replaceFields(had, mergeFields(had, peerFields, observed, peerHead.observed(), observed), begin)
	coll.Fields = c.headFieldsAfter(c.expiries(), loaded, observed)
	next := c.newHead(slices.Clone(c.Versions), c.Contributions, coll, loaded)
	if next != c { // nearly all fields are the same on both sides
		next.loaded = slices.DeleteFunc(loaded, func(f Field) bool {
			at, _ := search(had, &f)
			return had[at].sum() == f.sum()
		})
	}
	return next
}

// FinishTransfer returns the head once all spans are merged. peerHead is the peer's head when
// the transfer began: the result has observed every dot that peerHead had observed.
func (c *Cell) FinishTransfer(peerHead *Cell) *Cell {
	observed := c.observed().Union(peerHead.observed())
	versions := mergeVersions(c.Versions, peerHead.Versions)
	coll := c.mutableCopy()
	coll.Missing = clockOf(versions).Without(observed)
	coll.Fields = slices.Clone(c.Fields)
	for i := range coll.Fields {
		coll.Fields[i].Past = coll.Fields[i].Past.Without(observed)
	}
	return c.newHead(versions, mergeContributions(c.Contributions, peerHead.Contributions), coll, nil).orWhole()
}

// FilterLate returns d without the field versions that the peer had already replaced, among the
// fields up to last that a running transfer has merged. Otherwise a late write would resurrect
// these versions. The fields that d names must be loaded into the head c.
func (c *Cell) FilterLate(d, peerHead *Cell, last *Field) *Cell {
	if c.isCoveredBy(d.observed()) {
		return d
	}
	observed, late := peerHead.observed(), false
	fields := slices.Clone(d.fields())
	done := Span{Last: last}.Of(fields)
	for i := range done {
		f, had := &done[i], &Field{}
		if known := c.LookupField(f); known != nil {
			had = known
		}
		live, contributions := f.survivors(observed, nil, had), f.survivingContributions(observed, nil, had)
		late = late || len(live) < len(f.Live) || len(contributions) < len(f.Contributions)
		// A version that was only renewed must not look removed.
		renewals := sorted.Without(had.Live, func(v FieldVersion) bool {
			return !f.hasOrigin(v.origin()) || (&Field{Live: live}).hasOrigin(v.origin())
		})
		f.Live, f.Contributions = live, contributions
		f.addVersions(renewals)
	}
	switch {
	case !late:
		return d
	case d.isDelta():
		return newDelta(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)
	}
	return newCollectionCell(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)
}
