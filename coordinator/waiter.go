package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/line"
)

// Lines are where clients wait for keys. *Coordinator has them.
type Lines interface {
	// Arrive returns the ticket of a client that comes now, and may have to wait.
	Arrive() line.Ticket
	// Stay has a client wait in its i-th place. If it was called there, and has found nothing, it goes on waiting.
	Stay(c *line.Client, i int)
	// Leave ends the waiting of a client. It may still be woken for a moment. told is closed when nothing is left to
	// the client any more.
	Leave(c *line.Client) (told <-chan struct{})
	// Pops returns the pops of this node's waiting clients.
	Pops() *Pops
}

// Waiter is a client that waits until a command finds something. Whoever has made it calls Try at once, and then
// whenever the client is woken, and Leave in the end.
type Waiter struct {
	lines  Lines
	cmd    *command.Command
	client line.Client
	tries  []command.Try
	stays  bool          // in a line, or in several
	served bool          // it has got something
	reads  *command.Wait // of clients that read streams; first: they have not looked yet
	first  bool

	mu     sync.Mutex
	called []int // which tries may find something
}

// NewWaiter returns the waiter of a command. It calls wake when Try may find something, on a goroutine where wake
// must not block.
func NewWaiter(lines Lines, cmd *command.Command, wait *command.Wait, wake func()) *Waiter {
	w := &Waiter{lines: lines, cmd: cmd}
	w.client.Ticket = lines.Arrive()
	w.tries = wait.Tries(w.client.Ticket)
	if wait.Reads() {
		w.reads, w.first = wait, true
	}
	for i := range w.tries {
		w.client.Places = append(w.client.Places, line.Place{Key: w.tries[i].Key, Want: w.tries[i].Want})
		w.called = append(w.called, i)
	}
	w.client.Wake = func(i int) {
		w.mu.Lock()
		w.called = append(w.called, i)
		w.mu.Unlock()
		wake()
	}
	return w
}

// maxLeave is how long a client may wait until nothing is left to it any more.
const maxLeave = 100 * time.Millisecond

// Leave ends the waiting. It returns when nothing is left to the client any more: else its next command would leave that,
// too, and take what comes after it.
func (w *Waiter) Leave(ctx context.Context) {
	if !w.stays {
		return
	}
	told := w.lines.Leave(&w.client)
	if w.served && len(w.tries) == 1 { // who keeps the line knows
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxLeave)
	defer cancel()
	select {
	case <-told:
	case <-ctx.Done():
	}
}

// take returns what is to be tried, in the order of the command's keys.
func (w *Waiter) take() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	called := w.called
	w.called = nil
	slices.Sort(called)
	return slices.Compact(called)
}

// Try carries the command out where it may find something, as any command of the client. ok is false if there is
// nothing, so that the client has to wait. No calls may be planned.
func (w *Waiter) Try(ctx context.Context, p *Pipeline) (reply command.Reply, ok bool, err error) {
	called := w.take()
	if w.reads != nil {
		return w.read(ctx, p, called)
	}
	there, err := w.exist(ctx, p, called)
	for at, i := range called {
		if err == nil && there[at] {
			reply, err = w.try(ctx, p, &w.tries[i])
		}
		if err == nil {
			reply, err = reply.Decoded()
		}
		if err == nil && reply.Fault() != "" {
			err = reply.Fault()
		}
		if err != nil || !reply.IsNothing() {
			w.served = err == nil
			return reply, true, err
		}
	}
	for _, i := range called {
		w.lines.Stay(&w.client, i)
	}
	w.stays = true
	return reply, false, nil
}

// try carries the command out on one key.
func (w *Waiter) try(ctx context.Context, p *Pipeline, t *command.Try) (command.Reply, error) {
	if w.cmd.Name == "blmove" || w.cmd.Name == "brpoplpush" { // what they get is kept in another list
		return p.Several(ctx, w.cmd, t.Words)
	}
	return w.lines.Pops().do(ctx, p, w.cmd, t)
}

// read is Try for clients that read streams: first all of them, and then the one that has changed.
func (w *Waiter) read(ctx context.Context, p *Pipeline, called []int) (reply command.Reply, ok bool, err error) {
	if w.first {
		if ask := w.reads.AskLast(); len(ask) > 0 {
			last, err := p.Ask(ctx, ask...)
			if err != nil {
				return reply, true, err
			}
			w.reads.Last(last)
			w.tries = w.reads.Tries(w.client.Ticket)
		}
		reply, err = w.look(ctx, p, w.reads.AtOnce)
		if w.first = false; err != nil || !reply.IsNothing() {
			return reply, true, err
		}
	} else {
		p.atLeaders = true // a leader calls once for each change, and may be the only node that has it yet
		defer func() { p.atLeaders = false }()
		for _, i := range called {
			t := &w.tries[i]
			reply, err = w.look(ctx, p, t.Words)
			if _, isFault := err.(command.Fault); isFault {
				there, failed := p.Ask(ctx, command.Words{DB: t.Key.DB, Args: [][]byte{[]byte("exists"), []byte(t.Key.Name)}})
				if failed != nil {
					return reply, true, failed
				}
				err = w.reads.Woken(err, there[0].Int() > 0)
			}
			if err != nil || !reply.IsNothing() {
				return reply, true, err
			}
		}
	}
	for _, i := range called {
		w.lines.Stay(&w.client, i)
	}
	w.stays = true
	return reply, false, nil
}

func (w *Waiter) look(ctx context.Context, p *Pipeline, words command.Words) (reply command.Reply, err error) {
	if reply, err = p.Several(ctx, w.cmd, words); err == nil {
		reply, err = reply.Decoded()
	}
	if err == nil && reply.Fault() != "" {
		err = reply.Fault()
	}
	if err == nil && !reply.IsNothing() {
		reply = command.Keyed(reply.StreamsOf()...)
	}
	return reply, err
}

// Told returns what the client is told of the reply that Try has got.
func (w *Waiter) Told(got *command.Reply) command.Reply {
	if w.reads != nil {
		return *got
	}
	return got.Told()
}

// exist reports which of several keys exist, so that only those are tried.
func (w *Waiter) exist(ctx context.Context, p *Pipeline, tries []int) (there []bool, err error) {
	if there = make([]bool, len(tries)); len(there) == 1 {
		there[0] = true
		return there, nil
	}
	asks := make([]command.Words, len(tries))
	for at, i := range tries {
		t := &w.tries[i]
		asks[at] = command.Words{DB: t.Key.DB, Args: [][]byte{[]byte("exists"), []byte(t.Key.Name)}}
	}
	answers, err := p.Ask(ctx, asks...)
	for i := range answers {
		there[i] = answers[i].Int() > 0
	}
	return there, err
}

// GiveBack puts back what Try has got, as the client cannot be told.
func (w *Waiter) GiveBack(ctx context.Context, p *Pipeline, got *command.Reply) error {
	if w.reads != nil {
		return nil // what a consumer has got is pending
	}
	words, ok := command.GiveBackWords(w.client.Places[0].Key.DB, got)
	if !ok {
		return nil
	}
	_, err := p.Ask(ctx, words)
	return err
}
