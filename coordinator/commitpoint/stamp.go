package commitpoint

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
)

// Seq numbers the copies of one process, from 1. All receivers of the same cells get the same number.
type Seq uint64

// Progress is what a leader says about its earlier copies (rule 6).
//
//	leader 8, done, missed
type Progress struct {
	Leader Process
	Done   Seq // the writes of all copies up to this one have ended
	Missed Seq // the last copy whose write has ended without W disks
}

// Append appends the encoding of p.
func (p Progress) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.Leader))
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.Done)), uint64(p.Missed))
}

// ReadProgress reads what Append has encoded.
func ReadProgress(d *codec.Reader) Progress {
	return Progress{Leader: Process(d.Uint64()), Done: Seq(d.Uint()), Missed: Seq(d.Uint())}
}

// Stamp is what a copy says besides its cells, until it is admitted.
//
//	progress, seq, epoch, W 1, linked 1, reporter 8, n, n × after, processes as bytes, any number of receipts
type Stamp struct {
	Progress
	Seq      Seq
	Epoch    leadership.Epoch // that of the request
	W        uint8
	IsLinked bool    // it has several keys of a transaction (rule 7)
	Reporter Process // reports its admission at once, before it stores the copy; 0: none does
	After    []Seq   // rule 5

	Processes Processes // that may admit it
	Receipts  Receipts
}

// Append appends the encoding of s.
func (s *Stamp) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(s.Progress.Append(dst), uint64(s.Seq)), uint64(s.Epoch))
	linked := byte(0)
	if s.IsLinked {
		linked = 1
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, s.W, linked), uint64(s.Reporter))
	dst = binary.AppendUvarint(dst, uint64(len(s.After)))
	for _, seq := range s.After {
		dst = binary.AppendUvarint(dst, uint64(seq))
	}
	return append(codec.AppendBytes(dst, []byte(s.Processes)), s.Receipts...)
}

// DecodeStamp reads what Append has encoded. The result aliases encoded.
func DecodeStamp(encoded []byte) (s Stamp, ok bool) {
	d := codec.Read(encoded)
	s = Stamp{
		Progress: ReadProgress(&d), Seq: Seq(d.Uint()), Epoch: leadership.Epoch(d.Uint()),
		W: d.Byte(), IsLinked: d.Byte() == 1, Reporter: Process(d.Uint64()),
	}
	for range d.Count(1) {
		s.After = append(s.After, Seq(d.Uint()))
	}
	s.Processes = d.Bytes()
	s.Receipts = d.Rest
	return s, !d.Bad && s.Receipts.areWellFormed()
}

// RecordID returns the ID of the copy's commit record. A record belongs to the lane of the slot in its first two bytes, and
// has to be on that of the cells.
func (s *Stamp) RecordID(slot uint16) (id wire.TxnID) {
	binary.BigEndian.PutUint64(id[:], uint64(s.Seq))
	binary.BigEndian.PutUint16(id[:], slot)
	binary.BigEndian.PutUint64(id[8:], uint64(s.Leader))
	return id
}
