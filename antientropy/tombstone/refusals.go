package tombstone

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// refusal names a member, and why it keeps a dead cell from being collected.
type refusal struct {
	member string
	why    reason
}

// reason says why a member refuses cells. %s stands for their number.
type reason string

const (
	hasHint   reason = "keeps hints of %s"
	hasStray  reason = "holds %s that it is to give back"
	hasOther  reason = "differs from the other replicas in %s"
	notDead   reason = "does not consider %s deleted or expired yet"
	noRefusal reason = ""
)

// refusalShown is how long a refusal must last before the status shows it. Most hints and
// differences are gone by then.
const refusalShown = 20 * time.Second

// refusals records why candidates were refused in the last confirmation of each slot. It is
// pure: the caller passes in the time.
type refusals struct {
	slots map[uint16]slotRefusals
	since map[refusal]time.Time
}

type slotRefusals struct {
	at    time.Duration // of the confirmation, in the store's uptime
	cells map[refusal]int
}

// record stores the refusals of a confirmation. They replace earlier ones for the same slots.
func (s *refusals) record(conf *confirmation, at time.Duration, now time.Time) {
	if s.slots == nil {
		s.slots, s.since = map[uint16]slotRefusals{}, map[refusal]time.Time{}
	}
	for i := range conf.cells {
		delete(s.slots, conf.cells[i].Key.Slot)
	}
	for i, t := range conf.tallies {
		if t.verdict() != refused {
			continue
		}
		slot, why := conf.cells[i].Key.Slot, t.refusal
		of, ok := s.slots[slot]
		if !ok {
			of = slotRefusals{at: at, cells: map[refusal]int{}}
			s.slots[slot] = of
		}
		of.cells[why]++
		if s.since[why].IsZero() {
			s.since[why] = now
		}
	}
}

// dropOutdated drops the refusals that over reports as out of date.
func (s *refusals) dropOutdated(over func(slot uint16, then time.Duration) bool) {
	for slot, of := range s.slots {
		if over(slot, of.at) {
			delete(s.slots, slot)
		}
	}
}

// describe says which members refuse how many cells, and since when. It leaves out refusals
// that are younger than refusalShown.
func (s *refusals) describe(now time.Time) string {
	counts := map[refusal]int{}
	for _, of := range s.slots {
		for why, n := range of.cells {
			counts[why] += n
		}
	}
	var out []string
	for why, since := range s.since {
		switch n := counts[why]; {
		case n == 0:
			delete(s.since, why)
		case now.Sub(since) >= refusalShown:
			out = append(out, fmt.Sprintf("%s %s (since %s)", why.member,
				fmt.Sprintf(string(why.why), deadCells(n)), since.UTC().Format(time.RFC3339)))
		}
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func deadCells(n int) string {
	if n == 1 {
		return "1 dead cell"
	}
	return fmt.Sprintf("%d dead cells", n)
}
