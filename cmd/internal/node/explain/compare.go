package explain

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// How a node's own copy compares with the merge of all copies and hints.
const (
	copyUnknown = "unknown" // the node has not answered
	copyNone    = "none"
	copyBehind  = "behind"
	copyCurrent = "current"
)

// What the merge of all copies makes of a version.
const (
	versionWinner     = "winner"     // plain reads return it
	versionSibling    = "sibling"    // it is concurrent with the winner
	versionSuperseded = "superseded" // a later write has seen it
)

// nodeCopy is one node's decoded holding.
type nodeCopy struct {
	holding
	name      string
	answered  bool
	own, held *version.Cell
}

// comparison is the copies of one key on the nodes of its preference list.
type comparison struct {
	copies []nodeCopy
	merged *version.Cell // of all copies and hints, without values
}

func compareCopies(copies []nodeCopy) comparison {
	var merged version.Summary
	for i := range copies {
		merged = merged.Merge(copies[i].held.Summarize())
	}
	return comparison{copies, merged.Cell()}
}

// stateOfCopy returns one of the copy constants.
func (c comparison) stateOfCopy(n *nodeCopy) string {
	lacksWritesOf := func(other nodeCopy) bool {
		if n.own.IsCollection() && other.held.IsCollection() { // without fields, their merge has no true digest
			return len(other.held.Observed().Without(n.own.Observed())) > 0
		}
		return n.own.Summarize().Merge(other.held.Summarize()).Digest() != n.own.Digest()
	}
	switch {
	case !n.answered:
		return copyUnknown
	case n.own == nil:
		return copyNone
	case slices.ContainsFunc(c.copies, lacksWritesOf):
		return copyBehind
	}
	return copyCurrent
}

// versions returns each version that some node holds, the newest first.
func (c comparison) versions() (all []version.Version) {
	for i := range c.copies {
		for _, v := range slices.Concat(versionsOf(c.copies[i].own), versionsOf(c.copies[i].held)) {
			if !hasDot(all, v.Dot) {
				all = append(all, v)
			}
		}
	}
	slices.SortFunc(all, func(a, b version.Version) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), b.Dot.Compare(a.Dot))
	})
	return all
}

// winner returns the dot of the version that plain reads use, alive or not.
func (c comparison) winner(now int64) vclock.Dot {
	if s, alive := c.merged.Winner(now); alive && !s.Version.Dot.IsZero() {
		return s.Version.Dot
	}
	for _, v := range c.versions() {
		if hasDot(versionsOf(c.merged), v.Dot) {
			return v.Dot
		}
	}
	return vclock.Dot{}
}

// stateOfVersion returns one of the version constants.
func (c comparison) stateOfVersion(dot, winner vclock.Dot) string {
	switch {
	case dot == winner:
		return versionWinner
	case hasDot(versionsOf(c.merged), dot):
		return versionSibling
	}
	return versionSuperseded
}

// hasIncrementsAfter reports whether the key has increments that a version's writer had not seen. An increment has no
// timestamp, so the version's is then not that of the key's last write.
func (c comparison) hasIncrementsAfter(v *version.Version) bool {
	return slices.ContainsFunc(c.merged.Contributions, func(t version.Contribution) bool {
		hasSeen := func(s version.SeenContribution) bool { return s.Actor == t.Actor && s.Count >= t.Count }
		return !slices.ContainsFunc(v.Seen, hasSeen)
	})
}

// preview returns the best preview of a version: that of a current copy, whose value includes
// all increments, and else the longest.
func (c comparison) preview(dot vclock.Dot) (best prefix, ok bool) {
	for i := range c.copies {
		n := &c.copies[i]
		at := slices.IndexFunc(n.Previews, func(p preview) bool { return p.Dot == dot })
		if at < 0 {
			continue
		}
		value := n.Previews[at].Value
		if !ok || len(value.Bytes) > 0 && (len(best.Bytes) == 0 || n.own.Digest() == c.merged.Digest()) {
			best, ok = value, true
		}
	}
	return best, ok
}

// sources returns the nodes from which a version can be read, the best first: a current copy,
// another copy, a hint. Among equals, self comes first.
func (c comparison) sources(dot vclock.Dot, self string) []*nodeCopy {
	var nodes []*nodeCopy
	rank := map[*nodeCopy]int{}
	for i := range c.copies {
		n := &c.copies[i]
		switch inOwn := n.own != nil && (dot.IsZero() || hasDot(n.own.Versions, dot)); {
		case inOwn && c.stateOfCopy(n) == copyCurrent:
			rank[n] = 0
		case inOwn:
			rank[n] = 2
		case n.held != nil && (dot.IsZero() || hasDot(n.held.Versions, dot)):
			rank[n] = 4
		default:
			continue
		}
		if n.name != self {
			rank[n]++
		}
		nodes = append(nodes, n)
	}
	slices.SortStableFunc(nodes, func(a, b *nodeCopy) int { return cmp.Compare(rank[a], rank[b]) })
	return nodes
}

func versionsOf(c *version.Cell) []version.Version {
	if c == nil {
		return nil
	}
	return c.Versions
}

func hasDot(versions []version.Version, dot vclock.Dot) bool {
	return slices.ContainsFunc(versions, func(v version.Version) bool { return v.Dot == dot })
}

// hintedVersions returns the versions that a node has only in hints.
func hintedVersions(own, held *version.Cell) []version.Version {
	return slices.DeleteFunc(slices.Clone(versionsOf(held)), func(v version.Version) bool {
		return hasDot(versionsOf(own), v.Dot)
	})
}
