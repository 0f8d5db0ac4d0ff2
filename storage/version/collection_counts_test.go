package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A head counts the fields of each kind, also of kinds that format 3 cannot hold.
func TestCountsOfAnyKind(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := Collection{rowSet: 2}
		for k := Hash; k < 12; k++ {
			if n := rapid.Int32Range(0, 3).Draw(t, "fields"); n > 0 {
				c.kinds = append(c.kinds, kindCount{kind: k, fields: n, visible: n - 1, oldest: 5, latest: 7})
			}
		}
		format := (&Cell{Collection: &c}).format()
		if old := !slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.kind > Set }); old != (format == formatHead) {
			t.Fatalf("%+v has format %d", c.kinds, format)
		}
		var e encoder
		e.counts(&c)
		var d decoder
		d.Rest = e.buf
		var again Collection
		if d.counts(&again, format); d.Bad || len(d.Rest) > 0 || !slices.Equal(c.kinds, again.kinds) {
			t.Fatalf("%+v became %+v", c.kinds, again.kinds)
		}
	})
}
