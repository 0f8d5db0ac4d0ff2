package ring

import (
	"bytes"
	"maps"
	"math/bits"
	"slices"
)

// Replayer is [Replay] with a cache. It keeps its last state, and continues from there if a
// history begins with the same events; new events are nearly always the last ones. If an event
// arrives late, the Replayer continues from one of a few earlier checkpoints. The zero Replayer
// is ready to use, from one goroutine.
type Replayer struct {
	events      []byte       // the last history's, encoded
	ring        *Ring        // the ring that these events gave
	checkpoints []checkpoint // states after some of these events, the one after the fewest first
}

// checkpoint is the state of a replay after some events. It is immutable.
type checkpoint struct {
	state  *cluster
	events int
	size   int // of the events' encoding
}

// lateEvents is how many events before its end a long replay takes an extra checkpoint. If an
// event that belongs among these arrives late, only they are replayed again.
const lateEvents = 32

// Replay returns the same as the function [Replay].
func (r *Replayer) Replay(h *History) (*Ring, error) {
	events := h.encodedEvents()
	if r.ring != nil && bytes.Equal(events, r.events) {
		return r.ring, nil
	}
	r.checkpoints = slices.DeleteFunc(r.checkpoints, func(k checkpoint) bool {
		return k.size > len(events) || !bytes.Equal(events[:k.size], r.events[:k.size])
	})
	r.events, r.ring = events, nil
	s, from := r.latest()
	if compacted := h.compacted(); from < compacted {
		restored, err := h.replayFirst(compacted)
		if err != nil {
			return nil, err
		}
		s, from = restored, compacted
	}
	if early := h.Len() - lateEvents; from < early {
		if before, err := applyEvents(s, h.events[from:early]); err == nil {
			r.addCheckpoint(checkpoint{before, early, len(events) - len(appendEvents(nil, h.events[early:]))})
			s, from = before.clone(), early
		}
	}
	s, err := applyEvents(s, h.Events()[from:])
	if err != nil {
		return nil, err
	}
	r.addCheckpoint(checkpoint{s, h.Len(), len(events)})
	r.ring = s.ring()
	return r.ring, nil
}

// Clone returns an independent copy.
func (r *Replayer) Clone() Replayer {
	return Replayer{events: r.events, ring: r.ring, checkpoints: slices.Clone(r.checkpoints)}
}

// latest returns a copy of the newest state, and the number of events that led to it.
func (r *Replayer) latest() (*cluster, int) {
	if len(r.checkpoints) == 0 {
		return nil, 0
	}
	k := r.checkpoints[len(r.checkpoints)-1]
	return k.state.clone(), k.events
}

// addCheckpoint adds a checkpoint, and thins out the older ones, so that at most four remain.
// It keeps the oldest checkpoint of each age class: up to 63 events old, up to 4095, and older.
func (r *Replayer) addCheckpoint(k checkpoint) {
	if n := len(r.checkpoints); n > 0 && r.checkpoints[n-1].events == k.events {
		return
	}
	r.checkpoints = append(r.checkpoints, k)
	last := -1
	r.checkpoints = slices.DeleteFunc(r.checkpoints, func(old checkpoint) bool {
		age := (bits.Len(uint(k.events-old.events)) + 5) / 6
		again := age == last
		last = age
		return again
	})
}

// clone returns an independent copy, but for the removals. Arcs share what is never changed in place.
func (s *state) clone() *state {
	c := *s
	c.layout = s.layout.clone()
	c.layout.holders, c.layout.seed = c.holders, c.seed
	c.members, c.arcs, c.leavers = slices.Clone(s.members), slices.Clone(s.arcs), slices.Clone(s.leavers)
	c.zones, c.successors = maps.Clone(s.zones), maps.Clone(s.successors)
	return &c
}

func (l *layout) clone() *layout {
	c := *l
	c.table, c.members, c.skipped = slices.Clone(l.table), slices.Clone(l.members), slices.Clone(l.skipped)
	if l.clockwise != nil {
		w := *l.clockwise
		w.tokens, w.count = slices.Clone(w.tokens), slices.Clone(w.count)
		w.weights, w.zones = slices.Clone(w.weights), slices.Clone(w.zones)
		c.clockwise = &w
	}
	if l.tokenRing != nil {
		w := *l.tokenRing
		w.tokens, w.met, w.down = slices.Clone(w.tokens), nil, maps.Clone(w.down)
		c.tokenRing = &w
	}
	return &c
}
