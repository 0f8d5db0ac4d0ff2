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
