package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file lets a multi-key command stop at its limit ([Call.Limited]). The handler gets only the heads of its keys, and
// reads a slice of the elements: in the slot's lane, or across slots with the internal command [ReadSlice].

// Slice is consecutive elements in a collection's own order. A set has that of its hashes, and cannot be read backwards.
type Slice struct {
	Skip, Count int  // at most MaxSliced each
	Back        bool // from the last element to the first
}

// MaxSliced is more elements than any collection has, and small enough to be added without an overflow.
const MaxSliced = math.MaxInt / 4

// Ranks returns the ranks of a slice that is not empty.
func (s Slice) Ranks() version.Ranks {
	if s.Back {
		return version.Ranks{From: -s.Skip - s.Count, To: -s.Skip - 1}
	}
	return version.Ranks{From: s.Skip, To: s.Skip + s.Count - 1}
}

func (s Slice) projection(kind version.Kind) version.Projection {
	if kind == version.Set {
		return version.Projection{Kind: kind, Count: s.Skip + s.Count, MinVisible: s.Skip + s.Count}
	}
	return version.Projection{Ranks: []version.Ranks{s.Ranks()}}
}

// of returns the slice of a collection into which its projection is loaded.
func (s Slice) of(v version.View) (elements [][]byte) {
	if v.Kind == version.Set {
		v = v.Loaded()
	}
	v = v.Dense()
	members := v.Members()
	for _, in := range version.Intervals([]version.Ranks{s.Ranks()}, v.Len()) {
		for i := in.At; i < in.At+in.N; i++ {
			elements = append(elements, elementAt(v, &members, i))
		}
	}
	if s.Back {
		slices.Reverse(elements)
	}
	return elements
}

func elementAt(v version.View, members *version.Members, i int) []byte {
	if v.Kind == version.SortedSet {
		return members.At(i).Name
	}
	name, value := v.At(i)
	if v.Kind == version.List {
		return value
	}
	return name
}

// Slice returns elements of the n-th key, which is a list, a set or a sorted set. They are void unless [MultiKey.IsReady]. A
// key of which a handler has read a slice must not be asked for another before dropParts.
func (s *MultiKey) Slice(n int, part Slice) [][]byte {
	tx := s.Key(n)
	kind, exists := tx.Kind()
	if !exists || part.Count == 0 {
		return nil
	}
	if key := int(s.index[n]); s.copies != nil && !s.copies[key].complete {
		if s.copies[key].slice == nil {
			s.fetches = append(s.fetches, keyFetch{sliceRequest(s.keys[key].DB, s.keys[key].Key, kind, part), key, true})
		}
		return s.copies[key].slice
	}
	if tx.Load(part.projection(kind)); tx.err != nil {
		return nil
	}
	return part.of(tx.View())
}

// sliceRequest returns a [ReadSlice], whose arguments are a key, its kind and the direction, Skip, and Count.
func sliceRequest(db uint8, key []byte, kind version.Kind, s Slice) Request {
	how := []byte{byte(kind), 0}
	if s.Back {
		how[1] = 1
	}
	return Request{db, [][]byte{[]byte(ReadSlice), key, how, strconv.AppendInt(nil, int64(s.Skip), 10), strconv.AppendInt(nil, int64(s.Count), 10)}}
}

func parseSliceArgs(args [][]byte) (kind version.Kind, s Slice, err error) {
	skip, badSkip := ParseInt(args[3])
	count, badCount := ParseInt(args[4])
	if cmp.Or(badSkip, badCount) != nil || skip < 0 || count < 1 || max(skip, count) > MaxSliced || len(args[2]) != 2 {
		return kind, s, ErrSyntax
	}
	kind, s = version.Kind(args[2][0]), Slice{int(skip), int(count), args[2][1] != 0}
	if kind != version.List && kind != version.SortedSet && (kind != version.Set || s.Back) {
		return kind, s, ErrSyntax
	}
	return kind, s, nil
}

func parseReadSlice(c *Call) error {
	_, _, err := parseSliceArgs(c.Args)
	return err
}

func sliceProjection(c *Call) version.Projection {
	kind, s, _ := parseSliceArgs(c.Args) // validated by Parse
	return s.projection(kind)
}

// readSlice answers one string with each element behind its length, or null if there is no key. If the key's type has
// changed, it answers the summary.
func readSlice(tx *Tx, c *Call) Reply {
	wanted, s, _ := parseSliceArgs(c.Args) // validated by Parse
	switch kind, exists := tx.Kind(); {
	case !exists:
		return Reply{}
	case kind != wanted:
		return tx.summary()
	}
	var packed []byte
	for _, e := range s.of(tx.View()) {
		packed = codec.AppendBytes(packed, e)
	}
	return Bulk(packed)
}

// setSlice decodes the reply to a [ReadSlice] into the copy of a key.
func (a *CrossSlot) setSlice(key int, read *Reply) error {
	if read.IsNull() || len(read.List()) > 0 {
		return a.setCopy(key, read)
	}
	elements := [][]byte{}
	for d := codec.Read(bytes.Clone(read.Bytes())); len(d.Rest) > 0; {
		if elements = append(elements, d.Bytes()); d.Bad {
			return version.ErrCorrupt
		}
	}
	a.copies[key].slice = elements
	return nil
}
