package untagged

import (
	"bytes"
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// A script is hot if it runs so often within a window, with the same first key. That is not often, because such a queue is slow.
	hotRuns = 50
	window  = 30 * time.Second
	// reportFor is for how long a queue is reported after it was last hot.
	reportFor = 2 * time.Minute
	// logInterval is the least time between two warnings about one queue.
	logInterval = time.Hour

	counters  = 256
	maxQueues = 16
	// maxPrefixBytes bounds what is kept of a key.
	maxPrefixBytes = 128
)

// Cure tells an operator what to do.
const Cure = `give the queue's keys one hash tag, as BullMQ and Bull do with prefix: "{mails}"`

// Queue is a group of keys in several slots that a hot script uses. Nodes exchange it as JSON.
type Queue struct {
	Prefix []byte // that the script's declared keys share; may be empty
	Slot   uint16 // of its first key
	// IsSlow: the script calls keys of other nodes. Otherwise it would, if this node did not own all keys.
	IsSlow bool `json:",omitempty"`
}

// Detector counts the runs of scripts that use several slots. It may be used concurrently.
type Detector struct {
	Logger *slog.Logger // required

	mu       sync.Mutex
	counters [counters]counter // direct-mapped by slot
	queues   []sighting
}

type counter struct {
	slot       uint16
	runs, slow int
	since      time.Time
}

type sighting struct {
	Queue
	at, loggedAt time.Time
}

// NoteRun counts a run of a script that has declared keys, of which the first is in slot.
func (d *Detector) NoteRun(keys [][]byte, slot uint16, isSlow bool, now time.Time) {
	d.mu.Lock()
	q, isHot := d.count(slot, isSlow, now)
	shouldLog := false
	if isHot {
		q.Prefix = prefixOf(keys)
		shouldLog = d.remember(q, now)
	}
	d.mu.Unlock()
	if shouldLog {
		d.Logger.Warn("a hot script keeps calling keys of other nodes, which makes it very slow: "+Cure, "prefix", string(q.Prefix), "slot", slot)
	}
}

// count reports whether a run has made its slot hot. A run in another slot takes one off the counter, so that a counter
// stays with a slot that has most of its runs. d.mu is held.
func (d *Detector) count(slot uint16, isSlow bool, now time.Time) (q Queue, isHot bool) {
	c := &d.counters[slot%counters]
	if c.runs == 0 || now.Sub(c.since) > window {
		*c = counter{slot: slot, since: now}
	}
	if c.slot != slot {
		c.runs--
		return q, false
	}
	if c.runs++; isSlow {
		c.slow++
	}
	if c.runs < hotRuns {
		return q, false
	}
	q, *c = Queue{Slot: slot, IsSlow: c.slow >= hotRuns/2}, counter{}
	return q, true
}

// remember reports whether it is time to warn of a queue. d.mu is held.
func (d *Detector) remember(q Queue, now time.Time) (shouldLog bool) {
	at := slices.IndexFunc(d.queues, func(s sighting) bool { return bytes.Equal(s.Prefix, q.Prefix) })
	if at < 0 {
		d.queues = slices.DeleteFunc(d.queues, func(s sighting) bool { return now.Sub(s.at) > logInterval })
		if at = len(d.queues); at == maxQueues {
			return false
		}
		d.queues = append(d.queues, sighting{})
	}
	s := &d.queues[at]
	if !q.IsSlow && s.IsSlow && now.Sub(s.at) <= reportFor { // another script of the queue is slow
		return false
	}
	s.Queue, s.at = q, now
	if !q.IsSlow || now.Sub(s.loggedAt) < logInterval {
		return false
	}
	s.loggedAt = now
	return true
}

// prefixOf returns what keys begin with, up to the last colon if there is one.
func prefixOf(keys [][]byte) []byte {
	prefix := keys[0][:min(len(keys[0]), maxPrefixBytes)]
	for _, key := range keys[1:] {
		for len(key) > 0 && !bytes.HasPrefix(key, prefix) { // libraries pass an empty key for one that they do not need
			prefix = prefix[:len(prefix)-1]
		}
	}
	if at := bytes.LastIndexByte(prefix, ':'); at >= 0 {
		prefix = prefix[:at+1]
	}
	return bytes.Clone(prefix)
}

// Queues returns those that have lately been hot.
func (d *Detector) Queues(now time.Time) (all []Queue) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.queues {
		if now.Sub(s.at) <= reportFor {
			all = append(all, s.Queue)
		}
	}
	return all
}

// Merge sorts the queues of several nodes, and keeps one for each prefix: a slow one, if there is any.
func Merge(all []Queue) []Queue {
	rank := map[bool]int{true: 0, false: 1}
	slices.SortFunc(all, func(a, b Queue) int {
		return cmp.Or(bytes.Compare(a.Prefix, b.Prefix), rank[a.IsSlow]-rank[b.IsSlow], cmp.Compare(a.Slot, b.Slot))
	})
	all = slices.CompactFunc(all, func(a, b Queue) bool { return bytes.Equal(a.Prefix, b.Prefix) })
	return all[:min(len(all), maxQueues)]
}
