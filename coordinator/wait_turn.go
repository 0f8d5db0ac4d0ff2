package coordinator

import (
	"cmp"
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/budget"
)

// This file is how a blocked client chooses the key to pop from, and waits for its turn there
// (invariant: first come, first served). The slot leader's part is [waitq.LeaderSide.Take].

// heldAttempt is an attempt that waits for those of earlier clients.
type heldAttempt struct {
	place  int
	called []int         // the places to try if that one turns out to have nothing
	pause  time.Duration // before it is repeated without a wakeup
}

// The pauses between the attempts of a client that is held back, and not woken.
const (
	minHeldPause = time.Millisecond
	maxHeldPause = 100 * time.Millisecond
)

// awaitTurn arranges for the next attempt of a client that is held back. The leader wakes a queued
// client, whose timer only covers a change of leader. A client that has just arrived backs off
// instead: in the queue it would hold back the next arrival, and a backlog would never be popped
// concurrently again.
func (w *Waiter) awaitTurn(called []int) {
	h := w.held
	h.called, h.pause = called, min(max(2*h.pause, minHeldPause), maxHeldPause)
	if w.queued {
		w.queues.Join(&w.client, []int{h.place}, false)
		h.pause = maxHeldPause
	}
	w.wakeAfter(h.place, h.pause)
}

// pop pops from the first key that has an element for the client. It sets w.held if that is not
// known yet.
func (w *Waiter) pop(ctx context.Context, p *Pipeline, called []int) (reply command.Reply, err error) {
	w.turn.Order = waitq.Popping
	if w.wait.Moves() {
		w.turn.Order = waitq.Moving
	}
	if h := w.held; h != nil && w.queued { // it is pinned
		if reply, err = w.popFirst(ctx, p, []int{h.place}, false); err != nil || w.held != nil || !reply.IsNothing() {
			return reply, err
		}
		if w.timers[h.place].Stop(); w.wait.Keys() == 1 {
			return reply, nil
		}
	}
	switch {
	case !w.queued && len(called) == 1:
		return w.popOnly(ctx, p, called)
	case !w.queued:
		return w.popFirst(ctx, p, called, true)
	}
	// What has woken the client may have filled an earlier key too, whose wakeup is on its way.
	last := called[len(called)-1]
	earlier, err := w.existingKeys(ctx, p, firstPlaces(last))
	if err != nil {
		return reply, err
	}
	return w.popFirst(ctx, p, append(earlier, last), false)
}

// popOnly is the first try of a client with one key. It probes if the key had nothing the last time.
func (w *Waiter) popOnly(ctx context.Context, p *Pipeline, key []int) (command.Reply, error) {
	questions, cache := w.probeIDs(), &w.queues.Probes().empty
	reply, err := w.popFirst(ctx, p, key, len(cache.lookup(questions)) > 0)
	for _, q := range questions {
		cache.record(q, command.Drained{}, err == nil && reply.IsNothing())
	}
	return reply, err
}

// popFirst tries keys one after the other, until one has something or holds the client back. With
// probe, it tries only those that exist.
func (w *Waiter) popFirst(ctx context.Context, p *Pipeline, keys []int, probe bool) (reply command.Reply, err error) {
	if probe {
		keys, err = w.existingKeys(ctx, p, keys)
	}
	before := w.held
	w.held = nil
	for at, i := range keys {
		reply, err = w.attempt(ctx, p, i)
		if err == command.ErrWrongType && w.queued && !w.wait.Moves() { // a key of another type ends no wait
			reply, err = command.Reply{}, nil
		}
		if reply.Held() == waitq.HeldIfLeft && !w.queued && at == len(keys)-1 { // it has nothing else to wait for
			return command.Reply{}, nil
		}
		if reply.Held() != waitq.NotHeld {
			w.held = cmp.Or(before, new(heldAttempt))
			w.held.place = i
		}
		if err != nil || !reply.IsNothing() {
			break
		}
	}
	return reply, err
}

// attempt runs the command on one key.
func (w *Waiter) attempt(ctx context.Context, p *Pipeline, i int) (command.Reply, error) {
	a := w.wait.Attempt(i, w.turn)
	if w.wait.Moves() { // the element is safe in the destination list, even if its reply is lost
		return decoded(p.MultiKey(ctx, w.cmd, a.Request))
	}
	reply, err := w.popOne(ctx, p, a.Request)
	if budget.IsRefusal(err) { // one phase takes less memory
		reply, err = p.MultiKey(ctx, w.cmd, a.Request)
	}
	return decoded(reply, err)
}

// popOne runs an attempt on one key. If that were simply forwarded, the leader could die as the only node that knows
// what it has removed.
func (w *Waiter) popOne(ctx context.Context, p *Pipeline, req command.Request) (reply command.Reply, err error) {
	defer p.Reset()
	if _, err := p.Add(w.cmd, req, p.Env.Now().UnixMilli()); err != nil {
		return reply, err
	}
	o := txn.Options{HideFailover: true, Ticket: w.turn.Ticket}
	if err := p.Transact(ctx, o, func(t *txn.Txn) error { return t.Finish(p.Calls) }); err != nil {
		return reply, err
	}
	c := command.Outcome(p.Calls)
	return c.Reply, c.Err
}
