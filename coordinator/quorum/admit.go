package quorum

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file admits the copies of other leaders: the member's side of package commitpoint. admit_tail.go ends them.

// Copy is a peer.KindApply or peer.KindHint request.
type Copy struct {
	From    string
	Kind    uint8
	Request []byte
	Sent    hlc.Timestamp
	// Early is the [peer.Request]; nil: an early reply would not reach the sender.
	Early interface{ ReplyEarly(body []byte) }
}

// Admit returns the plain request for the replica. If the copy has a stamp, it is admitted by then. One that is refused has
// its answer.
func (q *Quorums) Admit(in Copy, to route.Answerer) (plain []byte, ok bool) {
	encoded, plain := wire.CutStamp(in.Request)
	if encoded == nil {
		return plain, true
	}
	s, ok := commitpoint.DecodeStamp(encoded)
	c := commitpoint.Copy{Leader: in.From, Sent: in.Sent, Kind: in.Kind, Request: bytes.Clone(in.Request)}
	var record wire.CommitRecord
	if ok && s.IsLinked {
		cells, _ := cellsOf(c)
		if ok = len(cells) > 0; ok {
			record = recordOf(&s, cells)
			c.Record = record.ID
		}
	}
	switch {
	case !ok:
		to.Fail(peer.CodeMalformed, "the stamp of a copy cannot be read")
	case q.replica.IsStale(in.Sent):
		to.Fail(peer.CodeStale, "the message was sent too long ago")
	case !q.receive(c, &s, to):
	default:
		if s.Reporter == q.processOf(q.router.Self()) && in.Early != nil {
			in.Early.ReplyEarly(binary.LittleEndian.AppendUint64(make([]byte, 0, admissionBytes), uint64(s.Seq)))
		}
		if s.IsLinked {
			q.replica.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: record, Done: func(error) {}})
		}
		return plain, true
	}
	return nil, false
}

// receive reports whether a copy is admitted, and otherwise answers it. A node admits nothing while some members may not know
// it, because their failovers would pass it over.
func (q *Quorums) receive(c commitpoint.Copy, s *commitpoint.Stamp, to route.Answerer) bool {
	t, verdict := &q.tails, commitpoint.NotNamed
	t.Lock()
	if !t.isSuspended && !q.leadership.IsNewcomer() {
		verdict = t.member.Receive(c, s, q.leadership.Epochs().Revoked(c.Leader))
		t.watch()
	}
	t.Unlock()
	switch verdict {
	case commitpoint.Admit:
		return true
	case commitpoint.Revoked:
		to.Fail(peer.CodeRevoked, "the copy is refused: "+verdict.String())
	default:
		to.Fail(peer.CodeFenced, "the copy is refused: "+verdict.String())
	}
	return false
}

// cellsOf returns nothing for a copy that cannot be read.
func cellsOf(c commitpoint.Copy) (cells []wire.KeyedCell, purpose fulldisk.Purpose) {
	var err error
	if _, plain := wire.CutStamp(c.Request); c.Kind == peer.KindHint {
		_, _, cells, err = wire.DecodeHint(plain)
	} else {
		cells, purpose, err = wire.DecodeApplyFor(plain)
	}
	if err != nil {
		return nil, purpose
	}
	return cells, purpose
}

// recordOf returns the commit record of a linked copy (rule 7). A full disk has no room for it, and stores the copy alone.
func recordOf(s *commitpoint.Stamp, cells []wire.KeyedCell) wire.CommitRecord {
	return wire.CommitRecord{ID: s.RecordID(cells[0].Key.Slot), Mode: wire.RecordFor(fulldisk.Growth), Cells: slices.Clone(cells)}
}
