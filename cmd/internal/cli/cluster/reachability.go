package cluster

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

// isDown reports whether all observers consider a member down.
func isDown(m []pair) bool {
	if get(m, "state") == "up" || answered(m) {
		return false
	}
	down := 0
	for _, s := range observations(m) {
		switch s.state {
		case "up", otherSecret, incompatible:
			return false
		case "down":
			down++
		}
	}
	return down > 0 || len(observations(m)) == 0
}

// isNewlySilent reports whether the node that was asked has lost a member that all others still see up.
func isNewlySilent(m []pair) bool {
	seen := observations(m)
	return get(m, "state") != "up" && !answered(m) && len(seen) > 0 &&
		!slices.ContainsFunc(seen, func(s observation) bool { return s.state != "up" })
}

// answered reports whether a member has reported its own status.
func answered(m []pair) bool { return get(m, "condition") != "" }

// unreachableFrom returns the members that do not see m although it is up, and are not connecting to
// it either.
func (s status) unreachableFrom(m []pair) (by []string) {
	if isDown(m) {
		return nil
	}
	name := get(m, "name")
	soon := s.links(connecting)
	for _, one := range observations(m) {
		if one.state == "down" && !slices.Contains(soon, newLink(name, one.by)) && (answered(m) || s.seenUp(m)) {
			by = append(by, one.by)
		}
	}
	return by
}

// seenUp reports whether any node sees a member up.
func (s status) seenUp(m []pair) bool {
	return get(m, "state") == "up" || slices.ContainsFunc(observations(m), func(s observation) bool { return s.state == "up" })
}

// observation is the state in which the member by sees another.
type observation struct{ by, state string }

// observations returns how the other members see m.
func observations(m []pair) (out []observation) {
	seen, _ := field(m, seenByField).([]any)
	for _, one := range seen {
		if words, ok := one.([]any); ok && len(words) == 2 {
			out = append(out, observation{text(words[0]), text(words[1])})
		}
	}
	return out
}

// link is a pair of members, in the order of their names.
type link struct{ a, b string }

func newLink(a, b string) link { return link{min(a, b), max(a, b)} }

// links returns the pairs of members in which one sees the other in this state.
func (s status) links(state string) (out []link) {
	for _, m := range s.members {
		for _, one := range observations(m) {
			if b := newLink(get(m, "name"), one.by); one.state == state && !slices.Contains(out, b) {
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
