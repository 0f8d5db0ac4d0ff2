package command

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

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

// The prefixes of [MultiKey.FindCommon] begin at minPrefix members, and grow by the factor prefixGrowth. The driver is at
// least prefixRatio times as long as any of them.
const (
	minPrefix    = 16
	prefixGrowth = 4
	prefixRatio  = 4 * probeRatio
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
// [MultiKey.IsReady].
func (s *MultiKey) Operands(n int, driver func(sizes []int) int, scored bool) (sets []Operand, ready bool) {
	sizes := s.operandSizes(n, scored)
	if driver != nil && s.IsReady() {
		s.loadOperands(n, driver(sizes), sizes)
	}
	for i, size := range sizes {
		sets = append(sets, Operand{s.Key(n + i).operand(scored), size})
	}
	return sets, s.IsReady()
}

// operand returns the key's set or, with scored, its sorted set. Any other type fails the command.
func (tx *Tx) operand(scored bool) version.View {
	if k, _ := tx.Kind(); scored && k != version.Set {
		return tx.Collection(version.SortedSet)
	}
	return tx.Collection(version.Set)
}

// operandSizes checks the types of the keys from the n-th on, and returns their sizes.
func (s *MultiKey) operandSizes(n int, scored bool) []int {
	sizes := make([]int, s.Keys()-n)
	for i := range sizes {
		if sizes[i] = s.Key(n + i).operand(scored).Len(); s.copies != nil {
			sizes[i] = s.copies[s.index[n+i]].size
		}
	}
	return sizes
}

// FindCommon reports whether it has found so many members that all keys have. It probes the keys for ever longer prefixes
// of the smallest, and gives up while that has cost less than loading them would. So after false the handler goes on with
// [MultiKey.Operands].
func (s *MultiKey) FindCommon(members int64, scored bool) bool {
	sizes := s.operandSizes(0, scored)
	size := slices.Min(sizes)
	if members > int64(size) {
		return false
	}
	driver := slices.Index(sizes, size)
	memberBytes := max(1, s.Key(driver).cell.Size()/size)
	longest := min(size/prefixRatio, maxProbeBytes/memberBytes)
	for s.prefix = max(s.prefix, minPrefix, 2*int(members)); s.prefix <= longest && s.IsReady(); s.prefix *= prefixGrowth {
		common := s.commonInPrefix(driver, scored)
		if !s.IsReady() {
			return false
		}
		if int64(common) >= members {
			return true
		}
		s.dropParts()
	}
	return false
}

// commonInPrefix returns how many of the driver's first members all other keys have too.
func (s *MultiKey) commonInPrefix(driver int, scored bool) int {
	names := s.Slice(driver, Slice{Count: s.prefix})
	if len(names) == 0 {
		return 0
	}
	common := slices.Clone(names)
	for n := range s.Keys() {
		if tx := s.Key(n); tx != s.Key(driver) && !s.Repeats(n) {
			tx.probe(names)
			v := tx.operand(scored)
			common = slices.DeleteFunc(common, func(name []byte) bool {
				_, known := v.Get(name)
				return !known
			})
		}
	}
	return len(common)
}

// probe loads those members of the key that have one of some names.
func (tx *Tx) probe(names [][]byte) {
	if k, ok := tx.Kind(); ok && len(names) > 0 {
		tx.Load(version.Projection{Kind: k, Names: names})
	}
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
	if len(probed) == 0 || !s.IsReady() {
		return
	}
	var names [][]byte
	for name := range first.View().All() {
		names = append(names, name)
	}
	for _, tx := range probed {
		tx.probe(names)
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
