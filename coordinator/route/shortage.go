package route

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/dynaring/dynaring/ring"
)

// ShortageError says that commands on some slots are answered NOQUORUM now,
// because too few nodes can be reached, or can store.
type ShortageError struct {
	Slots       int // how many slots are affected
	Op          Op
	Need, Can   int      // nodes needed, and nodes available in the worst slot
	Unreachable []string // members that cannot be reached
	Degraded    []string // members that can be reached, but have lately failed to store
	Pending     []string // pending owners that have yet to receive the data of these slots
	Transient   bool     // it ends by itself once Pending have the data
	// Minor says that this node reaches most members, and serves most slots. Clients would then fare no better elsewhere.
	Minor bool
	// LacksSpace says that this node reaches most members and can read every key, but too few members can store. Clients
	// would then fare no better elsewhere either, and have to reach some node in order to delete.
	LacksSpace bool

	In map[ring.Range]bool // the affected ranges; true where reads have no quorum either
}

// Error says who is missing, and for what.
func (e *ShortageError) Error() string {
	where := "every key"
	if e.Slots < ring.Slots {
		where = fmt.Sprintf("the keys of %d of %d slots", e.Slots, ring.Slots)
	}
	var why []string
	if len(e.Unreachable) > 0 {
		why = append(why, strings.Join(e.Unreachable, ", ")+" cannot be reached")
	}
	if len(e.Degraded) > 0 {
		why = append(why, strings.Join(e.Degraded, ", ")+" cannot store")
	}
	if len(e.Pending) > 0 {
		why = append(why, strings.Join(e.Pending, ", ")+" cannot be read yet")
	}
	needed := fmt.Sprintf("%d nodes", e.Need)
	if e.Need == 1 {
		needed = "1 node"
	}
	short := fmt.Sprintf("%s fail for %s (a %s needs %s, and has %d)", e.failingOps(), where, e.Op, needed, e.Can)
	if e.Minor {
		short += "; these are the slots " + e.SlotNames()
	}
	if len(why) == 0 {
		return short
	}
	return strings.Join(why, ", ") + ", so " + short
}

// SlotNames lists the affected slots, or the first few ranges of them.
func (e *ShortageError) SlotNames() string { return SlotNames(slices.Collect(maps.Keys(e.In))) }

// DescribeSlots counts and names the slots of some disjoint ranges, as in "70 slots (0-63, 128-133)".
func DescribeSlots(ranges []ring.Range) string {
	slots := 0
	for _, r := range ranges {
		slots += r.Len()
	}
	return fmt.Sprintf("%d %s (%s)", slots, english.PluralWord(slots, "slot", ""), SlotNames(ranges))
}

// SlotNames lists some slots, or the first few ranges of them.
func SlotNames(ranges []ring.Range) string {
	const most = 8
	var names []string
	ranges = ring.JoinRanges(slices.Clone(ranges))
	for _, r := range ranges[:min(len(ranges), most)] {
		names = append(names, r.String())
	}
	if len(ranges) > most {
		names = append(names, "and more")
	}
	return strings.Join(names, ", ")
}

// failingOps names the operations that fail in the affected slots.
func (e *ShortageError) failingOps() string {
	unreadable := 0
	for _, lost := range e.In {
		if lost {
			unreadable++
		}
	}
	switch {
	case e.Op == OpRead:
		return "reads"
	case e.Op != OpWrite:
		return "some reads"
	case unreadable == 0:
		return "writes"
	case unreadable < len(e.In):
		return "writes and some reads"
	}
	return "reads and writes"
}

// Shortage returns a *ShortageError if this node could not serve every key now, ring.ErrLoading
// before it knows the ring, and nil otherwise. It sends no message.
func (rt *Router) Shortage() error {
	v := rt.View()
	if v.Ring == nil || v.Ring.State() == ring.Loading {
		return ring.ErrLoading
	}
	all := clusterHealth{of: map[string]Health{}, leaving: map[string]bool{}}
	e := ShortageError{Transient: v.Ring.Changing(), In: map[ring.Range]bool{}}
	for _, m := range v.Ring.Members() {
		s := rt.StatusIn(&v, m.Name).Health()
		all.add(m.Name, s, m.Leaving)
		switch s {
		case Unreachable:
			e.Unreachable = append(e.Unreachable, m.Name)
		case Degraded:
			e.Degraded = append(e.Degraded, m.Name)
		}
	}
	if !v.Ring.Changing() && all.writable >= max(len(all.of), v.Ring.Config().N) {
		return nil // the usual case, for which a Sentinel asks four times a second
	}
	for _, s := range v.Ring.Ranges() {
		op, need, can, lost := all.missingQuorum(s.Preference, rt.opts.R, rt.opts.W)
		if op == "" {
			continue
		}
		e.In[s.Range] = lost
		e.Slots += s.Range.Len()
		for _, n := range slices.Concat(s.Preference.Owners, s.Preference.Pending) {
			e.Transient = e.Transient && all.of[n] > Degraded
		}
		for _, n := range s.Preference.Pending {
			if op != OpWrite && all.of[n] != Unreachable && !slices.Contains(e.Pending, n) {
				e.Pending = append(e.Pending, n)
			}
		}
		if e.Op == "" || can < e.Can {
			e.Op, e.Need, e.Can = op, need, can
		}
	}
	if e.Slots == 0 {
		return nil
	}
	slices.Sort(e.Pending)
	reachesMost := 2*len(e.Unreachable) < len(all.of)
	e.Minor = reachesMost && 2*e.Slots < ring.Slots
	e.LacksSpace = reachesMost && len(e.Degraded) > 0 && e.failingOps() == "writes"
	return &e
}

// clusterHealth is the Health of all members.
type clusterHealth struct {
	of                  map[string]Health
	leaving             map[string]bool
	reachable, writable int // members that are not leaving and can be reached, or can store
}

func (a *clusterHealth) add(member string, s Health, leaves bool) {
	a.of[member], a.leaving[member] = s, leaves
	if s != Unreachable && !leaves {
		a.reachable++
	}
	if s > Degraded && !leaves {
		a.writable++
	}
}

// missingQuorum returns the operation that has no quorum in a preference list's slots ("": all
// have one), and whether reads have none. Fallbacks, which are all other members that are not
// leaving, count in place of unreachable owners. But only an owner can say that a key does not
// exist.
func (a *clusterHealth) missingQuorum(p *ring.Preference, r, w int) (op Op, need, can int, lost bool) {
	owners, reach, pending, store := 0, a.reachable, 0, a.writable
	for _, n := range p.Owners {
		if a.of[n] != Unreachable {
			owners++
		}
		if a.of[n] != Unreachable && a.leaving[n] {
			reach++
		}
		if a.of[n] > Degraded && a.leaving[n] {
			store++
		}
	}
	for _, n := range p.Pending { // pending owners may lack cells, so reads do not count them
		if a.of[n] == Unreachable {
			continue
		}
		pending++
		if !a.leaving[n] {
			reach--
		}
	}
	if need = quorumSize(0, r, p.Width); QuorumLost(p, need) && owners == len(p.Owners) {
		reach += pending
	}
	lost = reach < need || owners == 0
	if writes := quorumSize(0, w, p.Width); store < writes {
		return OpWrite, writes, store, lost
	}
	if reach < need {
		return OpRead, need, reach, lost
	}
	if owners == 0 {
		return OpReadNew, 1, 0, lost
	}
	return "", 0, 0, false
}
