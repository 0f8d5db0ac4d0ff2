package version

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Generation is the lifetime of a collection with an expiry. It is stored as the value of a
// reserved field, so it merges like any other. An expired collection keeps its fields, because
// another replica may have extended the expiry. A write to it therefore starts a new
// generation, which hides the old fields instead of removing them (invariant: deterministic
// expiry).
type Generation struct {
	Begin hlc.Timestamp // fields written earlier are hidden
	End   int64         // Unix ms from which everything is hidden; 0: never
	// Former is the latest End that this one has replaced. A writer that has missed the change still
	// expects its fields to expire then.
	Former int64
}

// expiryMargin is a margin for clock skew, in ms. If a field's writer did not know of the
// collection's expiry, the field is visible only if it was written at least this long after the
// expiry. An earlier field may have been written before the expiry, on a node whose clock was
// ahead.
const expiryMargin = 10_000

// GenerationOf returns a collection's generation at the Unix time now, in ms, given its expiry
// field. Siblings that have ended do not count. Among the others, the earliest Begin and the
// latest End win: their writers had not seen each other, so none may hide what another shows.
// If all siblings have ended, alive is false, and gen is the implicit generation that follows.
func GenerationOf(expiry *Field, now int64) (gen Generation, alive bool) {
	for i := range expiry.Live {
		l := generationIn(expiry.Live[i].Value)
		switch {
		case l.End != 0 && now >= l.End:
			continue
		case !alive:
			gen, alive = l, true
			continue
		}
		gen.Begin = min(gen.Begin, l.Begin)
		if gen.End != 0 && (l.End == 0 || l.End > gen.End) {
			gen.End = l.End
		}
	}
	if !alive && len(expiry.Live) > 0 {
		if gen = implicitGeneration(expiry); gen.End != 0 && now >= gen.End {
			gen = Generation{Begin: hlc.TimestampAt(gen.End + expiryMargin)}
		}
		return gen, false
	}
	return gen, true
}

// implicitGeneration returns the generation that follows when all siblings of the expiry have ended. If it
// ends too, another follows, which does not.
func implicitGeneration(expiry *Field) Generation {
	gen := Generation{Begin: implicitBegin(expiry)}
	if end := latestEnd(expiry); end > gen.Begin.Millis() {
		gen.End = end
	}
	return gen
}

// endOfImplicit returns until when a field that was written at a time shows in the implicit generations.
func endOfImplicit(expiry *Field, written hlc.Timestamp) int64 {
	switch gen := implicitGeneration(expiry); {
	case written < gen.Begin:
		return 0
	case gen.End != 0 && written.Millis()-expiryMargin < gen.End:
		return gen.End
	}
	return Forever
}

// latestEnd returns the latest expiry that a collection has or has had, in Unix ms.
func latestEnd(expiry *Field) (end int64) {
	for i := range expiry.Live {
		l := generationIn(expiry.Live[i].Value)
		end = max(end, l.End, l.Former)
	}
	return end
}

// implicitBegin returns the Begin of the generation that follows when all siblings of the
// expiry have ended. Their Ends are wall clock times, and timestamps can stay ahead of those
// for long if one clock was briefly wrong. So the next generation also begins after the last
// write to the expiry.
func implicitBegin(expiry *Field) (begin hlc.Timestamp) {
	for i := range expiry.Live {
		v := &expiry.Live[i]
		begin = max(begin, v.Time, hlc.TimestampAt(generationIn(v.Value).End))
	}
	return begin + hlc.TimestampAt(expiryMargin)
}

func beginOf(expiry *Field) (begin hlc.Timestamp, ok bool) {
	for i := range expiry.Live {
		l := generationIn(expiry.Live[i].Value)
		if i > 0 && l.Begin != begin {
			return 0, false
		}
		begin = l.Begin
	}
	return begin, true
}

// Contains reports whether a version was written in this generation.
func (l Generation) Contains(v *FieldVersion) bool { return v.Time >= l.Begin }

// nextGeneration returns the generation of a write, and whether the write has to store it in
// the expiry field. EXPIRE and PERSIST store it with another End. shows says that the
// collection has visible fields.
func nextGeneration(expiry *Field, m Mint, shows bool) (gen Generation, write bool) {
	gen, alive := GenerationOf(expiry, m.Now)
	switch {
	case shows:
		// While siblings disagree about Begin, the collection cannot be split. And a write in
		// this generation must not look like part of the next one.
		_, agreed := beginOf(expiry)
		return gen, !agreed || gen.End != 0 && m.Time >= implicitBegin(expiry)
	case !alive:
		// Later writes by others, which did not know of the expiry, belong to the new
		// generation too.
		return Generation{Begin: min(max(m.Time, hlc.TimestampAt(m.Now)), gen.Begin)}, true // a transaction may have an earlier time
	}
	// A new collection keeps Begin, even if it is 0: another replica may have started a new
	// generation, which would hide fields that this write had not seen.
	return Generation{Begin: gen.Begin}, len(expiry.Live) > 0
}

// value encodes the generation and the key's intent as the value of the expiry field.
func (l Generation) value(intent *Intent) []byte {
	b := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(l.End)), uint64(l.Begin))
	if l.Former > l.End {
		b = binary.AppendUvarint(b, uint64(l.Former))
	}
	if intent.ID != 0 {
		b = intent.Append(append(b, intentFollows))
	}
	return b
}

// intentFollows cannot begin a Former, which is above 0.
const intentFollows = 0

// generationIn decodes what value has returned. DecodeCell refuses cells with anything else.
func generationIn(b []byte) Generation {
	l, _, _ := parseGeneration(b)
	return l
}

// parseGeneration decodes a generation, and returns the encoded intent that follows it, if any.
func parseGeneration(b []byte) (l Generation, intent []byte, ok bool) {
	r := codec.Read(b)
	end := r.Uint()
	l = Generation{End: int64(end), Begin: hlc.Timestamp(r.Uint())}
	if r.Check(end <= maxCounter); len(r.Rest) > 0 && r.Rest[0] != intentFollows {
		l.Former = int64(r.Uint())
		r.Check(l.Former > l.End)
	}
	if len(r.Rest) > 1 && r.Rest[0] == intentFollows {
		return l, r.Rest[1:], true
	}
	return l, nil, r.Done()
}
