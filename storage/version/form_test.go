package version

// headOf returns a cell as a head, without a check: a model may keep a collection whole or split.
func headOf(c *Cell) Head { return Head{c} }
