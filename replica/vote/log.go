package vote

import (
	"bytes"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

const (
	// maxSteps bounds how far one vote looks back.
	maxSteps = 1024
	// entryBytes is about what an entry takes besides its key and its summaries.
	entryBytes = 184
	// summaryBytes is about what a further summary takes besides its bytes.
	summaryBytes = 48
)

// Log has the latest changes of strict keys at one owner. It is not safe for concurrent use.
//
// It has two generations, and drops the older one when the newer one is full.
type Log struct {
	maxBytes     int // of a generation
	bytes        int // of the newer one
	newer, older map[string][]entry
}

// entry is one change, or the steps of one transaction.
type entry struct {
	before summary
	after  uint64 // the digest
	voted  *voted // nil: the change had no vote
}

// summary is an encoded [version.Summary]. It takes a fraction of the memory, and few entries are ever read.
type summary []byte

// encode copies the bytes, which may be a part of a message.
func encode(c *version.Cell) summary { return bytes.Clone(c.Bytes()) }

func (s summary) decode() *version.Cell {
	c, err := version.DecodeCell(s)
	if err != nil {
		panic("vote: a summary cannot be decoded: " + err.Error()) // nil would be a state that every write has seen
	}
	return c
}

// NewLog returns a Log that takes about maxBytes at most, and nothing until it is used.
func NewLog(maxBytes int) *Log { return &Log{maxBytes: maxBytes / 2} }

func (l *Log) add(c Change, v *voted) {
	if l.newer == nil || l.bytes >= l.maxBytes {
		l.older, l.newer, l.bytes = l.newer, map[string][]entry{}, 0
	}
	if v != nil {
		l.bytes += len(v.seen) + len(v.writes[0])
	}
	entries := l.newer[c.Key]
	if last := len(entries) - 1; last >= 0 && entries[last].voted.hasBallotOf(v) && entries[last].after == c.Before.Digest() {
		// The steps of a transaction share an entry, or each would have to look back over all earlier ones.
		e := &entries[last]
		e.after, e.voted.writes = c.After.Digest(), append(e.voted.writes, v.writes...)
		l.bytes += summaryBytes
		return
	}
	e := entry{before: encode(c.Before.Summarize().Cell()), after: c.After.Digest(), voted: v}
	l.newer[c.Key] = append(entries, e)
	l.bytes += entryBytes + len(c.Key) + len(e.before)
}

// backward yields the last maxSteps entries of a key, the newest first.
func (l *Log) backward(key string) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		steps := 0
		for _, generation := range [...][]entry{l.newer[key], l.older[key]} {
			for _, e := range slices.Backward(generation) {
				if steps++; steps > maxSteps || !yield(e) {
					return
				}
			}
		}
	}
}
