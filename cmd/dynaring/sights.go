package main

import (
	"cmp"
	"slices"
)

// How one member may see another that is neither up nor down.
const (
	connecting  = "connecting"   // one of the two has only just started, or joined
	otherSecret = "other-secret" // whoever is at its address has another cluster secret
	apart       = "apart"        // the two have no version in common, or refuse each other's certificates
	// otherSecretCondition is a member's own condition if all others have another secret.
	otherSecretCondition = "secret"
)

// isDown reports whether a member is down for all who look at it.
func isDown(m []pair) bool {
	if get(m, "state") == "up" || answered(m) {
		return false
	}
	down := 0
	for _, s := range sights(m) {
		switch s.state {
		case "up", otherSecret, apart:
			return false
		case "down":
			down++
		}
	}
	return down > 0 || len(sights(m)) == 0
}

// isNewlySilent reports whether the node that was asked has lost a member that all others still see up.
func isNewlySilent(m []pair) bool {
	seen := sights(m)
	return get(m, "state") != "up" && !answered(m) && len(seen) > 0 &&
		!slices.ContainsFunc(seen, func(s sighting) bool { return s.state != "up" })
}

// answered reports whether a member has said how it is.
func answered(m []pair) bool { return get(m, "condition") != "" }

// blind returns the members that do not see m although it is up, and are not connecting to
// it either.
func (s status) blind(m []pair) (by []string) {
	if isDown(m) {
		return nil
	}
	name := get(m, "name")
	soon := s.bonds(connecting)
	for _, one := range sights(m) {
		if one.state == "down" && !slices.Contains(soon, newBond(name, one.by)) && (answered(m) || s.seen(m)) {
			by = append(by, one.by)
		}
	}
	return by
}

// seen reports whether somebody sees a member up.
func (s status) seen(m []pair) bool {
	return get(m, "state") == "up" || slices.ContainsFunc(sights(m), func(s sighting) bool { return s.state == "up" })
}

// sighting is how one node sees another.
type sighting struct{ by, state string }

// sights returns how the others see a member.
func sights(m []pair) (out []sighting) {
	seen, _ := field(m, seenByField).([]any)
	for _, one := range seen {
		if words, ok := one.([]any); ok && len(words) == 2 {
			out = append(out, sighting{text(words[0]), text(words[1])})
		}
	}
	return out
}

// bond is a pair of members, in the order of their names.
type bond struct{ a, b string }

func newBond(a, b string) bond { return bond{min(a, b), max(a, b)} }

// bonds returns the pairs of members in which one sees the other in this state.
func (s status) bonds(state string) (out []bond) {
	for _, m := range s.members {
		for _, one := range sights(m) {
			if b := newBond(get(m, "name"), one.by); one.state == state && !slices.Contains(out, b) {
				out = append(out, b)
			}
		}
	}
	return out
}

// knot is a member, and the others with which it has bonds.
type knot struct {
	who    string
	others []string
}

// knots groups bonds by the members that have the most of them. For example, a member that
// has just come back has a bond with each of the others, which have none with each other.
func knots(bonds []bond) (out []knot) {
	for len(bonds) > 0 {
		others := map[string][]string{}
		for _, b := range bonds {
			others[b.a], others[b.b] = append(others[b.a], b.b), append(others[b.b], b.a)
		}
		k := knot{}
		for who, o := range others {
			if c := cmp.Compare(len(o), len(k.others)); c > 0 || c == 0 && who < k.who {
				k = knot{who, o}
			}
		}
		slices.Sort(k.others)
		out = append(out, k)
		bonds = slices.DeleteFunc(bonds, func(b bond) bool { return b.a == k.who || b.b == k.who })
	}
	return out
}
