package replica

import (
	"bytes"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/storage/version"
)

// puller runs one pull at a time.
type puller struct {
	running chan struct{}
	current atomic.Pointer[pullProgress]
}

// pullProgress is what other writes must know of the transfer of a large collection (pull.go).
type pullProgress struct {
	row    cache.Key
	theirs version.Head // the peer's head when the pull began

	// The slot's lane writes these:
	rowSet uint32         // of the local head; another number means that the collection was replaced
	last   *version.Field // the last merged field; nil: none, or all
}

// isPulling reports whether the collection in a row is being pulled. An older copy than this
// replica's may then be in flight, so its tombstones must not be collected (invariant: no
// resurrection).
func (p *puller) isPulling(row []byte) bool {
	t := p.current.Load()
	return t != nil && bytes.Equal(t.row.Row, row)
}

// filterLate returns c without the field versions that the running pull has found replaced.
// If mine is a head, it has the fields loaded that c names.
func (p *puller) filterLate(row []byte, mine *version.Cell, c version.Mergeable) version.Mergeable {
	t := p.current.Load()
	head, _ := mine.AsHead()
	if t == nil || !bytes.Equal(t.row.Row, row) || t.last == nil || !head.HasRowSet(t.rowSet) {
		return c
	}
	return head.FilterLate(c, t.theirs, t.last)
}
