package policy

import (
	"cmp"
	"maps"
	"strings"
	"time"
)

const (
	// The delay before a failed backup is retried doubles from minBackoff to maxBackoff.
	minBackoff = time.Second
	maxBackoff = 5 * time.Minute

	// maxSkew is how far in the future a recorded time may lie before it counts as wrong.
	maxSkew = time.Minute
	// overdueAfter is how long after its due time a backup may begin.
	overdueAfter = time.Minute
)

// Backup is a backup that was stored and verified.
type Backup struct {
	Node         string // that made it
	File         string // its path or URL
	Began, Ended time.Time
	Keys         int64
	Caveat       string // why it is not one moment; "" if it is
}

// Failure is a member's latest failed attempt.
type Failure struct {
	Node         string
	Began, Ended time.Time
	Reason       string
	Count        int // of this member's failures since the last backup
}

// History is what the members know of their backups. It is a CRDT, ordered by a counter and not
// by time, so that a wrong clock cannot hide later backups. Its methods return changed copies.
// The field names are part of the peer protocol, and are stored.
type History struct {
	Count    uint64 // of backups
	Last     Backup
	Failures map[string]Failure // since Last, by member
}

// WithBackup returns the history after a backup has succeeded.
func (h History) WithBackup(b Backup) History { return History{Count: h.Count + 1, Last: b} }

// WithFailure returns the history after an attempt has failed. It sets f.Count. An attempt counts
// once, however many members report it.
func (h History) WithFailure(f Failure) History {
	previous, ok := h.Failures[f.Node]
	if ok && previous.Began.Equal(f.Began) {
		return h
	}
	f.Count = previous.Count + 1
	return h.Merge(History{Count: h.Count, Last: h.Last, Failures: map[string]Failure{f.Node: f}})
}

// Merge returns what two histories know together.
func (h History) Merge(other History) History {
	switch order := cmp.Or(cmp.Compare(h.Count, other.Count), compareBackups(h.Last, other.Last)); {
	case order < 0:
		return other
	case order > 0, len(other.Failures) == 0:
		return h
	}
	failures := maps.Clone(other.Failures)
	for node, f := range h.Failures {
		if compareFailures(f, failures[node]) > 0 {
			failures[node] = f
		}
	}
	h.Failures = failures
	return h
}

// Equal reports whether two histories know the same.
func (h History) Equal(other History) bool {
	return h.Count == other.Count && compareBackups(h.Last, other.Last) == 0 &&
		maps.EqualFunc(h.Failures, other.Failures, func(a, b Failure) bool { return compareFailures(a, b) == 0 })
}

func compareBackups(a, b Backup) int {
	return cmp.Or(a.Began.Compare(b.Began), strings.Compare(a.Node, b.Node))
}

func compareFailures(a, b Failure) int {
	return cmp.Or(cmp.Compare(a.Count, b.Count), compareEnds(a, b))
}

func compareEnds(a, b Failure) int {
	return cmp.Or(a.Ended.Compare(b.Ended), a.Began.Compare(b.Began),
		strings.Compare(a.Node, b.Node), strings.Compare(a.Reason, b.Reason))
}

// LastFailure returns the latest failure since the last backup, and how many there were.
func (h History) LastFailure() (last Failure, count int) {
	for _, f := range h.Failures {
		if count == 0 || compareEnds(f, last) > 0 {
			last = f
		}
		count += f.Count
	}
	return last, count
}

// Due returns when the next attempt is due; the zero time if none is. The first backup is due at
// once. A failed one is retried with backoff, also without a schedule.
//
// learned is when this member learned of h, by its own clock. It stands in for a recorded time
// that lies in the future, which would put off all backups until then.
func (h History) Due(s Schedule, learned time.Time) time.Time {
	plausible := func(t time.Time) time.Time {
		if t.Sub(learned) > maxSkew {
			return learned
		}
		return t
	}
	if failure, count := h.LastFailure(); count > 0 {
		ended := plausible(failure.Ended)
		retry := ended.Add(backoff(count))
		if next := s.Next(ended); !next.IsZero() && next.Before(retry) {
			return next
		}
		return retry
	}
	if h.Count == 0 && !s.IsOff() {
		return learned
	}
	return s.Next(plausible(h.Last.Began))
}

// backoff returns the delay after so many failures in a row.
func backoff(failures int) time.Duration {
	delay := minBackoff
	for ; failures > 1 && delay < maxBackoff; failures-- {
		delay *= 2
	}
	return min(delay, maxBackoff)
}
