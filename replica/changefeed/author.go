package changefeed

import (
	"iter"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file finds the client whose writes an announcement covers. With NOLOOP that client is
// not notified, so the answer is "unknown" unless the announcement certainly covers nothing
// else.

// history yields s and the owner's earlier states, back to but excluding the first that is
// visible or forgotten. Each comes with the owner's vote. If that vote has not arrived, it is
// nil and the history ends.
func (d *deduper) history(s *state, owner string) iter.Seq2[*state, *vote] {
	return func(yield func(*state, *vote) bool) {
		for range len(d.queue) { // ends a cycle, which only a faulty node can report
			v := s.voteOf(owner)
			if !yield(s, v) || v == nil || v.from == s.id.digest {
				return
			}
			if s = d.before(s, v); s == nil || s.phase == visible {
				return
			}
		}
	}
}

// path sums up one owner's history of a state.
type path struct {
	base     uint64 // the digest before the history
	by       uint64 // the client that has made all its changes; 0: there is no such client
	weakRead bool
}

func (d *deduper) pathOf(s *state, v *vote) path {
	p := path{by: v.by}
	for at, v := range d.history(s, v.owner) {
		if v == nil {
			return path{base: at.id.digest, weakRead: p.weakRead}
		}
		if v.by != p.by || v.source != wire.Origin || at.phase == overdue {
			p.by = 0
		}
		p.base, p.weakRead = v.from, p.weakRead || v.weakRead
	}
	return p
}

// author returns the client that made all changes which the announcement of s covers, or 0.
func (d *deduper) author(s *state) uint64 {
	var own path
	for i := range s.votes {
		if v := &s.votes[i]; v.by != 0 {
			own = d.pathOf(s, v)
		}
	}
	if own.by == 0 {
		return 0
	}
	// An owner that comes from another base has also caught up with older writes. The client
	// must hear of these, unless the origin's base is known to be visible and that owner has
	// served no weak read.
	baseIsVisible := d.states[stateID{s.id.key, own.base}] != nil
	for i := range s.votes {
		if p := d.pathOf(s, &s.votes[i]); p.base != own.base && (!baseIsVisible || p.weakRead) {
			return 0
		}
	}
	return own.by
}
