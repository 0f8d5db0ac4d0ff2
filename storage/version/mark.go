package version

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// Mark returns a hash of which writes the cell has. It is another one after each write, and after a
// write that was missing has arrived, if only in one field.
//
// Cells that have the same writes may have different digests: what is left of removed numbers depends
// on the order in which the writes came. Their marks are the same. So are those of a whole cell and of
// one that was made without the fields, from heads or summaries.
func (c *Cell) Mark() uint64 {
	if c == nil {
		return 0
	}
	b := c.clock().Append(nil)
	for _, t := range c.Totals {
		b = binary.BigEndian.AppendUint64(b, t.Actor.ID)
		b = binary.BigEndian.AppendUint32(b, t.Actor.Inc)
		b = binary.BigEndian.AppendUint64(b, t.Count)
	}
	if c.Collection != nil && len(c.Missing) > 0 {
		b = c.Missing.Append(b)
	}
	for _, f := range c.fields() {
		if len(f.Past) > 0 {
			b = f.Past.Append(codec.AppendBytes(b, f.Name))
		}
	}
	return xxhash.Sum64(b)
}
