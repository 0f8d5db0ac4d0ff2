package replica

import (
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/vote"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file gives strict writes their ballots, and casts this replica's votes. Package vote has the rules.

// voteLogBytes is the memory of the lanes' logs together.
const voteLogBytes = 32 << 20

// Electorate is what votes have to know of the cluster. Its methods are called on the lanes, and must not block.
type Electorate interface {
	// IsStrict reports whether a key is strict.
	IsStrict(key []byte) bool
	// GroupsOf returns the groups of a slot's owners, or none while they are unknown. isNewOwner is as in [vote.Change].
	GroupsOf(slot uint16) (groups wire.Groups, isNewOwner bool)
}

// SetElectorate must precede the first strict write.
func (r *Replica) SetElectorate(e Electorate) { r.electorate.Store(&e) }

func (r *Replica) isStrict(key []byte) bool {
	e := r.electorate.Load()
	return e != nil && (*e).IsStrict(key)
}

func (r *Replica) groupsOf(slot uint16) (groups wire.Groups, isNewOwner bool) {
	if e := r.electorate.Load(); e != nil {
		return (*e).GroupsOf(slot)
	}
	return nil, true
}

// ballotFor returns the ballot of an operation that has found a cell.
func (r *Replica) ballotFor(u *Update, found *version.Cell) *wire.Ballot {
	b := &wire.Ballot{ID: u.BallotID, IsUnconditional: !r.isStrict(u.Key.Key)}
	if b.Groups, _ = r.groupsOf(u.Key.Slot); !b.IsUnconditional {
		b.Seen = found.Summarize()
	}
	return b
}

// CheckOwners is rule 4, for cells that are merged.
func (r *Replica) CheckOwners(cells []wire.KeyedCell) error {
	for i := range cells {
		if b := cells[i].Ballot; b != nil {
			if groups, _ := r.groupsOf(cells[i].Key.Slot); groups == nil || !b.Groups.Include(groups) {
				return vote.ErrOtherOwners
			}
		}
	}
	return nil
}

// mergeAndVote calls merge, which merges kc into the replica's own cell. If that succeeds, the error may be [vote.ErrConflict].
func (g *group) mergeAndVote(key cache.Key, kc *wire.KeyedCell, merge func() error) error {
	if kc.Ballot == nil && !g.r.isStrict(kc.Key.Key) {
		return merge()
	}
	p, err := g.loadRow(key, kc.Key.Slot, outlineOnly)
	if err != nil {
		return err
	}
	c := vote.Change{Key: string(key.Row), Before: p.cell, Ballot: kc.Ballot, Delta: kc.Cell}
	if err := merge(); err != nil {
		return err
	}
	_, p = g.findPending(key)
	if c.After = p.cell; kc.Ballot != nil && p.cell != nil && g.r.durability != storage.Always {
		g.setPending(p, p.cell) // repair may have brought the write without an fsync, and an empty batch has none
	}
	return g.castVote(kc.Key.Slot, c)
}

func (g *group) castVote(slot uint16, c vote.Change) error {
	_, c.IsNewOwner = g.r.groupsOf(slot)
	if c.Ballot != nil && (c.Ballot.IsUnconditional || g.votes.Cast(c)) {
		return nil
	}
	if g.votes.Note(c); c.Ballot != nil {
		return vote.ErrConflict
	}
	return nil
}

// mergeOwnAndVote is mergeOwnWrite for a write that has waited in memory, while others may have been merged. It keeps the
// first vote that is refused in *refusal.
func (g *group) mergeOwnAndVote(u *Update, refusal *error) error {
	kc := wire.KeyedCell{Key: u.Key, Cell: u.Delta.Cell(), Ballot: u.Ballot}
	err := g.mergeAndVote(u.row, &kc, func() error { return g.mergeOwnWrite(u, u.Delta) })
	if err == vote.ErrConflict {
		*refusal, err = err, nil
	}
	return err
}

// logOwnVotes logs the strict writes that are stored on the very cells that they have seen.
func (g *group) logOwnVotes(works []work) {
	for u := range updates(works) {
		if b := u.Ballot; b != nil && !b.IsUnconditional && u.Delta.Cell() != nil {
			c := vote.Change{Key: string(u.row.Row), Before: b.Seen.Cell(), After: u.Next, Ballot: b, Delta: u.Delta.Cell()}
			_ = g.castVote(u.Key.Slot, c) // it has seen all of Before
		}
	}
}

// logWithoutBallot logs a write of a strict key that has committed elsewhere. Its ballot may follow. A workspace stores nothing, and has no log.
func (g *group) logWithoutBallot(u *Update, before *version.Cell) {
	if u.Ballot == nil && g.votes != nil && g.r.isStrict(u.Key.Key) {
		_ = g.castVote(u.Key.Slot, vote.Change{Key: string(u.row.Row), Before: before, After: u.Next})
	}
}

// isStrict reports whether the batch has a strict write, and so needs an fsync (rule 2).
func (w work) isStrict() bool {
	switch b := w.task.(type) {
	case *ApplyBatch:
		return b.isStrict
	case *commitBatch:
		return b.isStrict
	}
	return w.update != nil && w.update.isStrict
}

func hasStrictUpdates(ops []Update) bool {
	return slices.ContainsFunc(ops, func(u Update) bool { return u.BallotID != 0 })
}
