package command

import (
	"bytes"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the commands on the entries of a stream. What belongs to it is in its fields (package stream).
//
// A large stream is not read as a whole. So a command's part ([Command.Needs]) looks at everything at which the command itself
// looks, and at all fields that it changes.

const errStreamID = Fault("ERR Invalid stream ID specified as stream command argument")

// streamView are a stream as a command sees it.
type streamView struct{ version.View }

func streamOf(tx *Tx) streamView { return streamView{tx.Collection(version.Stream)} }

// dryRun returns a part that has what look looks at.
func dryRun(look func(s streamView)) version.Projection {
	return version.Projection{DryRun: func(v version.View) { look(streamView{v}) }}
}

// entry is one entry.
type entry struct {
	id stream.ID
	version.Shown
}

func (e *entry) decoded() stream.Entry { return stream.DecodeEntry(e.Value()) }

// reply answers the entry: its id, and names and values.
func (e *entry) reply() Reply { return Array(Bulk(e.id.Text()), PairsReply(e.Value())) }

// eachEntry calls fn with the entries from one id to another, both included, or back, until it returns false.
func (s streamView) eachEntry(from, to stream.ID, back bool, fn func(e entry) bool) {
	if s.View.NumEntries() == 0 || from.Compare(to) > 0 {
		return
	}
	first, behind := stream.Entries(from, to)
	s.Walk(first, behind, back, func(name []byte, v version.Shown) bool { return fn(entry{stream.IDOf(name), v}) })
}

// edgeEntry returns the first entry, or the last one; it has no versions if there is none.
func (s streamView) edgeEntry(last bool) (found entry) {
	s.eachEntry(stream.ID{}, stream.Last, last, func(e entry) bool {
		found = e
		return false
	})
	return found
}

// entryByID returns an entry; it has no versions if there is none.
func (s streamView) entryByID(id stream.ID) entry {
	if s.NumEntries() == 0 {
		return entry{}
	}
	return entry{id, s.Look(stream.EntryKey(id))}
}

// state returns what is known of the whole stream, and its last entry.
func (s streamView) state() (now stream.State, last entry) {
	if s.Len() == 0 {
		return now, last
	}
	now, last = stream.DecodeState(s.Look(stream.StateKey)), s.edgeEntry(true)
	if last.Shown != nil && last.id.Compare(now.Last) > 0 {
		now.Last, now.Added = last.id, last.decoded().Number
	}
	return now, last
}

// stateChange returns the change that sets what is known of a stream.
func stateChange(s stream.State) version.FieldChange {
	return version.FieldChange{Name: stream.StateKey, Value: s.Value()}
}

// ParseID reads an id of which the second number may be missing.
func ParseID(word []byte) (stream.ID, error) {
	id, err := stream.Parse(word, 0)
	if err != nil {
		return id, errStreamID
	}
	return id, nil
}

func parseIDs(words [][]byte) (ids []stream.ID, err error) {
	ids = make([]stream.ID, len(words))
	for i := range words {
		if ids[i], err = ParseID(words[i]); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func stateProjection(*Call) version.Projection { return dryRun(func(s streamView) { s.state() }) }

// runs returns a function that returns the runs of the stream.
func (s streamView) runs() func() []stream.Run {
	return sync.OnceValue(func() (all []stream.Run) {
		from, to := stream.Runs()
		s.Walk(from, to, false, func(name []byte, v version.Shown) bool {
			for i := range v {
				all = append(all, stream.Run{ID: stream.IDOf(name), By: v[i].Dot})
			}
			return true
		})
		return all
	})
}

// PairsReply answers the names and values in the field of a stream's entry.
func PairsReply(value []byte) Reply {
	pairs := stream.DecodeEntry(value).Pairs()
	words := make([]Reply, len(pairs))
	for i := range pairs {
		words[i] = Bulk(pairs[i])
	}
	return Array(words...)
}

// EntryProjection loads one entry of a stream.
func EntryProjection(id stream.ID) version.Projection {
	return dryRun(func(s streamView) { s.entryByID(id) })
}

// EntrySiblings returns the concurrent versions of one entry; nil if there is no such entry.
func EntrySiblings(tx *Tx, id stream.ID) version.Shown { return streamOf(tx).entryByID(id).Shown }

// group returns the versions of a group's field; nil: there is no such group.
func (s streamView) group(name []byte) version.Shown {
	if s.Len() == 0 {
		return nil
	}
	return s.Look(stream.GroupKey(name))
}

// extent returns how far the stream reaches.
func (s streamView) extent() (x stream.Extent, last entry) {
	x.State, last = s.state()
	if x.Len = s.NumEntries(); x.Len > 0 {
		x.First = s.edgeEntry(false).id
	}
	return x, last
}

// groupMark returns what a group knows that has all entries up to an id.
func (s streamView) groupMark(id stream.ID, last entry) stream.Mark {
	m := stream.Mark{ID: id, Known: s.Taken()}
	if last.Shown != nil {
		m.Top = last.Shown[0].Dot
	}
	return m
}

// touchConsumer returns the change that says that a consumer was there. If it is new, it is created.
func (s streamView) touchConsumer(group, consumer []byte, now int64) version.FieldChange {
	key := stream.ConsumerKey(group, consumer)
	s.Look(key)
	return version.FieldChange{Name: key, Value: stream.Seen(now)}
}

// eachPending calls fn with the entries from one id to another that consumers of a group have not acknowledged, until it returns false.
func (s streamView) eachPending(group []byte, i interval, fn func(id stream.ID, p stream.Pending) bool) {
	if i.from.Compare(i.to) > 0 {
		return
	}
	from, to := stream.PendingOf(group, i.from, i.to)
	s.Walk(from, to, false, func(name []byte, v version.Shown) bool {
		return fn(stream.IDOf(name), stream.DecodePending(v.Value()))
	})
}

// eachPendingOf is pending for one consumer.
func (s streamView) eachPendingOf(group, consumer []byte, i interval, fn func(id stream.ID, p stream.Pending) bool) {
	if i.from.Compare(i.to) > 0 {
		return
	}
	from, to := stream.PendingOf(group, i.from, i.to)
	s.WalkKey(stream.ByConsumer(group), consumer, from, to, func(name []byte, v version.Shown) bool {
		return fn(stream.IDOf(name), stream.DecodePending(v.Value()))
	})
}

// cString returns what Redis shows of a name in an error: C's strings end with a zero.
func cString(name []byte) []byte {
	name, _, _ = bytes.Cut(name, []byte{0})
	return name
}
