package version

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A string with siblings has an outline too, whose encoding omits each value that is longer than a number. Such an
// outline has no pages. A merge into it copies no long value: the result is an outline again, whose new versions
// still refer to their values, so that a replica can store them.

// maxInlineBytes is the length of the longest value that an outline of siblings keeps. Counters need their numbers.
const maxInlineBytes = 32

// IsSiblingOutline reports whether the cell is an [Excerpt] with several versions.
func (c *Cell) IsSiblingOutline() bool {
	return c != nil && len(c.Versions) > 1 && IsSiblingOutline(c.enc)
}

// SiblingBytes returns how many bytes [Cell.SiblingOutline] omits. It is 0 unless the cell is a string with siblings.
func (c *Cell) SiblingBytes() (n int) {
	if c == nil || len(c.Versions) < 2 || c.Collection != nil {
		return 0
	}
	for i := range c.Versions {
		if length := c.Versions[i].valueLen(); length > maxInlineBytes {
			n += length
		}
	}
	return n
}

// SiblingOutline returns the outline of a cell that has [Cell.SiblingBytes]. Its versions refer to the cell's values.
func (c *Cell) SiblingOutline() Excerpt {
	if c.IsSiblingOutline() {
		return Excerpt{c}
	}
	versions := slices.Clone(c.Versions)
	omitLongValues(versions)
	return Excerpt{NewCell(versions, slices.Clone(c.Contributions))}
}

func omitLongValues(versions []Version) {
	for i := range versions {
		if v := &versions[i]; len(v.Value) > maxInlineBytes {
			v.length = uint32(len(v.Value))
		}
	}
}

// Omits reports whether the outline has the version with a dot, and its encoding omits that version's value.
func (e Excerpt) Omits(d vclock.Dot) bool {
	v := e.VersionOf(d)
	return v != nil && v.length > 0
}

// WithoutValues returns an outline of siblings that no longer refers to the values which it omits.
func (e Excerpt) WithoutValues() Excerpt {
	bare := *e.cell
	bare.Versions = slices.Clone(e.Versions)
	for i := range bare.Versions {
		if v := &bare.Versions[i]; v.length > 0 {
			v.Value = nil
		}
	}
	return Excerpt{&bare}
}

// WithValues returns the whole cell of any outline. It calls valueOf for each value that the outline lacks, in the order
// of the dots, and fails with [ErrCorrupt] if the result has another length than that value.
func (e Excerpt) WithValues(valueOf func(vclock.Dot) ([]byte, error)) (_ *Cell, err error) {
	versions := slices.Clone(e.Versions)
	for i := range versions {
		v := &versions[i]
		if len(v.Value) < int(v.length) {
			if v.Value, err = valueOf(v.Dot); err != nil {
				return nil, err
			}
			if len(v.Value) != int(v.length) {
				return nil, fmt.Errorf("%w: the value of %v has %d of %d bytes", ErrCorrupt, v.Dot, len(v.Value), v.length)
			}
		}
		v.length = 0
	}
	return NewCell(versions, slices.Clone(e.Contributions)), nil
}
