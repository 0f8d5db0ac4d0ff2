package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// KindApply asks for cells to be merged. The answer comes when they are as durable as the
// mode asks of a replica. It says how long the request waited for the disk to sync, so that
// a slow disk is not mistaken for too much work. And it names the keys of which reads go on showing
// another write, because that has a later time. It is empty if there is nothing to say.
//
//	request  flags 1 (none yet), n, n × (key, cell)
//	answer   µs, and from version 3 on n, n × (key, time)
const (
	minAppliedBytes = minKeyBytes + 1
	appliedHeader   = 1 // bytes before n
)

// AppendApply appends a KindApply request to dst.
func AppendApply(dst []byte, cells []KeyedCell) []byte {
	return appendCells(append(dst, 0), cells)
}

func appendCells(dst []byte, cells []KeyedCell) []byte {
	return appendList(dst, cells, func(dst []byte, c *KeyedCell) []byte {
		return codec.AppendBytes(appendKey(dst, &c.Key), c.Cell.Bytes())
	})
}

// Shadowed is a key of which a node shows another write than the one that it was sent.
type Shadowed struct {
	Key  Key
	Time version.Timestamp // of the other write
}

// AppendApplied appends the answer to a KindApply or KindHint request to dst. Nodes of the release before
// read no further than took.
func AppendApplied(dst []byte, took time.Duration, shadowed []Shadowed) []byte {
	if took <= 0 && len(shadowed) == 0 {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(max(took, 0).Microseconds()))
	if len(shadowed) == 0 {
		return dst
	}
	return appendList(dst, shadowed, func(dst []byte, o *Shadowed) []byte {
		return binary.AppendUvarint(appendKey(dst, &o.Key), uint64(o.Time))
	})
}

// DecodeShadowed returns the keys of which the sender of an answer shows another write.
func DecodeShadowed(answer []byte) ([]Shadowed, error) {
	_, n := binary.Uvarint(answer)
	if n <= 0 || n == len(answer) {
		return nil, nil
	}
	r := reader{Reader: codec.Read(bytes.Clone(answer[n:]))}
	all := make([]Shadowed, r.Count(minKeyBytes+1))
	for i := range all {
		all[i] = Shadowed{Key: r.key(), Time: version.Timestamp(r.Uint())}
		r.Check(all[i].Time < version.MaxTimestamp)
	}
	return all, r.end("shadowed writes")
}

// SyncTime returns how long a KindApply or KindHint request waited for the disk to sync,
// according to its answer; 0 if the answer does not say.
func SyncTime(answer []byte) time.Duration {
	us, n := binary.Uvarint(answer)
	if n <= 0 || us > uint64(MaxMessageAge.Microseconds()) {
		return 0
	}
	return time.Duration(us) * time.Microsecond
}

// DecodeApply reads a KindApply request. The cells do not alias body.
func DecodeApply(body []byte) ([]KeyedCell, error) {
	shared := len(body) <= maxSharedFrame
	if shared {
		body = bytes.Clone(body)
	}
	r := reader{Reader: codec.Read(body)}
	r.Check(r.Byte() == 0)
	cells := r.cells(shared)
	return cells, r.end("cells to apply")
}

// SlotsOfCells returns the slots of the cells in a KindApply or KindCommitRecord request, with repetitions, and decodes no cell.
// It returns nil for any other request, or a malformed one.
func SlotsOfCells(kind uint8, body []byte) []uint16 {
	r := reader{Reader: codec.Read(body)}
	switch kind {
	case KindApply:
	case KindCommitRecord:
		r.Take(len(TxnID{}))
	default:
		return nil
	}
	r.Byte() // flags
	slots := make([]uint16, r.Count(minAppliedBytes))
	for i := range slots {
		slots[i] = r.key().Slot
		r.Bytes()
	}
	if r.Bad {
		return nil
	}
	return slots
}

// maxSharedFrame: the cells of a message up to this size share one copy of it.
// Those of a larger one get a copy each, so that no cell that stays in the
// cache keeps much more than itself in memory.
const maxSharedFrame = 4 << 10

// cells reads n and n × (key, cell). Unless the message's memory is shared,
// every item gets its own.
func (r *reader) cells(shared bool) []KeyedCell {
	cells := make([]KeyedCell, r.Count(minAppliedBytes))
	for i := range cells {
		item := *r
		if !shared {
			r.key()
			r.Bytes()
			item.Rest = bytes.Clone(item.Rest[:len(item.Rest)-len(r.Rest)])
		}
		cells[i] = KeyedCell{Key: item.key(), Cell: item.cell(item.Bytes())}
		if shared || item.Bad {
			*r = item
		}
		if r.Bad {
			break
		}
	}
	return cells
}

// KindCommitRecord asks for a transaction's record to be kept: all cells that it has written, in whatever slots.
// The answer is like that of KindApply. Without cells, the record is to be forgotten.
//
//	request  id 16, flags 1 (1: it frees space), n, n × (key, cell)

// StoreTime returns how long a node may take to store the cells of a transaction, on a machine with much else to do.
// Others wait so much longer before they bring its record to its end.
func StoreTime(cells []KeyedCell) (d time.Duration) {
	const cellTime, fieldTime = 200 * time.Microsecond, 50 * time.Microsecond
	for i := range cells {
		d += cellTime + time.Duration(cells[i].Cell.NumFields())*fieldTime
	}
	return d
}

// TxnID is the name of a transaction, made by chance.
type TxnID [16]byte

// CommitRecord is what a transaction has written.
type CommitRecord struct {
	ID    TxnID
	Frees bool // it frees space, so a full disk takes it
	Cells []KeyedCell
}

// AppendCommitRecord appends a KindCommitRecord request to dst.
func AppendCommitRecord(dst []byte, r *CommitRecord) []byte {
	return appendCells(append(append(dst, r.ID[:]...), flagIf(r.Frees, flagFrees)), r.Cells)
}

const flagFrees = 1

// DecodeCommitRecord reads a KindCommitRecord request. The cells do not alias body.
func DecodeCommitRecord(body []byte) (r CommitRecord, err error) {
	if len(body) < len(r.ID) {
		return r, fmt.Errorf("commit record: %w", ErrMalformed)
	}
	body = bytes.Clone(body[copy(r.ID[:], body):])
	if len(body) > 0 && body[0] == flagFrees {
		r.Frees, body[0] = true, 0
	}
	r.Cells, err = DecodeApply(body)
	return r, err
}

// KindHint asks for cells to be kept for an owner that could not be reached. The answer is
// like that of KindApply.
//
//	request  flags 1 (1: beyond the bound too), bytes owner, n, n × (key, cell)
const (
	flagMust     = 1
	maxOwnerName = 255
)

// AppendHinted appends a KindHint request to dst that carries the cells of a
// KindApply request.
func AppendHinted(dst []byte, owner string, must bool, applied []byte) []byte {
	dst = codec.AppendBytes(append(dst, flagIf(must, flagMust)), owner)
	return append(dst, applied[appliedHeader:]...)
}

// DecodeHint reads a KindHint request. The cells do not alias body.
func DecodeHint(body []byte) (owner string, must bool, cells []KeyedCell, err error) {
	shared := len(body) <= maxSharedFrame
	if shared {
		body = bytes.Clone(body)
	}
	r := reader{Reader: codec.Read(body)}
	flags := r.Byte()
	name := r.Bytes()
	r.Check(flags&^flagMust == 0 && len(name) > 0 && len(name) <= maxOwnerName)
	cells = r.cells(shared)
	return string(name), flags == flagMust, cells, r.end("hints to keep")
}
