package coordinator

import (
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/waitq"
)

// This file is the backoff of clients that arrive while earlier ones are being served. Their attempts lock the key's
// slot, and so delay the client whose turn it is. In a long burst, one of them therefore polls for all at its node.

// The pauses between the attempts of such a client. From minSharedPause on, it polls for the others.
const (
	minHeldPause   = time.Millisecond
	minSharedPause = 16 * time.Millisecond
	maxHeldPause   = 100 * time.Millisecond
)

// pollKey is what clients have in common that wait for the same event.
type pollKey struct {
	key waitq.Key
	why waitq.Hold
}

// sharedPoll is the attempts of one client, for whose end others wait.
type sharedPoll struct {
	pollKey
	followers []func() // wake them; guarded by sharedPolls.mu
}

// sharedPolls are the polls that are under way at a node. The zero value has none.
type sharedPolls struct {
	mu    sync.Mutex
	byKey map[pollKey]*sharedPoll
}

// followOrBegin has wake called at the end of a key's poll. If there is none, it begins one if it may, and returns that.
func (s *sharedPolls) followOrBegin(k pollKey, wake func(), mayBegin bool) (begun *sharedPoll, follows bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.byKey[k]; p != nil {
		p.followers = append(p.followers, wake)
		return nil, true
	}
	if !mayBegin {
		return nil, false
	}
	if s.byKey == nil {
		s.byKey = map[pollKey]*sharedPoll{}
	}
	s.byKey[k] = &sharedPoll{pollKey: k}
	return s.byKey[k], false
}

// end ends a poll, and wakes its followers.
func (s *sharedPolls) end(p *sharedPoll) {
	s.mu.Lock()
	delete(s.byKey, p.pollKey)
	s.mu.Unlock()
	for _, wake := range p.followers {
		wake()
	}
}

// backOff arranges for the next attempt of a client that is held back, and not queued.
func (w *Waiter) backOff() {
	h, place := w.held, w.held.place
	h.pause = min(max(2*h.pause, minHeldPause), maxHeldPause)
	if k := (pollKey{w.client.Places[place].Key, h.why}); w.poll == nil || w.poll.pollKey != k {
		w.endPoll()
		begun, follows := w.queues.Probes().polls.followOrBegin(k, func() { w.client.Wake(place) }, h.pause >= minSharedPause)
		if w.poll = begun; follows {
			return
		}
	}
	w.wakeAfter(place, h.pause)
}

// endPoll lets the clients for which w has polled make their own attempts.
func (w *Waiter) endPoll() {
	if w.poll != nil {
		w.queues.Probes().polls.end(w.poll)
		w.poll = nil
	}
}
