package vclock

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// DotSet against a plain set of dots.
func TestDotSetIsASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string) (DotSet, map[Dot]bool) {
			var p DotSet
			set := map[Dot]bool{}
			for range rapid.IntRange(0, 20).Draw(t, name) {
				d := Dot{Actor{ID: rapid.Uint64Range(0, 2).Draw(t, "actor")}, uint64(rapid.IntRange(1, 9).Draw(t, "n"))}
				p, set[d] = p.With(d, 1), true
			}
			return p, set
		}
		p, a := draw("p")
		q, b := draw("q")
		u, less := p.Union(q), p.Without(q)
		for i := range 3 {
			for n := uint64(1); n < 11; n++ {
				d := Dot{Actor{ID: uint64(i)}, n}
				if p.Contains(d) != a[d] || u.Contains(d) != (a[d] || b[d]) || less.Contains(d) != (a[d] && !b[d]) {
					t.Fatalf("%v: %v in p, %v in the union, %v in the difference", d, p.Contains(d), u.Contains(d), less.Contains(d))
				}
			}
		}
		if got, want := p.Overlaps(q), len(p.Without(less)) > 0; got != want {
			t.Fatalf("%v overlaps %v: %v", p, q, got)
		}
		if back := less.Union(q); !reflect.DeepEqual(back, u) || len(u.Without(u)) > 0 {
			t.Fatalf("%v without %v is %v", p, q, less)
		}
	})
}
