package celltest

import "github.com/dynaring/dynaring/storage/version"

// Head returns a cell that must be a head.
func Head(c *version.Cell) version.Head {
	head, ok := c.AsHead()
	if !ok {
		panic("celltest: the cell is no head")
	}
	return head
}

// Mergeable returns a cell that must be whole, a delta, or nil.
func Mergeable(c *version.Cell) version.Mergeable {
	m, ok := c.AsMergeable()
	if !ok {
		panic("celltest: the cell is not mergeable")
	}
	return m
}

// Merge is [version.Merge] for two such cells.
func Merge(a, b *version.Cell) *version.Cell { return version.Merge(Mergeable(a), Mergeable(b)).Cell() }
