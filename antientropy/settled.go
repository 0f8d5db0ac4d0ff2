package antientropy

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxReasons bounds the result of Unsettled.
const maxReasons = 64

// Unsettled returns the reasons why a cluster is not settled, none if it is. A cluster is
// settled when all members answer, see each other, have the same ring history and keep no hints
// or strays, and the owners of every slot are in sync. found has the members' statuses by name.
// Unsettled is pure.
func Unsettled(members []string, found map[string]Status) []string {
	var out []string
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	first := "" // the first member that has answered
	told := map[string]bool{}
	for _, name := range members {
		s, ok := found[name]
		if !ok {
			say("%s does not answer", name)
			continue
		}
		if first == "" {
			first = name
		}
		if s.History != found[first].History {
			say("%s knows another history of the ring than %s", name, first)
		}
		if s.UsersVersion != found[first].UsersVersion {
			say("%s knows another version of the users than %s", name, first)
		}
		for _, other := range members {
			switch {
			case other == name || s.Peers[other]:
			case s.Incompatible[other] != "":
				say("%s does not see %s: %s", name, other, s.Incompatible[other])
			case s.DownReasons[other] == PeerOtherSecret:
				say("%s does not see %s: the two have different --cluster-secrets, or one has none", name, other)
			default:
				say("%s does not see %s", name, other)
			}
		}
		for _, other := range slices.Sorted(maps.Keys(s.Incompatible)) {
			if !slices.Contains(members, other) && !told[other] { // another cluster
				told[other], out = true, append(out, s.Incompatible[other])
			}
		}
		out = append(out, s.unsettledReasons()...)
	}
	if more := len(out) - maxReasons; more > 0 {
		out = append(slices.Clip(out[:maxReasons]), fmt.Sprintf("and %d reasons more", more))
	}
	return out
}

// unsettledReasons returns the reasons that concern this node alone.
func (s *Status) unsettledReasons() []string {
	var out []string
	say := func(format string, args ...any) { out = append(out, s.Node+" "+fmt.Sprintf(format, args...)) }
	for _, h := range s.Hints {
		if h.Cells > 0 {
			say("keeps %s for %s (%d bytes)", count(h.Cells, "cell"), h.Owner, h.Bytes)
		}
		if h.Full {
			say("could not keep everything for %s, which has to compare everything", h.Owner)
		}
	}
	if s.Records > 0 {
		say("has to finish %s", count(int64(s.Records), "transaction"))
	}
	if s.UsersUnsettled {
		say("waits for a vote on the users")
	}
	if s.Strays > 0 {
		say("holds %s of other nodes' slots", count(int64(s.Strays), "cell"))
	}
	if s.Damage.Now > 0 {
		say("has %s that the other owners have not replaced yet", count(int64(s.Damage.Now), "damaged row"))
	}
	if s.Pending > 0 {
		say("has taken over %d of %s", s.Pulled, count(int64(s.Pending), "slot"))
	}
	if s.Unsynced > 0 {
		say("is not known to be in step: %s with another owner, for up to %v", count(int64(s.Unsynced), "slot"), s.Lag.Round(time.Millisecond))
	}
	return out
}

func count(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// HintAge returns the age of an owner's oldest hint, by the clock of the node that keeps it.
func (s *Status) HintAge(oldest int64) time.Duration {
	if oldest == 0 {
		return 0
	}
	return max(0, time.Duration(s.Now-oldest)*time.Millisecond)
}
