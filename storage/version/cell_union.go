package version

import "github.com/dynaring/dynaring/storage/hyperloglog"

// Shown is [Cell.Winner] with the value that plain reads see. If that is a bitmap or a HyperLogLog, the siblings of the same
// sort are merged into it, so that concurrent additions all count.
func (c *Cell) Shown(now int64) (Sibling, bool) {
	s, ok := c.Winner(now)
	switch {
	case !ok || len(c.Versions) == 1:
	case s.Version.Rule == BitUnion:
		s.Value = unionOfBitmaps(s, c.Siblings(now))
	case hyperloglog.Is(s.Value):
		s.Value = unionOfSketches(s, c.Siblings(now))
	}
	return s, ok
}

func unionOfBitmaps(winner Sibling, siblings []Sibling) []byte {
	union := append([]byte{}, winner.Value...)
	for _, s := range siblings {
		if s.Version == winner.Version || s.Version.Rule != BitUnion {
			continue
		}
		common := min(len(union), len(s.Value))
		orInto(union, s.Value)
		union = append(union, s.Value[common:]...)
	}
	return union
}

// unionOfSketches returns the winner's own value if a sketch is damaged: PFCOUNT will report that.
func unionOfSketches(winner Sibling, siblings []Sibling) []byte {
	union, err := hyperloglog.Parse(winner.Value)
	if err != nil {
		return winner.Value
	}
	for _, s := range siblings {
		if s.Version == winner.Version {
			continue
		}
		if other, err := hyperloglog.Parse(s.Value); err == nil && union.Merge(other) != nil {
			return winner.Value
		}
	}
	return union.Bytes()
}
