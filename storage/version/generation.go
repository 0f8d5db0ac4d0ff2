package version

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// Generation is the expiry of a collection: the value of a field of its own, so that it merges like
// all others. An expired collection keeps its fields, as another replica may have given it more
// time. So a write to it begins a new life instead of removing them.
type Generation struct {
	Begin Timestamp // what was written before is hidden
	End   int64     // Unix ms from which everything is hidden; 0: never
}

// expiryMargin is how long, in ms, after the end of a collection something must have been written to
// be shown although its writer had not heard of that end. What was written earlier may come from
// before the end, on a node whose clock was ahead.
const expiryMargin = 10_000

// GenerationOf returns the present life of a collection from the field that has it, and whether that
// is one that somebody has written down; now is the Unix time in ms. Siblings that have ended do not
// count. Of the others, the earliest beginning and the latest end count: nobody who wrote them had
// seen the others, and so none may hide what another one shows. If all have ended, a new life has
// begun by itself.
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
		return Generation{Begin: implicitBegin(expiry)}, false
	}
	return gen, true
}

// implicitBegin returns when the life begins that follows by itself on all that the expiry names. Their ends are
// times of wall clocks. Timestamps may be ahead of these for long, if one clock was wrong for a moment. So
// the next life also begins after the present one was last noted.
func implicitBegin(expiry *Field) (begin Timestamp) {
	for i := range expiry.Live {
		v := &expiry.Live[i]
		begin = max(begin, v.Time, TimestampAt(generationIn(v.Value).End))
	}
	return begin + TimestampAt(expiryMargin)
}

// begin returns the beginning of the collection's life; ok is false if siblings disagree about it.
func (c *Collection) begin() (begin Timestamp, ok bool) {
	if len(c.Fields) == 0 || c.Fields[0].Name[0] != 0 {
		return 0, true
	}
	return beginOf(&c.Fields[0])
}

// SameGeneration reports whether two collections are in a life that began at the same time.
func (c *Cell) SameGeneration(d *Cell) bool {
	mine, agreed := c.begin()
	its, too := d.begin()
	return agreed && too && mine == its
}

func beginOf(expiry *Field) (begin Timestamp, ok bool) {
	for i := range expiry.Live {
		l := generationIn(expiry.Live[i].Value)
		if i > 0 && l.Begin != begin {
			return 0, false
		}
		begin = l.Begin
	}
	return begin, true
}

// Contains reports whether a version was written in this life.
func (l Generation) Contains(v *FieldVersion) bool { return v.Time >= l.Begin }

// nextGeneration returns what a write has to set the expiry to, if note is true. EXPIRE and PERSIST
// set it to the present life with another end, instead. shows says that the collection shows fields.
func nextGeneration(expiry *Field, m Mint, shows bool) (gen Generation, write bool) {
	gen, alive := GenerationOf(expiry, m.Now)
	switch {
	case shows:
		// As long as siblings disagree about the beginning, the collection cannot be cut. And what is
		// written in this life must not look like a part of the next one.
		_, agreed := beginOf(expiry)
		return gen, !agreed || gen.End != 0 && m.Time >= implicitBegin(expiry)
	case !alive:
		// What others have written since then, who had not heard of the end, is a part of it, too.
		return Generation{Begin: min(max(m.Time, TimestampAt(m.Now)), gen.Begin)}, true // a write may be dated back
	}
	// A new collection keeps the beginning, even if it is 0: another replica may have begun a new life,
	// which would hide what this write had not seen.
	return Generation{Begin: gen.Begin}, len(expiry.Live) > 0
}

// lastGeneration returns what a DEL leaves of the expiry, as does whatever else replaces the whole key: all
// of it. If others write to the collection in the meantime, what they have written ends with it. ok is
// false if there is none.
func (c *Cell) lastGeneration(now int64) (gen Generation, ok bool) {
	expiry := c.expiry()
	gen, alive := GenerationOf(expiry, now)
	if alive || len(expiry.Live) == 0 {
		return gen, len(expiry.Live) > 0
	}
	if _, shows := c.View(now); shows {
		return gen, true // the next life has begun by itself
	}
	gen = generationIn(expiry.Live[0].Value)
	for _, v := range expiry.Live[1:] {
		l := generationIn(v.Value)
		gen = Generation{Begin: min(gen.Begin, l.Begin), End: max(gen.End, l.End)}
	}
	return gen, true
}

// value returns the lifetime as the value of a field.
func (l Generation) value() []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(l.End)), uint64(l.Begin))
}

// generationIn reads what value returned. Cells with anything else are refused when they are decoded.
func generationIn(b []byte) Generation {
	l, _ := parseGeneration(b)
	return l
}

func parseGeneration(b []byte) (l Generation, ok bool) {
	r := codec.Read(b)
	end := r.Uint()
	l = Generation{End: int64(end), Begin: Timestamp(r.Uint())}
	r.Check(end <= maxCounter)
	return l, r.Done()
}
