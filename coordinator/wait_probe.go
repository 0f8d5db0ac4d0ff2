package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/waitq"
)

// This file is how a blocking command finds out cheaply that it has to wait. An idle worker
// sends the same command every few seconds. If its keys had nothing the last time, a probe (one
// batch of quorum reads of the keys' heads) comes first, and the command itself runs only where
// the probe finds a change. A worker with a backlog in a single key sends no probe.

const (
	// maxEmptyKeys bounds the entries of emptyKeys. Beyond it the cache begins anew.
	maxEmptyKeys = 1 << 16
	// minProbedWait is the least timeout with which a probe may replace the command. At R = 1 a
	// probe may read a stale replica, and the client has to wait long enough for the slot
	// leader's wakeup.
	minProbedWait = 100 * time.Millisecond
	// probeWindow is how long the probe of an idle client waits for those of others.
	probeWindow = 10 * time.Millisecond
	// A probe does not record a consumer's seen-time. So it replaces an XREADGROUP only for
	// maxProbedFor after the command last ran, or up to maxIdleProbedFor if [Waiter.Idle] is set.
	maxProbedFor     = time.Second
	maxIdleProbedFor = time.Minute
)

// Probes is what the probes of a node's clients share. The zero value is ready for use.
type Probes struct {
	disabled  bool // no probe replaces a command
	empty     emptyKeys
	consumers consumerRuns
	polls     sharedPolls

	mu      sync.Mutex
	batches map[int]*probeBatch // by R: the batch that clients may still join
}

// probeBatch is one probe for several idle clients. It is sent after the last of them has
// joined, so each client sees all writes that were acknowledged before its command.
type probeBatch struct {
	index   map[waitq.Key]int // of each key in asks
	asks    []command.Request
	done    chan struct{}
	answers []waitq.Fingerprint // nil: the probe has failed
}

// probeInBatch returns the fingerprints of all of a client's keys, from a batch; nil if the
// batch has failed.
func (s *Probes) probeInBatch(ctx context.Context, p *Pipeline, w *Waiter) (own []waitq.Fingerprint) {
	b, at, leads := s.join(p.R, w)
	if leads {
		s.sendBatch(ctx, p, b)
	}
	if <-b.done; b.answers == nil {
		return nil
	}
	own = make([]waitq.Fingerprint, len(at))
	for i := range own {
		own[i] = b.answers[at[i]]
	}
	return own
}

// join adds a client's keys to the open batch, and returns where they are in it. The first
// client has to send the batch.
func (s *Probes) join(r int, w *Waiter) (b *probeBatch, at []int, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b = s.batches[r]; b == nil {
		if s.batches == nil {
			s.batches = map[int]*probeBatch{}
		}
		b, first = &probeBatch{index: make(map[waitq.Key]int, w.wait.Keys()), done: make(chan struct{})}, true
		s.batches[r] = b
	}
	at = make([]int, w.wait.Keys())
	for i := range at {
		var known bool
		if at[i], known = b.index[w.client.Places[i].Key]; !known {
			at[i], b.index[w.client.Places[i].Key] = len(b.asks), len(b.asks)
			b.asks = append(b.asks, w.wait.ProbeKey(i))
		}
	}
	return b, at, first
}

func (s *Probes) sendBatch(ctx context.Context, p *Pipeline, b *probeBatch) {
	defer close(b.done)
	time.Sleep(probeWindow)
	s.mu.Lock()
	delete(s.batches, p.R)
	s.mu.Unlock()
	b.answers, _ = fingerprintsOf(p.Ask(ctx, b.asks...)) // the error may concern only another client's key
}

func fingerprintsOf(answers []command.Reply, err error) (all []waitq.Fingerprint, _ error) {
	all = slices.Grow(all, len(answers))
	for i := range answers {
		all = append(all, waitq.Fingerprint(answers[i].Int()))
	}
	return all, err
}

// probe returns the fingerprints of some of the client's keys, which are in order.
func (w *Waiter) probe(ctx context.Context, p *Pipeline, keys []int) ([]waitq.Fingerprint, error) {
	if w.Idle && len(keys) == w.wait.Keys() {
		if found := w.queues.Probes().probeInBatch(ctx, p, w); found != nil {
			return found, nil
		}
	}
	if w.queued && w.turn.Order != waitq.Skipping {
		return fingerprintsOf(askEach(ctx, p, keys, w.wait.ProbeCommitted))
	}
	return fingerprintsOf(askEach(ctx, p, keys, w.wait.ProbeKey))
}

// emptyKeys is a negative cache: the blocking commands' keys that last had nothing, and for
// streams the state in which they did. It only chooses the cheaper way to an answer: a probe
// checks each entry that is used. The zero value is empty.
type emptyKeys struct {
	mu      sync.Mutex
	entries map[command.ProbeID]command.Drained
}

// lookup returns the entries of all questions; nil if any is missing.
func (e *emptyKeys) lookup(questions []command.ProbeID) []command.Drained {
	e.mu.Lock()
	defer e.mu.Unlock()
	found := make([]command.Drained, len(questions))
	for i, q := range questions {
		var ok bool
		if found[i], ok = e.entries[q]; !ok {
			return nil
		}
	}
	return found
}

// record notes whether a question has found nothing.
func (e *emptyKeys) record(q command.ProbeID, d command.Drained, empty bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !empty {
		delete(e.entries, q)
		return
	}
	if e.entries == nil || len(e.entries) >= maxEmptyKeys {
		e.entries = map[command.ProbeID]command.Drained{}
	}
	e.entries[q] = d
}

// consumerRuns is when each consumer's XREADGROUP last ran, by [command.Blocking.ConsumerID].
// The zero value is empty.
type consumerRuns struct {
	mu   sync.Mutex
	last map[uint64]time.Time
}

// takeDue reports whether a consumer's last run is longer ago than interval, and if so notes a new one.
func (c *consumerRuns) takeDue(consumer uint64, interval time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.last[consumer]; ok && time.Since(last) < interval {
		return false
	}
	if c.last == nil || len(c.last) >= maxEmptyKeys {
		c.last = map[uint64]time.Time{}
	}
	c.last[consumer] = time.Now()
	return true
}

// mustRun reports whether the client is a consumer whose attempt is due to be recorded.
func (w *Waiter) mustRun() bool {
	consumer, ok := w.wait.ConsumerID()
	interval := maxProbedFor
	if w.Idle { // with jitter, as workers that start together would else all write together
		interval = maxIdleProbedFor - time.Duration(consumer%uint64(maxIdleProbedFor/2))
	}
	return ok && w.queues.Probes().consumers.takeDue(consumer, interval)
}

// probeIDs returns the cache keys of the client's keys; nil if probes may not replace its
// command.
func (w *Waiter) probeIDs() []command.ProbeID {
	if t := w.wait.Timeout; t > 0 && t < minProbedWait || w.wait.Claims() || w.queues.Probes().disabled {
		return nil
	}
	questions := make([]command.ProbeID, w.wait.Keys())
	for i := range questions {
		questions[i] = w.wait.ProbeID(i)
	}
	return questions
}

// askEach runs one command for each of some of the client's keys.
func askEach(ctx context.Context, p *Pipeline, keys []int, words func(i int) command.Request) ([]command.Reply, error) {
	all := make([]command.Request, len(keys))
	for at, i := range keys {
		all[at] = words(i)
	}
	return p.Ask(ctx, all...)
}

// existingKeys returns those of some keys that exist.
func (w *Waiter) existingKeys(ctx context.Context, p *Pipeline, keys []int) (there []int, err error) {
	found, err := w.probe(ctx, p, keys)
	for at := range found {
		if found[at] != waitq.Absent {
			there = append(there, keys[at])
		}
	}
	return there, err
}

// stillDrained reports whether probes show that none of the client's streams has anything. It
// sends none if the command itself is the cheaper way to find out.
func (w *Waiter) stillDrained(ctx context.Context, p *Pipeline, all []int, questions []command.ProbeID) (bool, error) {
	if len(questions) == 0 || w.mustRun() {
		return false, nil
	}
	known := w.queues.Probes().empty.lookup(questions)
	if len(known) == 0 {
		if len(questions) > 1 && w.cmd.Class != command.Reading { // XREADGROUP would lock all their slots
			return w.probeStreams(ctx, p, all, questions)
		}
		return false, nil
	}
	answers, err := w.probe(ctx, p, all)
	if err != nil {
		return false, err
	}
	var changed []int
	for i := range answers {
		if answers[i] == known[i].Fingerprint {
			w.setDrained(i, known[i])
		} else {
			changed = append(changed, i)
		}
	}
	return w.probeStreams(ctx, p, changed, questions)
}

// probeStreams reports whether some streams have nothing for the client, and remembers the
// states of those that have not.
func (w *Waiter) probeStreams(ctx context.Context, p *Pipeline, keys []int, questions []command.ProbeID) (drained bool, err error) {
	answers, err := askEach(ctx, p, keys, w.wait.ProbeStream)
	drained = err == nil
	for at := range answers {
		d, empty := answers[at].Drained()
		if w.queues.Probes().empty.record(questions[keys[at]], d, empty); empty {
			w.setDrained(keys[at], d)
		}
		drained = drained && empty
	}
	return drained, err
}

// setDrained records a state in which the client's i-th stream has nothing for it. The client
// is not woken in that state.
func (w *Waiter) setDrained(i int, d command.Drained) {
	w.client.Places[i].Seen = d.Fingerprint
	w.wait.SetLast(i, d.Last)
}
