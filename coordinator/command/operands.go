package command

import "github.com/dynaring/dynaring/storage/version"

// This file loads the operands of an intersection or a difference. One operand, the driver,
// contains every member of the result: the smallest, or the first. A much larger operand is
// therefore not read, but probed for the driver's members, as in an index nested-loop join.

const (
	// probeRatio is how many times larger than the driver an operand must be to be probed: one
	// probe costs about as much as scanning this many rows.
	probeRatio = 4
	// maxProbeBytes limits the size of a driver that is used for probing, because its members
	// may have to go to another node in one request.
	maxProbeBytes = 16 << 20
)

// loader is a [CellAccess] that can load more of its key on demand ([version.Projection.Lazy]).
type loader interface {
	// Load makes Cell include a projection. For a copy of a key ([CrossSlot]) it only records
	// that the projection is wanted.
	Load(part version.Projection) error
}

// headFirst is [Command.Needs] for a handler that decides by the head what to [Tx.Load].
func headFirst(*Call) version.Projection { return version.Projection{Head: true, Lazy: true} }

// Load replaces what is loaded of the key by another projection. If that fails, so does the command.
func (tx *Tx) Load(part version.Projection) {
	if l, ok := tx.access.(loader); ok && tx.err == nil { // without a loader the cell is complete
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

// Operands loads the keys from the n-th on as operands. driver picks the driver by the
// operands' sizes; it is nil for a union. With scored, operands may be sorted sets. ready is
// false if a key has failed or more has to be read: the handler must then return without a
// reply or a change.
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

// loadOperands loads the driver. Each other operand is loaded too, or probed for the driver's
// members.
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
			tx.Load(version.Projection{})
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
			tx.Load(version.Projection{Kind: k, Names: names})
		}
	}
}

// operandProjection is the initial projection of a command with LoadsOperands: only the heads.
// A single key is its own driver, and is loaded at once.
func operandProjection(c *Call) version.Projection {
	if len(c.multi.keys) == 1 {
		return version.Projection{}
	}
	return headFirst(c)
}
