package version

// counterBytes is what the increments of a counter count as, however many actors made them.
const counterBytes = 8

// DataBytes returns the bytes of the cell's values, siblings included, without causal metadata.
// An element of a collection counts about 20 bytes more than its name and value. A head gives the
// same result as its whole cell.
func (c *Cell) DataBytes() int {
	n := 0
	for i := range c.Versions {
		n += max(len(c.Versions[i].Value), int(c.Versions[i].length)) // an excerpt counts as its whole string
	}
	if len(c.Contributions) > 0 {
		n += counterBytes
	}
	if c.Collection != nil {
		n += c.visibleBytes(c.Kind())
	}
	return n
}

// visibleBytes returns the bytes of the visible fields of a kind. While fields of an expired
// generation or of another kind wait for tombstone collection, all count as of the same size.
func (c *Collection) visibleBytes(k Kind) int {
	stored, visible := int64(c.storedFields()), int64(c.of(k).visible)
	if visible == 0 {
		return 0
	}
	return int(int64(c.bytes) * visible / stored)
}
