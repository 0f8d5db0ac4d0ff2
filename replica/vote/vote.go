package vote

import (
	"bytes"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// An owner that answers with one of these has stored the write.
var (
	// ErrConflict is rule 1.
	ErrConflict = errors.New("the key is strict, and has a write that this one has not seen")
	// ErrOtherOwners is rule 4. The writer may ask again, once the nodes agree on the ring.
	ErrOtherOwners = errors.New("the key is strict, and is changing owners")
)

// Change is one merge into an owner's cell. The cells may have any form.
type Change struct {
	Key           string
	Before, After *version.Cell
	// IsNewOwner says that the owner is not in every group of the slot's owners, and so may have yet to compare with the others.
	IsNewOwner bool

	// Of a strict write.
	Ballot *wire.Ballot
	Delta  *version.Cell
}

// Cast reports whether the owner votes for a strict write, and logs it if so.
func (l *Log) Cast(c Change) bool {
	write := c.Delta.State().Summarize().Cell()
	if !l.isInOrder(c, write) {
		return false
	}
	v := &voted{id: c.Ballot.ID, seen: encode(c.Ballot.Seen.Cell()), writes: []summary{encode(write)}}
	if c.IsNewOwner {
		v.onlyFor = c.Ballot.Groups
	}
	l.add(c, v)
	return true
}

// Note logs a change without a vote. That of a new owner leaves a gap instead (rule 5).
func (l *Log) Note(c Change) {
	if !c.IsNewOwner && c.Before.Digest() != c.After.Digest() {
		l.add(c, nil)
	}
}

// isInOrder is rules 1 and 3.
func (l *Log) isInOrder(c Change, write *version.Cell) bool {
	seen, state := c.Ballot.Seen.Cell(), c.Before
	if seen.Includes(state) {
		return true
	}
	for e := range l.backward(c.Key) {
		isGap := e.after != state.Digest() // some change is not logged, and may have had a vote
		if isGap || e.voted != nil && !e.voted.mayBePassedBy(c.Ballot, write) {
			return false
		}
		if state = e.before.decode(); seen.Includes(state) {
			return true
		}
	}
	return false
}

// voted is writes with one ballot that the owner has voted for, one after the other.
type voted struct {
	id      uint64
	seen    summary
	writes  []summary
	onlyFor wire.Groups // the groups of the ballot, at a new owner (rule 5)
}

func (v *voted) hasBallotOf(other *voted) bool {
	return v != nil && other != nil && v.id == other.id && bytes.Equal(v.seen, other.seen) && slices.Equal(v.onlyFor, other.onlyFor)
}

// mayBePassedBy reports whether the vote on another write may go by the state before this one.
func (v *voted) mayBePassedBy(b *wire.Ballot, write *version.Cell) bool {
	return b.Groups.Include(v.onlyFor) && v.isOrderedWith(b, write)
}

// isOrderedWith reports whether another write is the same, or one of the two has seen the other.
func (v *voted) isOrderedWith(b *wire.Ballot, write *version.Cell) bool {
	isUnseen := func(own summary) bool { return !b.Seen.Cell().Includes(own.decode()) }
	return v.id == b.ID || v.seen.decode().Includes(write) || !slices.ContainsFunc(v.writes, isUnseen)
}
