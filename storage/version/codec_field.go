package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// The minimum encoded size of each item.
const (
	minFieldBytes             = 2
	minFieldVersionBytes      = 11
	minFieldContributionBytes = 12
)

// Marks are added to the number of a field's versions.
const (
	counterMark = 1 << 20 // the field is a counter
	expiryMark  = 1 << 21 // the field has expiries
	runMark     = 1 << 22 // the field has runs, renewals or rules
)

func (e *encoder) addField(f *Field) {
	for j := range f.Live {
		// Nearly all fields have the same few actors.
		if a := f.Live[j].Dot.Actor; len(e.actors) == 0 || a != e.actors[len(e.actors)-1] {
			e.actors = append(e.actors, a)
		}
		if v := &f.Live[j]; v.isRenewal() {
			e.actors = append(e.actors, v.origin().Actor)
		}
		e.addSeen(f.Live[j].Seen)
	}
	for _, t := range f.Contributions {
		e.actors = append(e.actors, t.Actor)
	}
}

// field appends a field. Its name and values then alias the buffer, or an earlier one that was
// outgrown.
func (e *encoder) field(f *Field) {
	e.buf = codec.AppendBytes(e.buf, f.Name)
	if !e.loose {
		f.Name = e.last(len(f.Name))
	}
	n, isNumber, expires := uint64(len(f.Live)), f.isCounter(), f.hasExpiries()
	if isNumber {
		n += counterMark
	}
	if expires {
		n += expiryMark
	}
	hasRuns := slices.ContainsFunc(f.Contributions, isRun) || slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return v.extra != nil })
	if hasRuns {
		n += runMark
	}
	e.uint(n)
	for j := range f.Live {
		v := &f.Live[j]
		if e.dot(v.Dot); hasRuns {
			e.fieldExtra(v)
		}
		e.time(v.Time)
		if expires {
			e.uint(uint64(max(v.Expiry, 0)))
		}
		if isNumber {
			e.uint(uint64(max(-v.Expiry, 0)))
			e.seen(v.Seen)
		}
		if e.value(v.Value != nil, v.Value); v.Value != nil && !e.loose {
			v.Value = e.last(len(v.Value))
		}
	}
	if !isNumber {
		return
	}
	e.uint(uint64(len(f.Contributions)))
	for _, t := range f.Contributions {
		e.actor(t.Actor)
		e.uint(t.Last)
		e.uint(t.From)
		e.int(t.Sum)
		e.time(t.Time)
		if expires {
			e.uint(uint64(t.Expiry))
		}
		if hasRuns {
			e.flag(t.Run)
		}
	}
}

func (e *encoder) fieldExtra(v *FieldVersion) {
	if e.uint(2 * uint64(v.rule())); v.isRenewal() {
		e.buf[len(e.buf)-1]++
		e.dot(v.origin())
	}
}

func (d *decoder) fieldExtra() *fieldExtra {
	n := d.UpTo(2*int(knownRules) - 1)
	if n%2 == 1 {
		return &fieldExtra{d.dot(), Rule(n / 2)}
	}
	return ruleExtras[n/2]
}

func (d *decoder) name() Field {
	name := d.Bytes()
	if d.Check(len(name) > 0 && Kind(name[0]).allowsName(name[1:])); d.Bad {
		return Field{Name: expiryName}
	}
	return namedField(name)
}

// allowsName reports whether a field of the kind can have a name.
func (k Kind) allowsName(name []byte) bool {
	switch k {
	case String: // the expiry
		return len(name) == 0
	case Stream:
		return len(name) > 0
	case Bitmap:
		return isPageName(name)
	}
	return k < knownKinds
}

// versions appends f's versions to out, and reads f's contributions.
func (d *decoder) versions(f *Field, out []FieldVersion) []FieldVersion {
	n := d.Uint()
	isNumber, expires, hasRuns := n&counterMark != 0, n&expiryMark != 0, n&runMark != 0
	n &^= counterMark | expiryMark | runMark
	d.Check(!expires || Kind(f.Name[0]) == Hash)
	d.Check(n <= uint64(len(d.Rest))/minFieldVersionBytes && (n > 0 || isNumber))
	for j := uint64(0); j < n && !d.Bad; j++ {
		v := FieldVersion{Dot: d.dot()}
		if hasRuns {
			v.extra = d.fieldExtra()
		}
		if v.Time = d.time(); expires {
			v.Expiry = d.expiry()
		}
		if isNumber {
			if tombstone := d.UpTo(-sweepable); tombstone > 0 {
				v.Expiry = -int64(tombstone)
			}
			v.Seen = d.seen()
		}
		v.Value = d.value()
		d.Check(j == 0 || out[len(out)-1].compare(&v) < 0)
		d.Check(Kind(f.Name[0]) != Bitmap || len(v.Value) <= BitmapPageBytes)
		if f.Name[0] == 0 {
			d.Check(isExpiryValue(v.Value))
		}
		out = append(out, v)
	}
	if isNumber {
		f.Contributions = items[FieldContribution](d, minFieldContributionBytes)
		for i := range f.Contributions {
			t := &f.Contributions[i]
			*t = FieldContribution{Actor: d.actor(), Last: d.counter(), From: d.counter(), Sum: d.Int(), Time: d.time()}
			if expires {
				t.Expiry = d.expiry()
			}
			t.Run = hasRuns && d.flag()
			d.Check(t.From < t.Last && (i == 0 || f.Contributions[i-1].compare(t) < 0))
		}
	}
	return out
}
