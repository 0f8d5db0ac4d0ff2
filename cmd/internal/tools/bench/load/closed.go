package load

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
)

const (
	// runLimit ends a connection whose server has stopped answering.
	runLimit = 5 * time.Minute
	// repeatLimit is how long a given number of requests may take.
	repeatLimit = time.Hour
	// fillClients is how many connections prepare a system at least, so that they share its syncs.
	fillClients = 50
)

// Result is what the clients of a closed loop have measured.
type Result struct {
	Times Times // of each pipeline
	// Late is how many requests did not fail, but were answered after the end, or confirmed by no replica.
	Late   int
	Failed int           // requests
	Error  string        // one of the error replies
	Took   time.Duration // all together
	Used   time.Duration // processor time of the clients
	// Connecting is the processor time that Servers.Nodes took before the first request.
	Connecting time.Duration
}

// countRefusal counts an error if it is a refusal, and returns any other.
func (r *Result) countRefusal(err error) error {
	refused, ok := errors.AsType[Refusal](err)
	if !ok {
		return err
	}
	r.Failed, r.Error = r.Failed+1, string(refused)
	return nil
}

// Sent returns how many requests of a load were sent.
func (r Result) Sent(l Load) int { return len(r.Times) * l.Pipeline }

// Rate returns the requests of a load that succeeded in a second.
func (r Result) Rate(l Load) float64 {
	return float64(r.Sent(l)-r.Late-r.Failed) / r.Took.Seconds()
}

// Servers speak the Redis protocol. Connections are spread evenly over their addresses.
type Servers struct {
	Addrs   []string
	Clients int
	Wait    string        // the command that waits for replicas, after each pipeline of writes
	Cluster bool          // each client connects to all addresses, and sends a command to the master of its slot
	TLS     *tls.Config   // nil: the ports are plain
	Nodes   process.Group // for Result.Connecting; may be nil
}

// Fill writes the keys that the requests need.
func (s Servers) Fill(ctx context.Context, requests ...Request) error {
	for _, r := range requests {
		filler, times := r.Fill()
		if err := s.Write(ctx, filler, times); err != nil {
			return err
		}
	}
	return nil
}

// Write sends a write at least n times, for one number after the other. It begins again if any
// fail: on a busy machine, nodes may take each other for dead.
func (s Servers) Write(ctx context.Context, r Request, n int) (err error) {
	s.Clients = max(s.Clients, fillClients)
	for range MaxTries {
		if err = s.Repeat(ctx, r.Pipelined(), n); !errors.As(err, new(Refusal)) {
			break
		}
		fmt.Fprintln(os.Stderr, "a fill has failed:", err)
	}
	return err
}

// Repeat sends a request at least n times, for one number after the other. None may fail.
func (s Servers) Repeat(ctx context.Context, l Load, n int) error {
	return s.sendAll(ctx, l, inOrder(l, n))
}

// Scatter is like Repeat, but the numbers are spread over all that the load has.
func (s Servers) Scatter(ctx context.Context, l Load, n int) error {
	return s.sendAll(ctx, l, inOrder(l, n).scattered(l))
}

// Send is like Scatter, but requests may fail.
func (s Servers) Send(ctx context.Context, l Load, n int) (Result, error) {
	return s.run(ctx, l, inOrder(l, n).scattered(l), repeatLimit)
}

func (s Servers) sendAll(ctx context.Context, l Load, k keys) error {
	r, err := s.run(ctx, l, k, repeatLimit)
	switch {
	case err != nil:
		return err
	case r.Failed > 0:
		return fmt.Errorf("%v: %d requests failed: %w", l, r.Failed, Refusal(r.Error))
	case k.more():
		return fmt.Errorf("%v: only %d requests were answered in %v", l, r.Sent(l), repeatLimit)
	}
	return nil
}

// Measure sends a load with random keys for a time. A load with a Stock takes from its keys in
// the order in which Write adds to them, and ends early rather than find a key empty.
func (s Servers) Measure(ctx context.Context, l Load, length time.Duration) (Result, error) {
	if l.Stock > 0 {
		return s.run(ctx, l, inOrder(l, l.Stock), length)
	}
	return s.run(ctx, l, atRandom(l), length)
}

// run sends a load until the keys or the time are used up. Connecting is not timed.
func (s Servers) run(ctx context.Context, l Load, k keys, length time.Duration) (Result, error) {
	connected, hangUp := context.WithCancel(ctx)
	var subscribers sync.WaitGroup
	defer subscribers.Wait()
	defer hangUp()
	connecting := s.Nodes.CPUTime()
	routers, err := s.connect(connected, l, length, &subscribers)
	if err != nil {
		return Result{}, cmp.Or(ctx.Err(), err)
	}
	connecting = s.Nodes.CPUTime() - connecting
	each := make([]Result, s.Clients)
	began, before := time.Now(), process.CPUTime(os.Getpid())
	var clients errgroup.Group
	for i := range each {
		clients.Go(func() (err error) {
			each[i], err = s.sendPipelines(routers[i], l, k, began.Add(length))
			return err
		})
	}
	err = clients.Wait()
	sum := Result{Took: min(time.Since(began), length), Used: process.CPUTime(os.Getpid()) - before, Connecting: connecting}
	for _, r := range each {
		sum.Times, sum.Late = append(sum.Times, r.Times...), sum.Late+r.Late
		sum.Failed, sum.Error = sum.Failed+r.Failed, cmp.Or(sum.Error, r.Error)
	}
	slices.Sort(sum.Times)
	return sum, cmp.Or(ctx.Err(), err)
}

// sendPipelines sends pipelines in a closed loop: each one when the previous one is answered.
//
// At a given rate, pipelines are due at random times, as in a Poisson process. One that a slow reply has
// held up counts its latency from when it was due, or a stall would show in only one sample (coordinated omission).
func (s Servers) sendPipelines(to router, l Load, k keys, end time.Time) (a Result, err error) {
	pipelines, due := newPipelines(l, s.Wait), time.Now()
	to.end = end
	for err == nil && time.Now().Before(end) && k.more() {
		p := pipelines[len(a.Times)%len(pipelines)]
		p.choose(k.next)
		began := time.Now()
		if l.Rate > 0 {
			due = due.Add(time.Duration(rand.ExpFloat64() * float64(s.Clients*l.Pipeline) / l.Rate * float64(time.Second)))
			began = sleepUntil(due)
		}
		var confirmed bool
		failed := a.Failed
		confirmed, err = to.exchange(p, &a)
		a.Failed = min(a.Failed, failed+l.Pipeline) // a request may have several commands
		took, left := time.Since(began), max(end.Sub(began), 0)
		if took > left || !confirmed {
			a.Late += l.Pipeline - (a.Failed - failed)
		}
		if p.waits {
			took = min(took, left) // as its WAIT ends with the turn
		}
		a.Times = append(a.Times, took)
	}
	return a, err
}

// sleepUntil returns due if that has passed, and otherwise the time of waking: a late timer is not the server's fault.
func sleepUntil(due time.Time) time.Time {
	if left := time.Until(due); left > 0 {
		time.Sleep(left)
		return time.Now()
	}
	return due
}
