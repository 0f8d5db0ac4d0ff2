package get

import (
	"fmt"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file decides what the answers amount to. A fallback's hint is as good as an owner's copy, but only an owner can say
// that there is no cell. Keys are numbered as in [Answer.Cells].

// Reply is the outcome of one key.
type Reply struct {
	Cell *version.Cell // the merge of all answers, unless the local cell is a head: that has to merge Repair first
	Err  error

	Repair   version.Mergeable // what the stale replicas lack
	IsBehind bool              // the local cell lacks a part of it
	Stale    []string          // the other owners that do; fallbacks only hold hints, and are not repaired
	Source   string            // another owner that has sent a cell; "": none
}

// Reply merges the answers for a key with its local cell. With isStrict, fallbacks do not count towards R.
func (g *Get) Reply(key int, local *version.Cell, isStrict bool) Reply {
	if !g.IsMet() {
		return Reply{Err: &route.NoQuorumError{Op: route.OpRead, Need: g.R, Got: g.Votes()}}
	}
	if isStrict && g.ownerVotes() < g.R {
		return Reply{Err: &route.NoQuorumError{Op: route.OpRead, Need: g.R, Got: g.ownerVotes()}}
	}
	r := Reply{Cell: local}
	if g.Differs(key) {
		r = g.merge(key, local)
	}
	if r.Err == nil && !g.ownerAnswered() && r.Cell.IsBlank() {
		r.Err = &route.NoQuorumError{Op: route.OpRead, Need: g.R, Unknown: true}
	}
	return r
}

// IsMet reports whether the quorum is met.
func (g *Get) IsMet() bool { return g.tally.Outcome() == tally.Met }

// Votes returns the count for a route.NoQuorumError.
func (g *Get) Votes() int { return g.tally.ReportedVotes() }

// merge is Reply for a key whose replicas differ.
func (g *Get) merge(key int, local *version.Cell) (r Reply) {
	var ahead string
	for _, a := range g.answers {
		theirs := &a.cells[key]
		cell, ok := theirs.Cell.AsMergeable()
		switch r.Repair = version.Merge(r.Repair, cell); {
		case !ok:
			return Reply{Err: fmt.Errorf("%s: %w", g.nodeAt(a.pos), version.ErrNotMergeable)}
		case theirs.IsAhead(): // it has more writes to a large collection than it can send
			ahead = g.nodeAt(a.pos)
		case g.owners&tally.Bit(a.pos) != 0 && !theirs.Cell.IsBlank():
			r.Source = g.nodeAt(a.pos)
		}
	}
	if ahead != "" {
		return Reply{Err: &route.RedirectError{Node: ahead}}
	}
	if local.IsHead() {
		r.Cell, r.IsBehind = local, r.Repair.Cell() != nil
		return r
	}
	r.Cell = local.Apply(r.Repair)
	whole, ok := r.Cell.AsMergeable()
	if r.Repair = whole; ok { // an excerpt repairs no replica
		r.IsBehind, r.Stale = local.Digest() != r.Cell.Digest(), g.staleOwners(key, local, r.Cell)
	}
	return r
}

// staleOwners returns the other owners whose answers lack a part of the merged cell.
func (g *Get) staleOwners(key int, local, merged *version.Cell) (stale []string) {
	for _, a := range g.answers {
		held := a.cells[key].Cell
		switch a.cells[key].Status {
		case wire.Delta: // for a large collection, anti-entropy finds what the owner lacks
			continue
		case wire.Same:
			held = local
		}
		if g.owners&tally.Bit(a.pos) != 0 && held.Digest() != merged.Digest() {
			stale = append(stale, g.nodeAt(a.pos))
		}
	}
	return stale
}

// isConclusive reports whether the answers so far decide every key. If they do not, further nodes are asked even beyond the quorum.
func (g *Get) isConclusive() bool {
	if g.isIncomplete || g.SeeksHints {
		return false
	}
	if g.ownerAnswered() {
		return true
	}
	for key := 0; len(g.answers) > 0 && key < len(g.answers[0].cells); key++ {
		if !slices.ContainsFunc(g.answers, func(a answer) bool { return !a.cells[key].Cell.IsBlank() }) {
			return false
		}
	}
	return true
}

func (g *Get) ownerAnswered() bool { return g.tally.Succeeded&g.owners != 0 }

// ownerVotes returns the votes without those of fallbacks.
func (g *Get) ownerVotes() int {
	strict := g.tally
	strict.Loose = false
	return strict.Votes(strict.Succeeded & g.owners)
}

// Differs reports whether some answer for a key is not the local cell.
func (g *Get) Differs(key int) bool {
	return slices.ContainsFunc(g.answers, func(a answer) bool { return a.cells[key].Status != wire.Same })
}

// Cells yields each node that has sent a cell of a key, and that cell.
func (g *Get) Cells(key int) iter.Seq2[string, *version.Cell] {
	return func(yield func(string, *version.Cell) bool) {
		for _, a := range g.answers {
			if cell := a.cells[key].Cell; cell != nil && !yield(g.nodeAt(a.pos), cell) {
				return
			}
		}
	}
}

// FirstAnswer returns what [Plan.First] has said of a key; nil: nothing.
func (g *Get) FirstAnswer(key int) *wire.Answer {
	for _, a := range g.answers {
		if a.pos == firstPos && g.First != "" && !g.LacksFirst() {
			return &a.cells[key]
		}
	}
	return nil
}

// AnsweredOwners yields the owners that have answered, which may include this node.
func (g *Get) AnsweredOwners(yield func(string) bool) {
	for pos := range positions(g.tally.Succeeded & g.owners) {
		if !yield(g.nodeAt(pos)) {
			return
		}
	}
}

// ReplacedOwners returns the owners for which fallbacks have voted in a quorum that is met, although they have not refused
// the read. It returns none if the owners that have answered meet any other quorum of owners.
func (g *Get) ReplacedOwners() []string {
	if !g.isSloppy || g.tally.Outcome() != tally.Met || g.tally.HasOwnerMajority(g.tally.Succeeded, g.List.Width) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(g.List.Owners), func(owner string) bool { return (g.tally.Succeeded|g.refused)&g.setOf(owner) != 0 })
}

// MetNonOwner reports whether a node has answered that it does not own the slots.
func (g *Get) MetNonOwner() bool { return g.metNonOwner }

// LacksRequired reports whether a required owner is the reason for a missed quorum.
func (g *Get) LacksRequired() bool {
	t := &g.tally
	return t.Required&t.Failed != 0 || t.Required&^t.Succeeded != 0 && t.Acks() >= t.Need
}
