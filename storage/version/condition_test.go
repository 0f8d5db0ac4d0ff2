package version

import (
	"testing"

	"pgregory.net/rapid"
)

// A reader must meet the condition, or its client would retry for ever. After any write, it must not.
func TestConditionHoldsUntilAWrite(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		at := rapid.IntRange(0, len(w.replicas)-1).Draw(t, "reader")
		w.put(t, at, Write{Value: []byte("1"), Context: &Context{}})
		c, writer := w.replicas[at], cellWriter(w.mint(at))
		x := c.Context()
		if !c.IsSeenBy(&x) || !writer.renew(c, w.now+1000).IsSeenBy(&x) {
			t.Error("a reader has a conflict without a write")
		}
		for name, next := range map[string]*Cell{
			"SET": writer.set(c, "v", 0), "DEL": writer.del(c), "INCR": writer.incr(c), "SADD": writer.add(c, Set, "m"),
			"DPUT": writer.put(c, Write{Value: []byte("v"), Context: &Context{}}),
		} {
			if next.IsSeenBy(&x) {
				t.Errorf("%s is no conflict", name)
			}
		}
	})
}

func TestRenewalOfAnUnknownVersionIsNoConflict(t *testing.T) {
	long := onNode(1, 1).set(nil, "elsewhere", 0)
	c := mergedCells(onNode(0, 2).set(nil, "here", 0), onNode(1, 3).renewal(long, 1000))
	if x := c.Context(); len(c.Versions) != 2 || !c.IsSeenBy(&x) {
		t.Errorf("the reader of %d versions has a conflict", len(c.Versions))
	}
}

// The reader has the version of the second addition, whose clock includes the first. But it lacks the first one's field.
func TestFieldThatArrivesLateIsAConflict(t *testing.T) {
	first := onNode(0, 1).add(nil, Set, "a")
	all, delta := cellWritten(first.Edit(mintAt(0, 2), Edit{Kind: Set, Changes: []FieldChange{{Name: []byte("b"), Value: make([]byte, 2*maxFullStateBytes)}}}))
	partial := (*Cell)(nil).Apply(delta)
	if x := partial.Context(); len(x.Missing) == 0 || !partial.IsSeenBy(&x) || all.IsSeenBy(&x) {
		t.Errorf("with %v missing, the reader has seen the part: %t, and the whole: %t", x.Missing, partial.IsSeenBy(&x), all.IsSeenBy(&x))
	}
}
