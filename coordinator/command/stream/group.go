package stream

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// A group reads entries in the order of their ids. As long as one node leads the stream, each new entry has a higher id than
// those that were read, and one id says what is left. But an entry that comes from the other side of a partition may have a
// lower one. So a group also remembers which writes its reader knew: an entry was read if its id is not above the mark, and
// its write was known then.
//
// To find such late entries without looking at all of them, the stream says from which ids on each node has added entries: its
// runs. A node makes ids that grow. So what one of its writes has added that the reader did not know has an id that is not below
// the run's.

// Mark says that a group has all entries up to an id whose writes were known.
type Mark struct {
	ID
	Known version.DotSet
	// By is the write that has made the mark. Its node knew all that it had added before, and what it has added since then has higher
	// ids. Zero: the write of the field that the mark is in.
	By version.Dot
	// Top is the write that had added the last entry then: what its node has added since has higher ids, too.
	Top version.Dot
}

// has reports whether an entry was read that was added by a write.
func (m *Mark) has(id ID, by version.Dot) bool {
	return id.Compare(m.ID) <= 0 && (by == m.By || m.Known.Contains(by))
}

// Run says that a write has begun to add entries, from an id on.
type Run struct {
	ID
	By version.Dot
}

// Group is a consumer group. An entry was read if any of the marks says so: there are several if both sides of a partition have
// read, or if late entries are left.
type Group struct {
	Marks []Mark
	Read  int64 // entries that were read, as Redis counts them; Unknown
}

// Unknown is the number of entries that a group has read if that is not known.
const Unknown = -1

// At returns a new group that has what a mark says.
func At(m Mark, read int64) Group { return Group{Marks: []Mark{m}, Read: read} }

// Last returns the highest id that the group has read.
func (g *Group) Last() (last ID) {
	for i := range g.Marks {
		last = last.Max(g.Marks[i].ID)
	}
	return last
}

// Has reports whether an entry was read that was added by a write.
func (g *Group) Has(id ID, by version.Dot) bool {
	return slices.ContainsFunc(g.Marks, func(m Mark) bool { return m.has(id, by) })
}

// Begin returns an id up to which the group has all entries. The writes that are known now may have added others.
func (g *Group) Begin(known version.DotSet, runs func() []Run) (begin ID) {
	for i := range g.Marks {
		m := &g.Marks[i]
		begin = begin.Max(m.begin(known, runs))
	}
	return begin
}

func (m *Mark) begin(known version.DotSet, runs func() []Run) ID {
	begin := m.ID
	for _, p := range known.Without(m.Known) {
		first := p.Lowest() // that was not known
		if p.Actor == m.By.Actor || p.Actor == m.Top.Actor && first > m.Top.Counter {
			continue
		}
		if from, ok := runOf(runs(), version.Dot{Actor: p.Actor, Counter: first}); ok && from.Compare(begin) <= 0 {
			begin, _ = from.Before()
		}
	}
	return begin
}

// runOf returns an id that no entry is below that was added by a write or by later ones of its node; ok is false if there is no
// such entry.
func runOf(runs []Run, by version.Dot) (from ID, ok bool) {
	before := version.Dot{}
	for _, r := range runs {
		switch {
		case r.By.Actor != by.Actor:
		case r.By.Counter <= by.Counter:
			if before.IsZero() || r.By.Counter > before.Counter {
				from, before = r.ID, r.By
			}
			ok = true
		case before.IsZero() && (!ok || r.ID.Compare(from) < 0):
			from, ok = r.ID, true
		}
	}
	return from, ok
}

// Advance adds a mark. Those that say no more go.
func (g *Group) Advance(now Mark) {
	left := slices.DeleteFunc(slices.Clone(g.Marks), func(m Mark) bool {
		return m.ID.Compare(now.ID) <= 0 && len(m.Known.Without(now.Known)) == 0 && now.Known.Contains(m.By)
	})
	g.Marks = append(left, now)
}

// Copied returns the group in a copy of its stream, all of which one write makes. If late entries are left, the copy
// begins with them.
func (g Group) Copied(known version.DotSet, runs func() []Run) Group {
	copied := At(Mark{ID: g.Last()}, g.Read)
	if begin := g.Begin(known, runs); begin.Compare(g.Last()) < 0 {
		copied = At(Mark{ID: begin}, Unknown)
	}
	return copied
}

// Value encodes the group.
func (g *Group) Value() []byte {
	b := binary.AppendVarint(nil, g.Read)
	b = binary.AppendUvarint(b, uint64(len(g.Marks)))
	for i := range g.Marks {
		m := &g.Marks[i]
		b = appendDot(appendDot(appendID(b, m.ID), m.By), m.Top)
		b = m.Known.Append(b)
	}
	return b
}

func appendDot(dst []byte, d version.Dot) []byte {
	if dst = binary.AppendUvarint(dst, d.Counter); d.IsZero() {
		return dst
	}
	return binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, d.Actor.ID), uint64(d.Actor.Inc))
}

func dotIn(r *codec.Reader) (d version.Dot) {
	if d.Counter = r.Uint(); d.Counter > 0 {
		d.Actor = version.Actor{ID: r.Uint64(), Inc: uint32(r.Uint())}
	}
	return d
}

// minMark is the least number of bytes that a mark takes.
const minMark = idSize + 3

// DecodeGroup reads a group. If both sides of a partition have read, it has the marks of both.
func DecodeGroup(all version.Shown) (g Group) {
	g.Read = Unknown
	for i := range all {
		r := codec.Read(all[i].Value)
		g.Read = max(g.Read, r.Int())
		for range r.Count(minMark) {
			m := Mark{ID: idIn(r.Take(idSize)), By: dotIn(&r), Top: dotIn(&r)}
			if m.By.IsZero() {
				m.By = all[i].Dot
			}
			m.Known, _ = version.DecodeDotSet(r.Bytes())
			g.Marks = append(g.Marks, m)
		}
	}
	return g
}
