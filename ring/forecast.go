package ring

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Forecast returns the ring of a site that the history and further changes lead to, once every node has
// done its part. Changes need no ID and no Time.
func Forecast(h *History, site string, changes ...Event) (*Ring, error) {
	used := map[EventID]bool{0: true}
	for _, e := range h.Events() {
		used[e.ID] = true
	}
	next := EventID(1)
	add := func(events []Event) (err error) {
		for i := range events {
			for used[next] {
				next++
			}
			used[next] = true
			events[i].ID, events[i].Time = next, h.Latest()+1+hlc.Timestamp(i)
		}
		h, err = h.With(events...)
		return err
	}
	if err := add(slices.Clone(changes)); err != nil {
		return nil, err
	}
	var replayer Replayer
	for {
		r, err := replayer.Replay(h)
		if err != nil {
			return nil, err
		}
		if r = r.OfSite(site); r == nil {
			return nil, fmt.Errorf("there is no site %q", site)
		}
		done := r.outstandingEvents()
		if len(done) == 0 {
			return r, nil
		}
		if err := add(done); err != nil {
			return nil, err
		}
	}
}

// outstandingEvents returns the events that the members will announce when they have done their
// current work.
func (r *Ring) outstandingEvents() []Event {
	var out []Event
	for _, m := range r.members {
		since := map[EventID]int{} // index in out
		for _, a := range slices.Concat(r.PendingOf(m.Name), r.Confirming(m.Name)) {
			i, ok := since[a.Since]
			if !ok {
				i = len(out)
				since[a.Since] = i
				out = append(out, Event{Kind: Ready, Name: m.Name, Since: a.Since})
			}
			out[i].Slots = append(out[i].Slots, a.Range)
		}
	}
	for i := range out {
		out[i].Slots = JoinRanges(out[i].Slots)
	}
	if len(out) == 0 && len(r.moves) > 0 {
		out = append(out, Event{Kind: Handover, Name: r.members[0].Name, Moves: r.moves[:min(len(r.moves), MaxMoves)]})
	}
	if len(out) > 0 {
		return out
	}
	for _, m := range r.members {
		if m.Leaving {
			out = append(out, Event{Kind: Remove, Name: m.Name, By: m.Actor})
		}
	}
	return out
}

// Transfer is a number of slot replicas that move to a node. If From is "", no node gives up a
// replica for them: there are more replicas than before.
type Transfer struct {
	From, To string
	Slots    int
}

// Transfers returns what moves between two rings, sorted by the nodes' names. A node that is down
// sends nothing: another owner of the same slots does, or From is "" if there is none.
func Transfers(before, after *Ring, down map[string]bool) []Transfer {
	counts := map[[2]string]int{}
	next := 0 // round-robin among the owners that send for nodes that are down
	for slot := 0; slot < Slots; {
		a, b := before.Lookup(uint16(slot)), after.Lookup(uint16(slot))
		n := 1
		for slot+n < Slots && before.Lookup(uint16(slot+n)) == a && after.Lookup(uint16(slot+n)) == b {
			n++
		}
		givers := without(a.Owners, b.Owners)
		for i, to := range without(b.Owners, a.Owners) {
			from := ""
			if i < len(givers) {
				from = givers[i]
			}
			if down[from] {
				if there := slices.DeleteFunc(slices.Clone(a.Owners), func(o string) bool { return down[o] }); len(there) > 0 {
					from = there[next%len(there)]
					next++
				} else {
					from = ""
				}
			}
			counts[[2]string{from, to}] += n
		}
		slot += n
	}
	var out []Transfer
	for pair, n := range counts {
		out = append(out, Transfer{pair[0], pair[1], n})
	}
	slices.SortFunc(out, func(a, b Transfer) int { return slices.Compare([]string{a.From, a.To}, []string{b.From, b.To}) })
	return out
}

func without(names, others []string) (out []string) {
	for _, n := range names {
		if !slices.Contains(others, n) {
			out = append(out, n)
		}
	}
	return out
}

// Owned returns how many slots each member owns.
func (r *Ring) Owned() map[string]int {
	out := map[string]int{}
	for _, s := range r.Ranges() {
		for _, name := range s.Preference.Owners {
			out[name] += s.Range.Len()
		}
	}
	return out
}

// MinZones returns the smallest number of zones that the owners of any slot span. Members without
// a zone are in one zone together.
func (r *Ring) MinZones() int {
	zones := map[string]string{}
	for _, m := range r.members {
		zones[m.Name] = m.Zone
	}
	least := 0
	for _, s := range r.Ranges() {
		in := map[string]bool{}
		for _, name := range s.Preference.Owners {
			in[zones[name]] = true
		}
		if least == 0 || len(in) < least {
			least = len(in)
		}
	}
	return least
}

// Balance returns the load of the fullest member divided by the mean load, both in slot
// replicas per unit of weight: 1 is even.
func (r *Ring) Balance() float64 {
	owned := r.Owned()
	most, slots, weights := 0.0, 0, 0
	for _, m := range r.members {
		if m.Leaving && owned[m.Name] == 0 {
			continue
		}
		most = max(most, float64(owned[m.Name])/float64(m.Weight))
		slots, weights = slots+owned[m.Name], weights+m.Weight
	}
	if slots == 0 {
		return 1
	}
	return most * float64(weights) / float64(slots)
}

// SlotsOnlyOn returns how many slots may have writes that w owners acknowledged, but that only this
// member still holds. Those writes would be lost with it.
func (r *Ring) SlotsOnlyOn(name string, w int) (slots int) {
	for _, s := range r.Ranges() {
		// A write that is in one group may be in no other.
		if slices.ContainsFunc(s.Preference.QuorumGroups(), func(g Group) bool {
			return slices.Contains(g.Owners, name) && len(g.Owners)-1 <= g.Width-min(w, g.Width)
		}) {
			slots += s.Range.Len()
		}
	}
	return slots
}

// Staying returns the number of members that are not leaving.
func (r *Ring) Staying() (n int) {
	for _, m := range r.Members() {
		if !m.Leaving {
			n++
		}
	}
	return n
}
