package identity

import (
	"slices"

	"github.com/dynaring/dynaring/ring"
)

// Founding says with which data directories a cluster began. A later directory under one of their names has another actor.
type Founding struct {
	// Founder is the node that has started alone, has run cluster init, or stands first in --first-nodes.
	Founder ring.Member
	actors  []uint64
}

// FoundingOf reads the events of [ring.FirstMembers], which begin and end with the founder's name.
func FoundingOf(h *ring.History) (f Founding) {
	for _, e := range h.Events() {
		if e.Kind != ring.Join {
			continue
		}
		if f.Founder.Name == "" {
			f.Founder.Name = e.Name
		}
		if e.IsPlaceholder() {
			continue
		}
		if f.actors = append(f.actors, e.Actor); e.Name == f.Founder.Name {
			f.Founder.Actor = e.Actor
			break
		}
	}
	return f
}

// Includes reports whether a data directory is one of the first members.
func (f Founding) Includes(actor uint64) bool { return slices.Contains(f.actors, actor) }
