package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// Absence is a member that takes no part in a snapshot.
type Absence struct{ Member, Reason string }

func describeAbsences(missing []Absence) string {
	all := make([]string, len(missing))
	for i, a := range missing {
		all[i] = fmt.Sprintf("%s (%s)", a.Member, a.Reason)
	}
	return strings.Join(all, ", ")
}

// Consistent reports whether the snapshot has all members, and so shows the cluster at one instant.
func (s *Snapshot) Consistent() bool { return len(s.Missing) == 0 }

// Promise says in one line what the snapshot guarantees.
func (s *Snapshot) Promise() string {
	return describePromise(s.Missing, s.service.router.WriteQuorum(0, s.Ring.Config().N))
}

// describePromise is Promise for a cluster whose writes are acknowledged by w nodes. Those may be
// fallbacks, so a read quorum of owners alone does not prove that every write was seen.
func describePromise(missing []Absence, w int) string {
	switch without := "without " + describeAbsences(missing); {
	case len(missing) == 0:
		return "one moment: it has every write acknowledged before it began, and no transaction in part"
	case len(missing) < w:
		return without + ": it has every write acknowledged before it began, but may have a part of a transaction that was under way"
	default:
		return without + ": it has what a quorum read returns, but lacks writes that only missing members hold, and may have transactions in part"
	}
}

// NoQuorumError says that too many owners of some slots are missing for a snapshot.
type NoQuorumError struct {
	Slots   []ring.Range
	Missing []Absence
}

func (e *NoQuorumError) Error() string {
	return fmt.Sprintf("too few replicas of %s are left for a read quorum without %s: bring the missing nodes back and try again, "+
		"or save the rest with dynaring backup --partial", route.DescribeSlots(e.Slots), describeAbsences(e.Missing))
}

// HasQuorum reports whether a slot keeps its read quorum if some of the Members cannot be read.
func (s *Snapshot) HasQuorum(slot uint16, unread []string) bool {
	missing := slices.Clone(s.Missing)
	for _, name := range unread {
		missing = append(missing, Absence{Member: name})
	}
	readQuorum := func(width int) int { return s.service.router.ReadQuorum(0, width) }
	return !lacksQuorum(s.Ring.Lookup(slot), missing, readQuorum)
}

// lacksQuorum reports whether slots lack their read quorum because of the missing members. An owner
// that was removed with its data is not held against a snapshot: waiting would not bring it back.
func lacksQuorum(p *ring.Preference, missing []Absence, readQuorum func(width int) int) bool {
	return slices.ContainsFunc(p.QuorumGroups(), func(g ring.Group) bool {
		present := len(g.Owners)
		for _, a := range missing {
			if slices.Contains(g.Owners, a.Member) {
				present--
			}
		}
		return present < len(g.Owners) && present < readQuorum(g.Width)
	})
}

// SlotsWithoutQuorum returns the slots that have too few owners for a snapshot without the missing members.
func SlotsWithoutQuorum(r *ring.Ring, missing []Absence, readQuorum func(width int) int) (short []ring.Range) {
	for _, segment := range r.Ranges() {
		if !lacksQuorum(segment.Preference, missing, readQuorum) {
			continue
		}
		if last := len(short) - 1; last >= 0 && short[last].Hi+1 == segment.Range.Lo {
			short[last].Hi = segment.Range.Hi
		} else {
			short = append(short, segment.Range)
		}
	}
	return short
}
