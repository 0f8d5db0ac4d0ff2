package ring

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// snapshotCodec writes or reads the state of a replay. One function does both for each type, so the order of
// its calls is the format, which is stored and can never change. Numbers are varints; strings, lists and
// sorted maps begin with their length. The settings are not part of it, but of the Found event.
type snapshotCodec struct {
	reading bool
	in      decoder
	out     []byte
	members int // of the current site
}

func (s *snapshotCodec) cluster(c *cluster, joins *[]EventID) {
	codeList(s, joins, s.id)
	codeNumbers(s, &c.epoch)
	codeMap(s, &c.removed, cmp.Compare, func(actor *uint64, r *Removal) {
		codeNumbers(s, actor, (*uint64)(&r.Time))
		s.strings(&r.Name, &r.By)
	})
	codeMap(s, &c.homes, cmp.Compare, func(db *uint8, h *home) {
		codeNumbers(s, db)
		s.strings(&h.site)
		s.id(&h.move)
		codeList(s, &h.writers, func(site *string) { s.strings(site) })
	})
	codeList(s, &c.open, func(began **Event) {
		e := cmp.Or(*began, new(Event))
		codeNumbers(s, (*uint64)(&e.ID), (*uint64)(&e.Time), &e.By, (*uint64)(&e.Since))
		codeNumbers(s, &e.Kind)
		codeNumbers(s, &e.MinMembers)
		s.strings(&e.Site)
		codeOptional(s, &e.Of, s.siteEvent)
		*began = e
	})
	byKey := func(a, b markKey) int { return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(a.actor, b.actor)) }
	codeMap(s, &c.marks, byKey, func(k *markKey, mark **SiteEvent) {
		codeNumbers(s, (*uint64)(&k.since), &k.actor)
		codeOptional(s, mark, s.siteEvent)
	})
	codeList(s, &c.sites, func(site **state) {
		if s.reading {
			*site = newState(c.config)
			(*site).removed = c.removed
		}
		s.site(*site)
	})
	s.in.Check(len(c.sites) > 0)
}

func (s *snapshotCodec) siteEvent(e *SiteEvent) {
	codeList(s, &e.Sites, func(site *string) { s.strings(site) })
	codeList(s, &e.Databases, func(db *uint8) { codeNumbers(s, db) })
	s.flags(&e.Force)
	codeNumbers(s, &e.Step)
	codeNumbers(s, &e.Epoch)
	codeNumbers(s, &e.Incarnation)
	codeNumbers(s, &e.ClockMax)
}

func (s *snapshotCodec) site(t *state) {
	s.strings(&t.site.name)
	codeNumbers(s, &t.site.number)
	codeNumbers(s, &t.site.state)
	codeNumbers(s, &t.joins)
	s.flags(&t.site.isNew, &t.site.founding, &t.lostSlots, &t.staged, &t.rewound)
	codeList(s, &t.members, func(m *Member) {
		s.strings(&m.Name, &m.Zone)
		codeNumbers(s, &m.Actor, &m.SuccessorBytes, (*uint64)(&m.Joined), (*uint64)(&m.seed))
		codeNumbers(s, &m.Weight)
		s.flags(&m.Leaving, &m.Replaced)
		codeList(s, &m.former, func(was *share) { codeNumbers(s, &was.weight); s.strings(&was.zone) })
	})
	s.members = len(t.members)
	codeMap(s, &t.zones, cmp.Compare, func(name *string, number *int) { s.strings(name); codeNumbers(s, number) })
	codeMap(s, &t.successors, cmp.Compare, func(successor, old *string) { s.strings(successor, old) })
	codeList(s, &t.leavers, func(l *leaver) { s.member(&l.member); codeNumbers(s, &l.minMembers) })
	s.layout(t.layout)
	next := uint16(0)
	codeList(s, &t.arcs, func(a *arc) {
		s.arc(a)
		s.in.Check(a.lo == next && a.lo <= a.hi && a.hi < Slots)
		next = a.hi + 1
	})
	s.in.Check(next == Slots && len(t.layout.members) == len(t.members))
}

func (s *snapshotCodec) layout(l *layout) {
	for i := range l.table {
		codeNumbers(s, &l.table[i])
		s.in.Check(noMember <= l.table[i] && int(l.table[i]) < s.members)
	}
	codeList(s, &l.members, func(m *memberLoad) { codeNumbers(s, &m.weight, &m.zone, &m.load, &m.first) })
	codeList(s, &l.skipped, s.member)
	codeOptional(s, &l.clockwise, func(w *clockwise) {
		codeNumbers(s, &w.n, &w.nzones)
		codeList(s, &w.tokens, func(m *int16) { codeNumbers(s, m) })
		for _, list := range []*[]int{&w.count, &w.weights, &w.zones} {
			codeList(s, list, func(n *int) { codeNumbers(s, n) })
		}
	})
	if w := l.tokenRing; w != nil {
		codeNumbers(s, &w.zones)
		codeList(s, &w.tokens, func(t *token) { codeNumbers(s, &t.at); s.member(&t.member) })
		codeMap(s, &w.down, cmp.Compare, func(m *int16, isDown *bool) { s.member(m); s.flags(isDown) })
	}
}

func (s *snapshotCodec) arc(a *arc) {
	codeNumbers(s, &a.lo, &a.hi)
	codeList(s, &a.target, s.member)
	codeList(s, &a.groups, func(g *group) {
		s.id(&g.id)
		codeNumbers(s, &g.width)
		codeList(s, &g.owners, s.member)
		codeList(s, &g.waits, s.member)
		codeList(s, &g.replaces, s.id)
	})
	codeList(s, &a.pending, func(p *pendingOwner) { s.member(&p.member); s.id(&p.since); s.flags(&p.ready) })
}

func (s *snapshotCodec) id(id *EventID) { codeNumbers(s, id) }

func (s *snapshotCodec) member(m *int16) {
	codeNumbers(s, m)
	s.in.Check(0 <= *m && int(*m) < s.members)
}

func (s *snapshotCodec) strings(all ...*string) {
	for _, text := range all {
		if s.reading {
			*text = s.in.string(MaxName)
		} else {
			s.out = codec.AppendBytes(s.out, *text)
		}
	}
}

func (s *snapshotCodec) flags(all ...*bool) {
	for _, flag := range all {
		switch {
		case s.reading:
			*flag = s.in.UpTo(1) == 1
		case *flag:
			s.out = append(s.out, 1)
		default:
			s.out = append(s.out, 0)
		}
	}
}

func codeNumbers[T ~int | ~int16 | ~uint8 | ~uint16 | ~uint32 | ~uint64](s *snapshotCodec, all ...*T) {
	for _, n := range all {
		if s.reading {
			*n = T(s.in.Int())
		} else {
			s.out = binary.AppendVarint(s.out, int64(*n))
		}
	}
}

func codeList[T any](s *snapshotCodec, list *[]T, element func(*T)) {
	if !s.reading {
		s.out = binary.AppendUvarint(s.out, uint64(len(*list)))
		for i := range *list {
			element(&(*list)[i])
		}
		return
	}
	*list = nil
	for n := s.in.Count(1); n > 0 && !s.in.Bad; n-- {
		var v T
		element(&v)
		*list = append(*list, v)
	}
}

func codeMap[K comparable, V any](s *snapshotCodec, m *map[K]V, order func(a, b K) int, entry func(*K, *V)) {
	keys, old := slices.SortedFunc(maps.Keys(*m), order), *m
	if s.reading {
		*m, old = map[K]V{}, nil
	}
	codeList(s, &keys, func(k *K) {
		v := old[*k]
		if entry(k, &v); s.reading {
			(*m)[*k] = v
		}
	})
}

func codeOptional[T any](s *snapshotCodec, p **T, value func(*T)) {
	isSet := *p != nil
	if s.flags(&isSet); s.reading {
		if *p = nil; isSet {
			*p = new(T)
		}
	}
	if isSet {
		value(*p)
	}
}
