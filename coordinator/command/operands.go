package command

import "github.com/dynaring/dynaring/storage/version"

// This file loads the operands of an intersection or a difference. Every member of the result is in one of them, the driver: the
// smallest, or the first. So a much larger operand is not read, but probed for the driver's members, as in an index join.

const (
	// probeRatio is how many times larger than the driver an operand has to be: a probe costs as much as so many rows of a scan.
	probeRatio = 4
	// maxProbeBytes bounds a driver whose members are probed for: they may have to go to another node in one command.
	maxProbeBytes = 16 << 20
)

// loader is a Turn that can load more of its key than the command's part ([version.Projection.Lazy]).
type loader interface {
	// Load makes Cell show a part. A copy of a key ([CrossSlot]) only notes that the part is wanted.
	Load(part version.Projection) error
}

func (tx *Tx) loadProjection(part version.Projection) {
	if l, ok := tx.access.(loader); ok && tx.err == nil { // else the cell is whole
		tx.err = l.Load(part)
		tx.cell, tx.resolved = tx.access.Cell(), false
		tx.Kind()
	}
}

// Operand is a set or sorted set that a command combines with others.
type Operand struct {
	version.View     // may have only the members that can be in the result
	Size         int // of the whole collection
}

// Operands returns the keys from the n-th on, with what an operation needs of them. With scored, they may be sorted sets. ready is
// false if a key has failed, or more has to be read first: then the command ends without a reply or a change.
func (s *MultiKey) Operands(n int, driver func(sizes []int) int, scored bool) (sets []Operand, ready bool) {
	view := func(i int) version.View {
		tx := s.Key(n + i)
		if k, _ := tx.Kind(); scored && k != version.Set {
			return tx.Collection(version.SortedSet)
		}
		return tx.Collection(version.Set)
	}
	sizes := make([]int, s.Keys()-n)
	for i := range sizes {
		if sizes[i] = view(i).Len(); s.copies != nil {
			sizes[i] = s.copies[s.index[n+i]].size
		}
	}
	if driver != nil && s.Err() == nil {
		s.loadOperands(n, driver(sizes), sizes)
	}
	for i, size := range sizes {
		sets = append(sets, Operand{view(i), size})
	}
	return sets, s.Err() == nil && len(s.fetches) == 0
}

// loadOperands loads the driver of the keys from the n-th on, and what the others have of its members.
func (s *MultiKey) loadOperands(n, driver int, sizes []int) {
	if sizes[driver] == 0 {
		return
	}
	first, loaded := s.Key(n+driver), map[*Tx]bool{}
	var probed []*Tx
	for i, size := range sizes {
		switch tx := s.Key(n + i); {
		case loaded[tx]:
		case size > probeRatio*sizes[driver] && first.cell.Size() <= maxProbeBytes:
			loaded[tx], probed = true, append(probed, tx)
		default:
			loaded[tx] = true
			tx.loadProjection(version.Projection{})
		}
	}
	if len(probed) == 0 || len(s.fetches) > 0 || s.Err() != nil {
		return
	}
	var names [][]byte
	for name := range first.View().All() {
		names = append(names, name)
	}
	for _, tx := range probed {
		if k, ok := tx.Kind(); ok && len(names) > 0 {
			tx.loadProjection(version.Projection{Kind: k, Names: names})
		}
	}
}

// operandProjection is the part of a command that loads its operands itself. One key alone is its own driver.
func operandProjection(c *Call) version.Projection {
	if len(c.multi.keys) == 1 {
		return version.Projection{}
	}
	return version.Projection{Head: true, Lazy: true}
}
