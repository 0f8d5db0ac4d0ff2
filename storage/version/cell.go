package version

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Cell is the state of one key, and the unit that is stored, replicated and repaired: its
// versions, its counter contributions, and the fields of a collection. doc.go has a picture. A
// Cell is immutable. It carries its own encoding, which its values alias. A nil *Cell is the
// cell that was never written. A *Cell may have any form (form.go).
type Cell struct {
	Versions      []Version      // the siblings: sorted by dot, none in another's causal past
	Contributions []Contribution // sorted by actor
	*Collection                  // nil: the key is a string, and has not recently been anything else

	enc    []byte
	digest uint64
}

// Bytes returns the cell's canonical encoding, not to be changed; nil for nil.
func (c *Cell) Bytes() []byte {
	if c == nil {
		return nil
	}
	return c.enc
}

// Digest returns the hash that replicas compare, or 0 for nil. It covers dots, causal pasts,
// times, flags, expiries and contributions. It does not cover values, so an excerpt or a
// summary has the same digest.
func (c *Cell) Digest() uint64 {
	if c == nil {
		return 0
	}
	return c.digest
}

// Context returns the causal context of a reader of the cell: every version's clock, tombstones
// included, and the contributions.
func (c *Cell) Context() Context {
	if c == nil {
		return Context{}
	}
	if len(c.Versions) == 1 && len(c.Contributions) == 0 && c.Collection == nil {
		return Context{Past: c.Versions[0].Clock(), Seen: c.Versions[0].Seen}
	}
	var x Context
	if c.Collection != nil {
		x.Missing = c.Missing
	}
	for i := range c.Versions {
		x.Past = x.Past.Union(c.Versions[i].Clock())
		x.Seen = unionSeen(x.Seen, c.Versions[i].Seen)
	}
	if len(c.Contributions) > 0 {
		own := make([]SeenContribution, len(c.Contributions))
		for i, t := range c.Contributions {
			own[i] = SeenContribution{Actor: t.Actor, Count: t.Count, Sum: t.Sum}
		}
		x.Seen = unionSeen(x.Seen, own)
	}
	return x
}

// VersionOf returns the cell's version with a dot, or nil.
func (c *Cell) VersionOf(d vclock.Dot) *Version {
	if c == nil {
		return nil
	}
	return findVersion(c.Versions, d)
}

// Highest returns a's highest counter in the cell's clocks, or 0.
func (c *Cell) Highest(a vclock.Actor) uint64 {
	if c == nil {
		return 0
	}
	var h uint64
	for i := range c.Versions {
		v := &c.Versions[i]
		if v.Dot.Actor == a {
			h = max(h, v.Dot.Counter)
		}
		h = max(h, v.Past.Highest(a))
	}
	return h
}

// clock returns the dots of the clocks of all versions.
func (c *Cell) clock() vclock.DotSet {
	if c == nil {
		return nil
	}
	return clockOf(c.Versions)
}

// IsCollection reports whether the cell has a [Collection].
func (c *Cell) IsCollection() bool { return c != nil && c.Collection != nil }

func (c *Cell) isDelta() bool { return c != nil && c.Collection != nil && c.IsDelta }

// observed returns the dots that all fields have observed.
func (c *Cell) observed() vclock.DotSet {
	if c == nil || c.Collection == nil {
		return c.clock() // writing a string, or deleting the key, removes all fields
	}
	return c.clock().Without(c.Missing)
}

// Observed returns the dots that all fields of a collection have observed (collection.go). It is nil
// if the cell is not a collection.
func (c *Cell) Observed() vclock.DotSet {
	if !c.IsCollection() {
		return nil
	}
	return c.observed()
}

// fields returns the cell's fields. A head has only its expiry and Pasts here, not its loaded fields.
func (c *Cell) fields() []Field {
	if c == nil || c.Collection == nil {
		return nil
	}
	return c.Fields
}

// NumFields returns how many fields the cell itself has, without those that were loaded into a head.
func (c *Cell) NumFields() int { return len(c.fields()) }

// HasFields reports whether the key has live fields of any kind, including expired ones.
func (c *Cell) HasFields() bool {
	return c != nil && c.Collection != nil && c.hasFields()
}

// HasCounterFields reports whether the cell is a collection with counter fields.
func (c *Cell) HasCounterFields() bool { return c.IsCollection() && c.counters > 0 }

// HasExpiredFields reports whether fields of an earlier generation are still stored.
func (c *Collection) HasExpiredFields() bool {
	return slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.fields > k.visible })
}

// HasInvisibleRows reports whether some field rows are invisible: expired fields, or removed
// counters. A sample of rows may then contain no visible field.
func (c *Collection) HasInvisibleRows() bool { return c.dead > 0 || c.HasExpiredFields() }

// LookupField returns the cell's own or loaded field with f's name, or nil.
func (c *Cell) LookupField(f *Field) *Field {
	if c == nil || c.Collection == nil {
		return nil
	}
	for _, fields := range [...][]Field{c.loaded, c.Fields} {
		if at, found := search(fields, f); found {
			return &fields[at]
		}
	}
	return nil
}

// expiry returns the field that holds the [Generation]. It may be empty.
func (c *Cell) expiry() *Field {
	if f := c.fields(); len(f) > 0 && bytes.Equal(f[0].Name, expiryName) {
		return &f[0]
	}
	return &Field{}
}

// expiries returns the expiry field as a list of at most one.
func (c *Cell) expiries() []Field {
	if e := c.expiry(); !e.empty() {
		return []Field{*e}
	}
	return nil
}

// isSimple is the stored result of looksSimple, so only a whole collection is simple.
func (c *Cell) isSimple() bool { return c.Collection != nil && c.simple }

// looksSimple reports whether the cell is a whole collection with one version, whose clock is
// exactly what all fields have observed. c is a collection.
func (c *Cell) looksSimple() bool {
	if c.rowSet > 0 || c.IsDelta || len(c.Versions) != 1 || len(c.Contributions)+len(c.Missing) > 0 {
		return false
	}
	v := &c.Versions[0]
	for i := range c.Fields {
		f := &c.Fields[i]
		if len(f.Past) > 0 {
			return false
		}
		for j := range f.Live {
			if d := f.Live[j].Dot; d != v.Dot && !v.Past.Contains(d) {
				return false
			}
		}
	}
	return true
}
