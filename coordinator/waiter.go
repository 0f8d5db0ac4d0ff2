package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/waitq"
)

// Lines are where clients wait for keys. *Coordinator has them.
type Lines interface {
	// Arrive returns the ticket of a client that comes now, and may have to wait.
	Arrive() waitq.Ticket
	// Stay has a client wait in some of its places. Where it was called, and has found nothing, it goes on waiting.
	// The news of an idle client may wait a moment for that of others.
	Stay(c *waitq.Client, places []int, idle bool)
	// Leave ends the waiting of a client. It may still be woken for a moment. told is closed when nothing is left to
	// the client any more.
	Leave(c *waitq.Client, idle bool) (told <-chan struct{})
	// Pops returns the pops of this node's waiting clients.
	Pops() *Pops
	// Probes returns what the probes of this node's clients share.
	Probes() *Probes
}

// Waiter is a client that waits until a command finds something. Whoever has made it calls Try at once, and then
// whenever the client is woken, and Leave in the end.
type Waiter struct {
	// Idle may be set before the first Try if the client's last wait has just timed out, and before Leave if this one has.
	// That call then takes a few milliseconds longer, and shares its messages with other idle clients.
	Idle bool

	queues Lines
	cmd    *command.Command
	client waitq.Client
	wait   *command.Blocking
	queued bool // in a line, or in several
	served bool // it has taken an element

	mu    sync.Mutex
	woken []int // in which places it may find something
}

// NewWaiter returns the waiter of a command. It calls wake when Try may find something, on a goroutine where wake
// must not block.
func NewWaiter(lines Lines, cmd *command.Command, wait *command.Blocking, wake func()) *Waiter {
	w := &Waiter{queues: lines, cmd: cmd, wait: wait, woken: make([]int, wait.Keys())}
	w.client.Ticket, w.client.Places = lines.Arrive(), wait.Places()
	for i := range w.woken {
		w.woken[i] = i
	}
	w.client.Wake = func(i int) {
		w.mu.Lock()
		w.woken = append(w.woken, i)
		w.mu.Unlock()
		wake()
	}
	return w
}

// maxLeaveWait is how long a client may wait until nothing is left to it any more.
const maxLeaveWait = 100 * time.Millisecond

// Leave ends the waiting. It returns when nothing is left to the client any more: else its next command would leave that,
// too, and take what comes after it.
func (w *Waiter) Leave(ctx context.Context) {
	if !w.queued {
		return
	}
	told := w.queues.Leave(&w.client, w.Idle)
	if w.served && len(w.client.Places) == 1 { // who keeps the line knows
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxLeaveWait)
	defer cancel()
	select {
	case <-told:
	case <-ctx.Done():
	}
}

// takeWoken returns what is to be tried, in the order of the command's keys.
func (w *Waiter) takeWoken() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	called := w.woken
	w.woken = nil
	slices.Sort(called)
	return slices.Compact(called)
}

// Try carries the command out where it may find something, as any command of the client. ok is false if there is
// nothing, so that the client has to wait. No calls may be planned.
func (w *Waiter) Try(ctx context.Context, p *Pipeline) (reply command.Reply, ok bool, err error) {
	defer func() { w.Idle = false }()
	called := w.takeWoken()
	switch reads := w.wait.ReadsStreams(); {
	case reads && w.queued:
		reply, err = w.readChanged(ctx, p, called)
	case reads:
		reply, err = w.readAll(ctx, p, called)
	case !w.queued && len(called) == 1:
		reply, err = w.popOnly(ctx, p, called)
	default:
		reply, err = w.popFirst(ctx, p, called, len(called) > 1)
	}
	if err != nil || !reply.IsNothing() {
		w.served = err == nil && !w.wait.ReadsStreams()
		return reply, true, err
	}
	w.queues.Stay(&w.client, called, w.Idle)
	w.queued = true
	return reply, false, nil
}

// popOnly is the first try of a client with one key. It probes if the key had nothing the last time.
func (w *Waiter) popOnly(ctx context.Context, p *Pipeline, key []int) (command.Reply, error) {
	questions, cache := w.probeIDs(p), &w.queues.Probes().empty
	reply, err := w.popFirst(ctx, p, key, len(cache.lookup(questions)) > 0)
	for _, q := range questions {
		cache.record(q, command.Drained{}, err == nil && reply.IsNothing())
	}
	return reply, err
}

// popFirst tries keys one after the other, until one has something. With probe, it tries only those that exist.
func (w *Waiter) popFirst(ctx context.Context, p *Pipeline, keys []int, probe bool) (reply command.Reply, err error) {
	if probe {
		keys, err = w.existingKeys(ctx, p, keys)
	}
	for _, i := range keys {
		t := w.wait.Attempt(i, w.client.Ticket)
		if w.cmd.Name == "blmove" || w.cmd.Name == "brpoplpush" { // what they get is kept in another list
			reply, err = decoded(p.MultiKey(ctx, w.cmd, t.Request))
		} else {
			reply, err = decoded(w.queues.Pops().run(ctx, p, w.cmd, &t))
		}
		if err != nil || !reply.IsNothing() {
			break
		}
	}
	return reply, err
}

// decoded decodes a reply that another node may have encoded, and returns an error reply as an error.
func decoded(reply command.Reply, err error) (command.Reply, error) {
	if err == nil {
		reply, err = reply.Decoded()
	}
	if err == nil && reply.Fault() != "" {
		err = reply.Fault()
	}
	return reply, err
}

// readAll is the first try of a client that reads streams: on all of them together.
func (w *Waiter) readAll(ctx context.Context, p *Pipeline, all []int) (reply command.Reply, err error) {
	questions := w.probeIDs(p)
	if drained, err := w.stillDrained(ctx, p, all, questions); drained || err != nil {
		return reply, err
	}
	fromLast := slices.DeleteFunc(slices.Clone(all), func(i int) bool { return !w.wait.FromLast(i) })
	last, err := askEach(ctx, p, fromLast, w.wait.AskLast)
	if err != nil {
		return reply, err
	}
	for at, i := range fromLast {
		w.wait.SetLast(i, last[at].Bytes())
	}
	if reply, err = w.readStreams(ctx, p, byClass, w.wait.NonBlocking); err == nil && reply.IsNothing() && questions != nil {
		_, _ = w.probeStreams(ctx, p, all, questions) // if it fails or finds an entry, the line calls the client
	}
	return reply, err
}

// readChanged reads the streams to which the client was called, until one has something.
func (w *Waiter) readChanged(ctx context.Context, p *Pipeline, called []int) (reply command.Reply, err error) {
	// The leader wakes the client once for each change, and may be the only node that has it yet.
	for _, i := range called {
		reply, err = w.readStreams(ctx, p, atLeader, w.wait.Attempt(i, w.client.Ticket).Request)
		if _, isFault := err.(command.Fault); isFault {
			there, failed := w.existingKeys(ctx, p, []int{i})
			if failed != nil {
				return reply, failed
			}
			reply, err = command.Reply{}, w.wait.WakeError(err, len(there) > 0)
		}
		if err != nil || !reply.IsNothing() {
			break
		}
	}
	return reply, err
}

func (w *Waiter) readStreams(ctx context.Context, p *Pipeline, where placement, req command.Request) (reply command.Reply, err error) {
	m := multiKey{p: p, ctx: ctx, cmd: w.cmd, Request: req, options: askOptions{where: where}}
	reply, err = decoded(m.run())
	if err == nil && !reply.IsNothing() {
		reply = command.Keyed(reply.StreamsOf()...)
	}
	return reply, err
}

// Told returns what the client is told of the reply that Try has got.
func (w *Waiter) Told(got *command.Reply) command.Reply {
	if w.wait.ReadsStreams() {
		return *got
	}
	return got.ClientReply()
}

// GiveBack puts back what Try has got, as the client cannot be told.
func (w *Waiter) GiveBack(ctx context.Context, p *Pipeline, got *command.Reply) error {
	if w.wait.ReadsStreams() {
		return nil // what a consumer has got is pending
	}
	words, ok := command.GiveBackRequest(w.client.Places[0].Key.DB, got)
	if !ok {
		return nil
	}
	_, err := p.Ask(ctx, words)
	return err
}
