package ring

// placeholder is the actor of a member that holds the slots while the first members join.
const placeholder = 0

// FirstMembers returns the Join events that follow a Found event, for a cluster whose first ring
// has all these members as owners, with nothing to hand over. Their ids and times are left to
// the caller, who must keep their order.
//
// A cluster's first member owns all slots, and later ones have to take them over. So the first
// member joins as a placeholder, and again after the others, as if it had lost its disk. No
// holder of data is left then, and every slot goes straight to its target. This needs no new
// kind of event, so every release replays it to the same ring.
func FirstMembers(members []Member) []Event {
	var joins []Event
	for _, m := range members {
		joins = append(joins, Event{Kind: Join, Name: m.Name, Actor: m.Actor, Weight: m.Weight, Zone: m.Zone})
	}
	if len(joins) > 1 {
		joins = append(joins, joins[0])
		joins[0].Actor = placeholder
	}
	return joins
}

// IsPlaceholder reports whether e is the Join event of [FirstMembers] that stands for no node.
func (e *Event) IsPlaceholder() bool { return e.Kind == Join && e.Actor == placeholder }
