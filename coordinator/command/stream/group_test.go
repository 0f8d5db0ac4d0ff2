package stream

import (
	"testing"

	"github.com/dynaring/dynaring/storage/version"
)

// A restored or copied stream is created by one write. Its node's earlier writes to the key
// must not count as late entries.
func TestCopiedGroupKeepsItsPlace(t *testing.T) {
	t.Parallel()
	by := version.Dot{Actor: version.Actor{ID: 1}, Counter: 3}
	known := version.DotSet{{Actor: by.Actor, Base: 3}}
	runs := func() []Run { return []Run{{By: by}} }
	middle := ID{Ms: 1, Seq: 1}
	g := At(Mark{ID: middle, By: by}, Unknown)
	if begin := g.Begin(known, runs); begin != middle {
		t.Fatalf("begins at %v", begin)
	}
	if again := g.Copied(known, runs); again.Last() != middle {
		t.Fatalf("a copy begins at %v", again.Last())
	}
}
