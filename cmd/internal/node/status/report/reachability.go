package report

import (
	"cmp"
	"slices"
)

// States, besides up and down, in which one member may see another.
const (
	connecting   = "connecting"   // one of the two has only just started, or joined
	otherSecret  = "other-secret" // the node at that address has another cluster secret
	incompatible = "apart"        // the two have no version in common, or refuse each other's certificates
	// otherSecretCondition is a member's own condition if all others have another secret.
	otherSecretCondition = "secret"
)

// IsDown reports whether all observers consider a member down.
func IsDown(m Member) bool {
	if m.Up() || answered(m) {
		return false
	}
	down := 0
	for _, s := range m.SeenBy {
		switch s.State {
		case "up", otherSecret, incompatible:
			return false
		case "down":
			down++
		}
	}
	return down > 0 || len(m.SeenBy) == 0
}

// isNewlySilent reports whether a member that all others still see up has not answered the node that
// was asked. Its own problems are unknown then.
func isNewlySilent(m Member) bool {
	return !answered(m) && len(m.SeenBy) > 0 &&
		!slices.ContainsFunc(m.SeenBy, func(s Observation) bool { return s.State != "up" })
}

// Incomplete reports whether the report of a member is missing that may only have been slow.
func (s Status) Incomplete() bool {
	return slices.ContainsFunc(s.Members, isNewlySilent) || slices.ContainsFunc(s.Sites, func(site Site) bool { return !site.Own && len(site.Silent) > 0 })
}

// answered reports whether a member has reported its own status.
func answered(m Member) bool { return m.Condition != "" }

// unreachableFrom returns the members that do not see m although it is up, and are not connecting to
// it either.
func (s Status) unreachableFrom(m Member) (by []string) {
	if IsDown(m) {
		return nil
	}
	name := m.Name
	soon := s.links(connecting)
	for _, one := range m.SeenBy {
		if one.State == "down" && !slices.Contains(soon, newLink(name, one.By)) && (answered(m) || s.seenUp(m)) {
			by = append(by, one.By)
		}
	}
	return by
}

// seenUp reports whether any node sees a member up.
func (s Status) seenUp(m Member) bool {
	return m.Up() || slices.ContainsFunc(m.SeenBy, func(s Observation) bool { return s.State == "up" })
}

// Observation is the state in which the member By sees another.
type Observation struct{ By, State string }

// Describe returns the state in the words of [Node].
func (o Observation) Describe() string {
	switch o.State {
	case otherSecret:
		return conditionStates[otherSecretCondition]
	case incompatible:
		return conditionStates[incompatible]
	}
	return o.State
}

// link is a pair of members, in the order of their names.
type link struct{ a, b string }

func newLink(a, b string) link { return link{min(a, b), max(a, b)} }

// links returns the pairs of members in which one sees the other in this state.
func (s Status) links(state string) (out []link) {
	for _, m := range s.Members {
		for _, one := range m.SeenBy {
			if b := newLink(m.Name, one.By); one.State == state && !slices.Contains(out, b) {
				out = append(out, b)
			}
		}
	}
	return out
}

// linkGroup is a member and the other ends of its links.
type linkGroup struct {
	who    string
	others []string
}

// groupLinks groups links by the members that have the most, so that one message covers them.
// For example, a restarted member is connecting to each of the others, which are connected to
// each other.
func groupLinks(links []link) (out []linkGroup) {
	for len(links) > 0 {
		others := map[string][]string{}
		for _, b := range links {
			others[b.a], others[b.b] = append(others[b.a], b.b), append(others[b.b], b.a)
		}
		k := linkGroup{}
		for who, o := range others {
			if c := cmp.Compare(len(o), len(k.others)); c > 0 || c == 0 && who < k.who {
				k = linkGroup{who, o}
			}
		}
		slices.Sort(k.others)
		out = append(out, k)
		links = slices.DeleteFunc(links, func(b link) bool { return b.a == k.who || b.b == k.who })
	}
	return out
}
