package wire

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// Ballot asks an owner to vote for a strict write (package vote). The owner also fsyncs the write, in every durability mode.
// A ballot is never stored.
//
// A KindApply request may end with ballots instead of bases:
//
//	ballots  ballotsMarker, and for each cell: form 1, and unless it is noBallot: id 8, n, n × group 8, bytes summary
type Ballot struct {
	// ID is shared by the writes of one batch or transaction to the key, and by all their copies.
	ID uint64
	// Groups are the groups of the slot's owners, in each of which the write needs a majority.
	Groups Groups
	// Seen is what the writer had of the key.
	Seen version.Summary
	// IsUnconditional marks an ordinary key in a strict transaction. Its write gets the vote whatever it has seen.
	IsUnconditional bool
}

// Groups are the hashes of some groups of owners. A slot has one group, except during a handover.
type Groups []uint64

// Include reports whether g has each of some other groups.
func (g Groups) Include(others Groups) bool {
	return !slices.ContainsFunc(others, func(other uint64) bool { return !slices.Contains(g, other) })
}

// ballotsMarker is no form of a [Base].
const ballotsMarker = 0x80

const (
	noBallot = iota
	conditionalBallot
	unconditionalBallot
)

// HasBallots reports whether some of the cells are strict writes.
func HasBallots(cells []KeyedCell) bool {
	return slices.ContainsFunc(cells, func(kc KeyedCell) bool { return kc.Ballot != nil })
}

// Size bounds the bytes of a ballot in a request; nil has none.
func (b *Ballot) Size() int {
	if b == nil {
		return 0
	}
	return 1 + 8 + 2*binary.MaxVarintLen32 + 8*len(b.Groups) + len(b.Seen.Cell().Bytes())
}

// AppendBallots appends the ballots of cells to their KindApply request, if they have any.
func AppendBallots(dst []byte, cells []KeyedCell) []byte {
	if !HasBallots(cells) {
		return dst
	}
	dst = append(dst, ballotsMarker)
	for i := range cells {
		dst = cells[i].Ballot.append(dst)
	}
	return dst
}

func (b *Ballot) append(dst []byte) []byte {
	switch {
	case b == nil:
		return append(dst, noBallot)
	case b.IsUnconditional:
		dst = append(dst, unconditionalBallot)
	default:
		dst = append(dst, conditionalBallot)
	}
	dst = binary.LittleEndian.AppendUint64(dst, b.ID)
	dst = appendList(dst, b.Groups, func(dst []byte, group *uint64) []byte { return binary.LittleEndian.AppendUint64(dst, *group) })
	return codec.AppendBytes(dst, b.Seen.Cell().Bytes())
}

// ballots reads what AppendBallots has appended. The ballots alias the reader's bytes.
func (r *reader) ballots(cells []KeyedCell) {
	r.Byte() // the marker
	for i := 0; i < len(cells) && !r.Bad; i++ {
		form := r.Byte()
		if r.Check(form <= unconditionalBallot); form == noBallot {
			continue
		}
		b := &Ballot{ID: r.Uint64(), IsUnconditional: form == unconditionalBallot}
		for range r.Count(8) {
			b.Groups = append(b.Groups, r.Uint64())
		}
		cell, err := version.DecodeCell(r.Bytes())
		seen, isSummary := cell.AsSummary()
		r.Check(err == nil && isSummary)
		b.Seen, cells[i].Ballot = seen, b
	}
	r.Check(HasBallots(cells))
}
