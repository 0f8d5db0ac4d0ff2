package version

import "slices"

// This file has the head of a large hash, which counts its expiring fields without holding them.

// HasLooseExpiryBounds reports whether merges into a head may have removed the field with the
// earliest or the latest expiry. A head cannot know which field comes next, so the replica must
// tell it ([Head.WithExpiryBounds]) before it stores the head. Otherwise the key would outlive its
// last field.
func (h Head) HasLooseExpiryBounds() bool {
	x := h.expiryCount()
	return x != nil && x.loose
}

// WithExpiryBounds returns a head that has expiring fields with their exact earliest and latest
// expiry. The digest and the loaded fields stay the same.
func (h Head) WithExpiryBounds(earliest, latest int64) Head {
	coll := *h.Collection
	coll.Fields, coll.kinds = slices.Clone(h.Fields), cloneCounts(nil, h.kinds)
	x := coll.countOf(Hash).expiring
	x.Earliest, x.Latest, x.loose = earliest, latest, false
	return Head{h.withCollection(&coll)}
}

// ExpiredCountUnknown reports whether some fields of the hash, but not all, have
// expired at the Unix time now, in ms. [View.Len] is then an upper bound, unless all fields are
// loaded or [Head.WithExpiredCount] has given their number.
func (h Head) ExpiredCountUnknown(now int64) bool {
	x := h.expiryCount()
	return x != nil && !x.counted && now >= x.Earliest && now < x.Latest
}

// WithExpiredCount returns a head that has expiring fields, for a reader that has counted n of
// them as expired. The loaded fields stay the same. A merge forgets the count.
func (h Head) WithExpiredCount(n int) Head {
	next := h.clone()
	next.loaded, next.kinds = h.loaded, cloneCounts(nil, h.kinds)
	x := next.countOf(Hash).expiring
	x.counted, x.expired = true, n
	return next
}

// NumPersistentFields returns how many fields of the hash's stored generation have no expiry.
func (h Head) NumPersistentFields() int {
	return int(h.of(Hash).visible) - h.FieldExpiries().Fields
}
