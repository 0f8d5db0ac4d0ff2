package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
)

// frame locates a request in its group's body. It is complete without the bases at its end, which are
// only for owners that know them, and without the stamp at its beginning.
type frame struct {
	stamp, from, bases, to int

	cells []wire.KeyedCell
	seq   commitpoint.Seq // 0: it has no stamp
}

// encode puts a group's cells into frames.
func (r *replication) encode(g *writeGroup) {
	const limit = peer.MaxFrame - frameMargin
	if r.hold.isUsed() && len(g.cells) > 1 && cellsInFrame(g.cells, limit) < len(g.cells) {
		slices.SortStableFunc(g.cells, bySlot) // a receipt proves only the slots that are wholly in its copy
	}
	g.isAdmitted = g.isAlone()
	for cells := g.cells; len(cells) > 0; {
		n := cellsInFrame(cells, limit)
		f := frame{stamp: len(g.body), cells: cells[:n]}
		if r.hold.isUsed() && !g.isAdmitted {
			f.seq = r.appendStamp(g, f.cells)
		}
		f.from = len(g.body)
		g.body = appendCopy(g.body, cells[:n], r.purpose)
		if f.bases = len(g.body); !g.isStrict && f.bases-f.from <= 2*route.SoftFrameBytes { // else there may be no room for them
			g.body = wire.AppendBases(g.body, cells[:n])
		}
		f.to = len(g.body)
		g.frames = append(g.frames, f)
		cells = cells[n:]
	}
}

// appendCopy appends the peer.KindApply request for new writes.
func appendCopy(dst []byte, cells []wire.KeyedCell, purpose fulldisk.Purpose) []byte {
	return wire.AppendBallots(wire.AppendApplyFor(dst, cells, purpose), cells)
}

const (
	// frameMargin leaves room in a frame for the headers of the transport, of a stamp, of a hint and of a relay.
	frameMargin = 1 << 20
	// cellOverhead bounds the bytes that a cell takes in a frame besides its key and its own bytes.
	cellOverhead = 16
)

// cellsInFrame returns how many cells, from the first on, travel in one frame. Consecutive cells of a
// slot share a frame, and so one atomic batch on each replica, because they may be a transaction's.
// Only where that would exceed limit bytes is a slot split.
func cellsInFrame(cells []wire.KeyedCell, limit int) (n int) {
	for size := 0; n < len(cells); n++ {
		more := cellOverhead + len(cells[n].Key.Key) + len(cells[n].Cell.Bytes()) + cells[n].Ballot.Size()
		sameSlot := n > 0 && cells[n].Key.Slot == cells[n-1].Key.Slot
		if n > 0 && (size+more > limit || size >= route.SoftFrameBytes && !sameSlot) {
			break
		}
		size += more
	}
	return n
}
