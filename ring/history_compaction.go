package ring

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Log compaction. A Snapshot event holds the state of the replay after all events up to its time. A history
// drops what its latest snapshot covers, so a merge stays commutative, associative and idempotent, and a node
// that returns with those events cannot bring them back. Found and Join events stay: they name the actors.
//
// A snapshot may be added only when every member of every site has confirmed the same prefix, which ends with
// an event after the snapshot's time. Their later events are then later than the snapshot (invariant:
// deterministic ring). An earlier one can still come from a node that was removed, and is dropped. Or it is the
// Join of a node that has told nobody so far, and is replayed directly after the snapshot.

const (
	// The latest events stay for operators to read, within both of these bounds.
	keptEvents = 1024
	keptBytes  = 512 << 10
	// Compaction is due when it drops so many events, or so many bytes.
	compactionEvents = 2048
	compactionBytes  = 1 << 20
)

func (k Kind) outlastsSnapshot() bool { return k == Found || k == Join }

// snapshotID is a checksum. So nodes that compact the same prefix make the same event.
func snapshotID(state []byte) EventID { return EventID(max(1, xxhash.Sum64(state))) }

// latestSnapshot returns the last Snapshot event; nil if there is none.
func latestSnapshot(events []Event) *Event {
	for i := len(events) - 1; i >= 0; i-- {
		if events[i].Kind == Snapshot {
			return &events[i]
		}
	}
	return nil
}

// withoutCovered returns the events that stay beside their latest snapshot. It does not change its argument.
func withoutCovered(events []Event) []Event {
	s := latestSnapshot(events)
	isCovered := func(e Event) bool { return e.Time <= s.Time && !e.Kind.outlastsSnapshot() && compareEvents(&e, s) != 0 }
	if s == nil || !slices.ContainsFunc(events, isCovered) {
		return events
	}
	return slices.Clone(slices.DeleteFunc(slices.Clone(events), isCovered)) // without the room of those that are gone
}

// compacted returns the number of events up to the time of the snapshot; 0 if there is none.
func (h *History) compacted() (n int) {
	for s := latestSnapshot(h.Events()); s != nil && n < h.Len() && h.events[n].Time <= s.Time; {
		n++
	}
	return n
}

// DueCompaction returns the prefix that all members have to confirm before [History.SnapshotOf]; ok is false
// while the history is short.
func (h *History) DueCompaction() (p Prefix, ok bool) {
	events, bytes, rest := 0, 0, h.encodedEvents()
	for i, e := range h.Events() {
		if h.Len()-i <= keptEvents && len(rest) <= keptBytes && i > 0 && e.Time > h.events[i-1].Time {
			return h.prefixesLike(Summary{{events: i + 1}})[0], events >= compactionEvents || bytes >= compactionBytes
		}
		size := eventSize(rest)
		if rest = rest[size:]; !e.Kind.outlastsSnapshot() && e.Kind != Snapshot {
			events, bytes = events+1, bytes+size
		}
	}
	return p, false
}

// SnapshotOf returns the event that replaces a prefix of h from [History.DueCompaction], but for its last event.
func (h *History) SnapshotOf(p Prefix) (Event, error) {
	covered := h.events[:p.events-1]
	c, err := h.replayFirst(len(covered))
	if err != nil {
		return Event{}, err
	}
	var joins []EventID
	for _, e := range covered {
		if e.Kind == Join {
			joins = append(joins, e.ID)
		}
	}
	slices.Sort(joins)
	var s snapshotCodec
	s.cluster(c, &joins)
	return Event{ID: snapshotID(s.out), Time: covered[len(covered)-1].Time, Kind: Snapshot, Extra: s.out}, nil
}

// replayFirst returns the state after n events, which include all that are compacted.
func (h *History) replayFirst(n int) (c *cluster, err error) {
	from := h.compacted()
	if from > 0 {
		if c, err = restoreSnapshot(h.events[:from]); err != nil {
			return nil, err
		}
	}
	return applyEvents(c, h.Events()[from:n])
}

// restoreSnapshot returns the state after the compacted events of a history.
func restoreSnapshot(events []Event) (*cluster, error) {
	c, err := applyEvents(nil, slices.DeleteFunc(slices.Clone(events), func(e Event) bool { return e.Kind != Found }))
	if err != nil {
		return nil, err
	}
	var joins []EventID
	s := snapshotCodec{reading: true}
	s.in.Rest = latestSnapshot(events).Extra
	if s.cluster(c, &joins); !s.in.Done() {
		return nil, fmt.Errorf("%w: its snapshot is damaged", ErrBadHistory)
	}
	for i := range events {
		e := &events[i]
		takesName := func(later Event) bool { return later.Kind == Join && later.Name == e.Name }
		if _, isCovered := slices.BinarySearch(joins, e.ID); e.Kind == Join && !isCovered && !slices.ContainsFunc(events[i+1:], takesName) {
			c.apply(e)
		}
	}
	return c, nil
}
