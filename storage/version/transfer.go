package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
)

// This file merges a peer's large collection in place, one span of fields at a time, while both
// sides keep writing. Each field merges as always. But a head cannot record that only a span of
// its fields has observed some dots, so it claims none of the peer's dots until the transfer is
// complete ([Head.FinishTransfer]). Until then it has field versions whose dots it has not
// observed, as if those writes were still in flight. A field always counts as having observed
// its own live versions.

// KeyDelta returns a delta with only the head's versions and expiry.
func (h Head) KeyDelta() Mergeable {
	gen := namedField(expiryName)
	if known := h.expiry(); !known.empty() {
		gen = *known
	}
	return h.deltaOf([]Field{gen})
}

// MergeSpan returns the head after merging a peer's fields in a span. peerHead may be current
// or older. localFields and peerFields are all stored fields in the span.
func (h Head) MergeSpan(peerHead Head, s Span, localFields, peerFields []Field) Head {
	peerFields = withPasts(s.Of(peerHead.Fields), peerFields)
	had := slices.Clone(peerFields)
	for i := range had {
		had[i] = had[i].blank()
	}
	had = sorted.Union(withPasts(s.Of(h.Fields), localFields), had, compareFields, func(f, _ Field) Field { return f })
	observed := h.observed()
	coll := h.mutableCopy()
	begin, _ := h.begin()
	loaded := coll.replaceFields(had, mergeFields(had, peerFields, observed, peerHead.observed(), observed), begin)
	coll.Fields = h.headFieldsAfter(h.expiries(), loaded, observed)
	next := h.newHead(slices.Clone(h.Versions), h.Contributions, coll, loaded)
	if next != h { // nearly all fields are the same on both sides
		next.loaded = slices.DeleteFunc(loaded, func(f Field) bool {
			at, _ := search(had, &f)
			return had[at].sum() == f.sum()
		})
	}
	return next
}

// FinishTransfer returns the head once all spans are merged. peerHead is the peer's head when
// the transfer began: the result has observed every dot that peerHead had observed.
func (h Head) FinishTransfer(peerHead Head) *Cell {
	observed := h.observed().Union(peerHead.observed())
	versions := mergeVersions(h.Versions, peerHead.Versions)
	coll := h.mutableCopy()
	coll.Missing = clockOf(versions).Without(observed)
	coll.Fields = slices.Clone(h.Fields)
	for i := range coll.Fields {
		coll.Fields[i].Past = coll.Fields[i].Past.Without(observed)
	}
	return h.newHead(versions, mergeContributions(h.Contributions, peerHead.Contributions), coll, nil).orWhole()
}

// FilterLate returns d without the field versions that the peer had already replaced, among the
// fields up to last that a running transfer has merged. Otherwise a late write would resurrect
// these versions. The fields that d names must be loaded into the head.
func (h Head) FilterLate(d Mergeable, peerHead Head, last *Field) Mergeable {
	if h.isCoveredBy(d.observed()) {
		return d
	}
	observed, late := peerHead.observed(), false
	fields := slices.Clone(d.fields())
	done := Span{Last: last}.Of(fields)
	for i := range done {
		f, had := &done[i], &Field{}
		if known := h.LookupField(f); known != nil {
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
		return Mergeable{newDelta(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)}
	}
	return Mergeable{newCollectionCell(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)}
}
