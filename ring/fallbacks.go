package ring

import (
	"slices"
	"sync/atomic"
)

// fallbackOrder lists the first owner of each ring partition: these are the members met
// clockwise from a slot. The fallback lists of all ring partitions would take 250 MB with a
// thousand members, and a node needs few of them, so each list is built on first use.
type fallbackOrder struct {
	names   []string // by the members' numbers; "" for those that are gone or leaving
	leads   []int16  // ring partition → member
	rest    []int16  // members that lead no ring partition: they come last
	staying int      // members that do not leave
}

func (s *state) fallbackOrder() *fallbackOrder {
	c := &fallbackOrder{names: make([]string, len(s.members)), leads: make([]int16, s.layout.partitions())}
	led := make([]bool, len(s.members))
	for p := range c.leads {
		if c.leads[p] = s.layout.positions(p)[0]; c.leads[p] != noMember {
			led[c.leads[p]] = true
		}
	}
	for i, m := range s.members {
		if !s.layout.has(int16(i)) {
			continue
		}
		c.names[i] = m.Name
		c.staying++
		if !led[i] {
			c.rest = append(c.rest, int16(i))
		}
	}
	return c
}

// clockwiseFrom returns all members that are not leaving, except those in but, in the order in
// which they are met clockwise from a ring partition.
func (c *fallbackOrder) clockwiseFrom(partition int, but ...[]string) []string {
	met := make([]bool, len(c.names))
	skipped := 0
	for m, name := range c.names {
		if name != "" && slices.ContainsFunc(but, func(names []string) bool { return slices.Contains(names, name) }) {
			met[m] = true
			skipped++
		}
	}
	if c.staying == skipped {
		return nil
	}
	out := make([]string, 0, c.staying-skipped)
	meet := func(m int16) {
		if !met[m] {
			met[m] = true
			out = append(out, c.names[m])
		}
	}
	for i := 0; i < len(c.leads) && len(out) < c.staying-skipped; i++ {
		meet(c.leads[(partition+i)%len(c.leads)])
	}
	for _, m := range c.rest {
		meet(m)
	}
	return out
}

// lazyLists are the lists of a preference that are built on first use.
type lazyLists struct{ fallbacks, hintHolders []string }

func (p *Preference) lists() *lazyLists {
	if p.cached == nil { // p belongs to no ring
		return &lazyLists{}
	}
	l := p.cached.Load()
	if l == nil {
		l = &lazyLists{fallbacks: p.order.clockwiseFrom(p.partition, p.Owners, p.Pending)}
		switch {
		case len(p.Pending) == 0:
			l.hintHolders = l.fallbacks
		case len(p.Owners) < p.Width:
			l.hintHolders = slices.Concat(p.Pending, l.fallbacks)
		default:
			l.hintHolders = slices.Concat(l.fallbacks, p.Pending)
		}
		p.cached.Store(l)
	}
	return l
}

// Fallbacks returns, clockwise, all members that are not owners, pending owners or leaving.
func (p *Preference) Fallbacks() []string { return p.lists().fallbacks }

// HintHolders returns the nodes that may keep hints for an owner, in order of preference: the
// Fallbacks, and then the pending owners, which are used only if there would be no quorum
// without them. If owners were lost, the pending owners come first, because they replace those
// owners.
func (p *Preference) HintHolders() []string { return p.lists().hintHolders }

// allocLists gives each preference a place to cache its lists.
func (r *Ring) allocLists() {
	made := make([]atomic.Pointer[lazyLists], len(r.prefs))
	for i := range r.prefs {
		r.prefs[i].cached = &made[i]
	}
}
