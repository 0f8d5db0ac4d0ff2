package version

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file carries siblings to another key or cluster, as RENAME and a backup do (invariant: no dropped sibling).
// Dots mean nothing there, so only the values travel, and one write gives each of them a new dot.

// MaxCarried is how many siblings a write may carry, unless [Mint.MaxSiblings] is higher. It exceeds the usual limit,
// because replication may have left more siblings than a client could have written.
const MaxCarried = 4096

// Carried is the live siblings of a string or a field, oldest first. The last is the one that plain reads see.
type Carried []CarriedValue

// CarriedValue is a sibling without its clock. The value includes any increments.
type CarriedValue struct {
	Value  []byte
	Expiry int64 // Unix ms; 0: never
	Kept   bool  // see [Kept]
}

// Newest returns the sibling that plain reads see.
func (c Carried) Newest() CarriedValue { return c[len(c)-1] }

// Older returns the other siblings.
func (c Carried) Older() Carried { return c[:max(len(c)-1, 0)] }

// HasKept reports whether DPUT has written any of the siblings.
func (c Carried) HasKept() bool {
	return slices.ContainsFunc(c, func(s CarriedValue) bool { return s.Kept })
}

// NeedsMerge reports whether a server without siblings must not take just the newest. It may if Redis's commands have
// written them all: their clients expect the last writer to win.
func (c Carried) NeedsMerge() bool { return len(c) > 1 && c.HasKept() }

// Live returns a copy of the list without the siblings that have expired at the Unix time now, in ms.
func (c Carried) Live(now int64) Carried {
	return slices.DeleteFunc(slices.Clone(c), func(s CarriedValue) bool { return s.Expiry != 0 && s.Expiry <= now })
}

// with appends a sibling, which stands for an older one that is the same. Concurrent writes of one value are no conflict.
func (c Carried) with(s CarriedValue) Carried {
	if at := slices.IndexFunc(c, func(t CarriedValue) bool { return t.Expiry == s.Expiry && bytes.Equal(t.Value, s.Value) }); at >= 0 {
		s.Kept = s.Kept || c[at].Kept
		c = slices.Delete(c, at, at+1)
	}
	return append(c, s)
}

func (s CarriedValue) rule(otherwise Rule) Rule {
	if s.Kept {
		return Kept
	}
	return otherwise
}

// Carry returns the siblings of a string at the Unix time now, in ms, or nil if winner tells all. c is whole.
//
// winner is what plain reads see. If it is the zero Sibling, they see none of the siblings, and the list ends with an
// expired value that hides them again.
func (c *Cell) Carry(winner Sibling, now int64) (all Carried) {
	if c == nil || len(c.Versions) < 2 && (winner.Version == nil || winner.Version.Rule != Kept) {
		return nil
	}
	siblings := c.Siblings(now)
	slices.SortStableFunc(siblings, func(a, b Sibling) int { return cmp.Compare(a.Version.Time, b.Version.Time) })
	for _, s := range siblings {
		if v := s.Version; v != winner.Version && v.Kind() == String && !v.Dead(now) && !v.isPartOf(winner.Version) {
			all = all.with(CarriedValue{s.Value, c.ExpiryOf(s, now), v.Rule == Kept})
		}
	}
	if winner.Version == nil {
		all = append(all, CarriedValue{Expiry: LongAgo})
	} else {
		all = all.with(CarriedValue{winner.Value, c.ExpiryOf(winner, now), winner.Version.Rule == Kept})
	}
	if len(all) == 1 && !all[0].Kept {
		return nil
	}
	return all
}

// isPartOf reports whether plain reads see the union of a version and winner, which may be nil.
func (v *Version) isPartOf(winner *Version) bool {
	return winner != nil && v.Rule == winner.Rule && (v.Rule == BitUnion || v.Rule == SketchUnion)
}

// CarryOf returns the siblings of a field that the caller has read itself, or nil unless there are several. The
// elements of a list or stream are not written by name, and have none.
func (v View) CarryOf(f *Field) (all Carried) {
	if len(f.Live) < 2 || v.Kind.isOrdered() || v.Kind == Set {
		return nil
	}
	s := v.visibility()
	winner := f.newest(s)
	if winner == nil {
		return nil
	}
	var older []*FieldVersion
	for i := range f.Live {
		if w := &f.Live[i]; w != winner && s.shows(w) {
			older = append(older, w)
		}
	}
	slices.SortStableFunc(older, func(a, b *FieldVersion) int { return cmp.Compare(a.Time, b.Time) })
	for _, w := range append(older, winner) {
		all = all.with(CarriedValue{f.valueWithIncrements(w, s), f.expiryOfOrigin(w), w.rule() == Kept})
	}
	if len(all) == 1 {
		return nil
	}
	return all
}

// expiryOfOrigin returns when v's value expires, which concurrent renewals may have given several expiries.
func (f *Field) expiryOfOrigin(v *FieldVersion) int64 {
	end := int64(0)
	for i := range f.Live {
		if w := &f.Live[i]; w.origin() == v.origin() {
			end = max(end, cmp.Or(w.Expiry, Forever))
		}
	}
	return end % Forever
}

// AllCarried yields the loaded fields that have several siblings.
func (v View) AllCarried() iter.Seq2[[]byte, Carried] {
	return func(yield func(name []byte, siblings Carried) bool) {
		for i := range v.fields {
			if siblings := v.CarryOf(&v.fields[i]); siblings != nil && !yield(v.fields[i].Name[1:], siblings) {
				return
			}
		}
	}
}

// checkCarried fails if a write with a dot cannot store n more siblings under the dots that follow it.
func (m Mint) checkCarried(dot vclock.Dot, n int) error {
	if limit := max(m.MaxSiblings, MaxCarried); n >= limit {
		return fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, limit)
	}
	if dot.Counter > maxCounter-uint64(n) {
		return fmt.Errorf("%w: counter %d of actor %v", ErrOverflow, dot.Counter, dot.Actor)
	}
	return nil
}

// withOlder returns the delta of the string v with older siblings. They take the dots after v's, so that v stays the
// first version of the delta, and the timestamps before v's. They have seen nothing: v replaces what the key held.
func (d Mergeable) withOlder(m Mint, v *Version, older Carried) (Mergeable, error) {
	if err := m.checkCarried(v.Dot, len(older)); err != nil {
		return Mergeable{}, err
	}
	versions := make([]Version, len(older))
	for i, s := range older {
		age := len(older) - i
		versions[i] = Version{
			Dot: vclock.Dot{Actor: v.Dot.Actor, Counter: v.Dot.Counter + uint64(age)}, Time: v.Time - hlc.Timestamp(age),
			Rule: s.rule(LastWriter), Expiry: s.Expiry, Seen: v.Seen, Value: orEmpty(s.Value),
		}
	}
	return Merge(d, Mergeable{NewCell(versions, nil)}), nil
}

func (e *Edit) mostSiblings() (n int) {
	for i := range e.Changes {
		n = max(n, len(e.Changes[i].Siblings))
	}
	return n
}

// reserveDots moves the version of an edit on by n dots, and returns these, for the older siblings of its fields.
func (v *Version) reserveDots(m Mint, n int) (spare vclock.DotSet, err error) {
	if n <= 0 {
		return nil, nil
	}
	if err := m.checkCarried(v.Dot, n); err != nil {
		return nil, err
	}
	for range n {
		spare = spare.With(v.Dot, v.Time)
		v.Dot.Counter++
	}
	v.Past = v.Past.Union(spare)
	return spare, nil
}

// fieldVersions returns the siblings as the edit v stores them in a field. They share its timestamp, so that they are
// of one generation, and their dots order them.
func (c Carried) fieldVersions(v *Version) []FieldVersion {
	versions := make([]FieldVersion, len(c))
	for i, s := range c {
		dot := vclock.Dot{Actor: v.Dot.Actor, Counter: v.Dot.Counter - uint64(len(c)-1-i)}
		versions[i] = FieldVersion{Dot: dot, Time: v.Time, Value: orEmpty(s.Value), Expiry: s.Expiry, extra: ruleExtras[s.rule(LastWriter)]}
	}
	return versions
}

// orEmpty returns a value that is not nil, which would stand for none.
func orEmpty(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// Size returns the length of all values, and of the longest.
func (c Carried) Size() (size, longest int) {
	for _, s := range c {
		size, longest = size+len(s.Value), max(longest, len(s.Value))
	}
	return size, longest
}

// Append appends the list's encoding, which backups and peers have: the number of siblings, and for each of them 1 if
// it is kept or else 0, its expiry, and its value with a length. All numbers are varints.
func (c Carried) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(c)))
	for _, s := range c {
		kept := byte(0)
		if s.Kept {
			kept = 1
		}
		dst = codec.AppendBytes(binary.AppendUvarint(append(dst, kept), uint64(s.Expiry)), s.Value)
	}
	return dst
}

// ReadCarried reads what [Carried.Append] has written of a list that is not empty. The values alias the input.
func ReadCarried(r *codec.Reader) Carried {
	const minBytes = 3
	c := make(Carried, r.Count(minBytes))
	r.Check(len(c) > 0)
	for i := range c {
		c[i] = CarriedValue{Kept: r.UpTo(1) == 1, Expiry: int64(r.Uint()), Value: r.Bytes()}
		r.Check(c[i].Expiry >= 0)
	}
	return c
}
