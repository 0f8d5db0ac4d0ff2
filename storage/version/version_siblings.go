package version

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file is the paper's syntactic reconciliation. A version goes if another one has seen it. The
// versions that stay are concurrent: they are siblings.

func mergeVersions(a, b []Version) []Version {
	if len(a) == 1 && len(b) == 1 && b[0].Past.Contains(a[0].Dot) && !a[0].Past.Contains(b[0].Dot) { // nearly always
		return slices.Clone(b)
	}
	all := sorted.Union(a, b, func(v, w *Version) int { return v.Dot.Compare(w.Dot) }, mergeCopies)
	if len(a) == 0 || len(b) == 0 { // Union has returned the other list
		all = slices.Clone(all)
	}
	return slices.DeleteFunc(all, func(v Version) bool { return covered(v.Dot, a) || covered(v.Dot, b) })
}

// covered reports whether d is in the causal past of any of vs.
func covered(d vclock.Dot, vs []Version) bool {
	if len(vs) > fewSiblings && findVersion(vs, d) != nil {
		return false // siblings are concurrent; to check that would make a merge quadratic
	}
	for i := range vs {
		if vs[i].Past.Contains(d) {
			return true
		}
	}
	return false
}

// fewSiblings is how many siblings concurrent clients and network partitions may well cause.
const fewSiblings = 8

// findVersion returns the sibling with a dot, or nil.
func findVersion(siblings []Version, d vclock.Dot) *Version {
	if at, found := sort.Find(len(siblings), func(i int) int { return d.Compare(siblings[i].Dot) }); found {
		return &siblings[at]
	}
	return nil
}

// clockOf returns the union of the siblings' vector clocks.
func clockOf(siblings []Version) (p vclock.DotSet) {
	for i := range siblings {
		p = p.Union(siblings[i].Clock())
	}
	return p
}

// mergeCopies merges two copies of one version: the more complete one gets the later expiry.
func mergeCopies(v, w Version) Version {
	if preferred(&w, &v) {
		v, w = w, v
	}
	if w.Renewed != 0 && compareExpiries(&w, &v) > 0 {
		v.Expiry, v.Renewed = w.Expiry, w.Renewed
	}
	if v.Renewed != 0 && v.Expiry == LongAgo && v.Flags == 0 {
		v.Flags, v.Value, v.length = Tombstone|freed, nil, 0
	}
	return v
}

// preferred decides between two different copies of one version. They should differ only in their
// expiry, or if one lacks its value. The order is still total, so that the result of a merge depends
// only on its input, whatever a damaged node sends.
func preferred(v, w *Version) bool {
	for _, lacks := range [...]Flags{bareRenewal, freed} {
		if v.Flags&lacks != w.Flags&lacks {
			return v.Flags&lacks == 0
		}
	}
	if (v.Value == nil) != (w.Value == nil) {
		return v.Value != nil
	}
	return cmp.Or(cmp.Compare(v.Time, w.Time), cmp.Compare(v.Expiry, w.Expiry), bytes.Compare(v.Value, w.Value)) > 0
}

// compareExpiries orders the expiries of two copies of a version. In a tie the longer life wins.
func compareExpiries(v, w *Version) int {
	return cmp.Or(cmp.Compare(v.Renewed, w.Renewed), cmp.Compare(cmp.Or(v.Expiry, Forever), cmp.Or(w.Expiry, Forever)))
}

func sameCopy(v, w Version) bool {
	return v.Dot == w.Dot && (v.Value == nil) == (w.Value == nil) && v.Time == w.Time && v.Flags == w.Flags &&
		v.Expiry == w.Expiry && v.Renewed == w.Renewed && bytes.Equal(v.Value, w.Value)
}
