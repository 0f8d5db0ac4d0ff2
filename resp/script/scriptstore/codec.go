package scriptstore

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// ErrBad is the error for malformed bytes.
var ErrBad = errors.New("malformed scripts or functions")

// An item on disk and on the wire: name (length, bytes), time (8 bytes), actor (8), deleted
// (1), text (length, bytes). A summary has the same entries, without deleted and text.

// AppendItems appends items to dst.
func AppendItems(dst []byte, items ...Item) []byte {
	for i := range items {
		it := &items[i]
		dst = it.appendStamp(dst)
		gone := byte(0)
		if it.Deleted {
			gone = 1
		}
		dst = codec.AppendBytes(append(dst, gone), it.Text)
	}
	return dst
}

func (it *Item) appendStamp(dst []byte) []byte {
	dst = codec.AppendBytes(dst, it.Name)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Time))
	return binary.LittleEndian.AppendUint64(dst, it.By)
}

func readStamp(r *codec.Reader) (it Item) {
	it.Name = string(r.Bytes())
	it.Time = hlc.Timestamp(r.Uint64())
	it.By = r.Uint64()
	r.Check(it.Time < hlc.MaxTimestamp)
	return it
}

// DecodeItems reads what AppendItems has appended. It fails with ErrBad.
func DecodeItems(b []byte) (items []Item, err error) {
	for r := codec.Read(b); len(r.Rest) > 0 || r.Bad; {
		it := readStamp(&r)
		it.Deleted, it.Text = r.Byte() != 0, string(r.Bytes())
		r.Check(it.Deleted || it.Name != Everything)
		if r.Bad {
			return nil, ErrBad
		}
		items = append(items, it)
	}
	return items, nil
}

// Summary encodes the names and stamps of all items, for a peer's MissingFrom.
func (s *Store) Summary() (marks []byte) {
	for _, it := range s.items {
		marks = it.appendStamp(marks)
	}
	return marks
}

// MissingFrom returns the items that the store with this Summary lacks, or has only in an older
// version: the oldest first, and no more than about limit bytes. It fails with ErrBad.
func (s *Store) MissingFrom(marks []byte, limit int) (items []Item, err error) {
	other := map[string]Stamp{}
	for r := codec.Read(marks); len(r.Rest) > 0 || r.Bad; {
		it := readStamp(&r)
		if r.Bad {
			return nil, ErrBad
		}
		other[it.Name] = it.Stamp
	}
	all := s.sorted(func(it Item) bool {
		return it.compare(other[it.Name]) > 0 && it.compare(other[Everything]) > 0
	})
	for i := range all {
		if limit -= itemCost + len(all[i].Text); limit < 0 && i > 0 {
			return slices.Clip(all[:i]), nil
		}
	}
	return all, nil
}
