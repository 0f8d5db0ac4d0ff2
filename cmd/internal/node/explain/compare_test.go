package explain

import (
	"slices"
	"testing"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// written returns the version that an actor has written at a time, after seeing others.
func written(actor uint64, at hlc.Timestamp, seen ...version.Version) version.Version {
	v := version.Version{Dot: vclock.Dot{Actor: vclock.Actor{ID: actor}, Counter: 1}, Time: at}
	for i := range seen {
		v.Past = v.Past.Union(seen[i].Clock())
	}
	return v
}

func holder(name string, versions ...version.Version) nodeCopy {
	cell := version.NewCell(versions, nil)
	return nodeCopy{name: name, answered: true, own: cell, held: cell}
}

func TestCompareCopies(t *testing.T) {
	t.Parallel()
	old := written(1, 10)
	milk, bread := written(2, 20, old), written(3, 30, old)
	fallback := nodeCopy{name: "fallback", answered: true, held: version.NewCell([]version.Version{bread}, nil)}
	c := compareCopies([]nodeCopy{
		{name: "down"}, fallback, holder("stale", old), holder("half", bread), holder("whole", milk, bread),
	})

	var copies, versions, sources []string
	for i := range c.copies {
		copies = append(copies, c.stateOfCopy(&c.copies[i]))
	}
	if want := []string{copyUnknown, copyNone, copyBehind, copyBehind, copyCurrent}; !slices.Equal(copies, want) {
		t.Errorf("the copies are %q, want %q", copies, want)
	}
	for _, v := range c.versions() {
		versions = append(versions, c.stateOfVersion(v.Dot, c.winner(0)))
	}
	if want := []string{versionWinner, versionSibling, versionSuperseded}; !slices.Equal(versions, want) {
		t.Errorf("the versions are %q, want %q", versions, want)
	}
	for _, n := range c.sources(bread.Dot, "fallback") {
		sources = append(sources, n.name)
	}
	if want := []string{"whole", "half", "fallback"}; !slices.Equal(sources, want) {
		t.Errorf("the winner is read from %q, want %q", sources, want)
	}
}

// A write that only a hint holds makes every owner behind.
func TestOwnersAreBehindAHint(t *testing.T) {
	t.Parallel()
	old := written(1, 10)
	hint := version.NewCell([]version.Version{written(2, 20, old)}, nil)
	c := compareCopies([]nodeCopy{holder("owner", old), {name: "fallback", answered: true, held: hint}})
	if got := c.stateOfCopy(&c.copies[0]); got != copyBehind {
		t.Errorf("the owner's copy is %s", got)
	}
}
