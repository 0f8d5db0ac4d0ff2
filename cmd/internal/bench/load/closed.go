package load

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/bench/process"
)

const (
	// runLimit ends a connection whose server has stopped answering.
	runLimit = 5 * time.Minute
	// repeatLimit is how long a given number of requests may take.
	repeatLimit = time.Hour
)

// Result is what the clients of a closed loop have measured.
type Result struct {
	Times  Times         // of each pipeline
	Failed int           // requests
	Error  string        // one of the error replies
	Took   time.Duration // all together
	Used   time.Duration // processor time of the clients
}

// Sent returns how many requests of a load were sent.
func (r Result) Sent(l Load) int { return len(r.Times) * l.Pipeline }

// Rate returns the requests of a load that succeeded in a second.
func (r Result) Rate(l Load) float64 { return float64(r.Sent(l)-r.Failed) / r.Took.Seconds() }

// Servers speak the Redis protocol. Connections are spread evenly over their addresses.
type Servers struct {
	Addrs   []string
	Clients int
	Wait    bool        // WAIT for a replica after each pipeline of writes
	TLS     *tls.Config // nil: the ports are plain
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
	for range MaxTries {
		if err = s.Repeat(ctx, r.Pipelined(), n); !errors.As(err, new(refusal)) {
			break
		}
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

func (s Servers) sendAll(ctx context.Context, l Load, k keys) error {
	r, err := s.run(ctx, l, k, repeatLimit)
	switch {
	case err != nil:
		return err
	case r.Failed > 0:
		return fmt.Errorf("%v: %d requests failed: %w", l, r.Failed, refusal(r.Error))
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
	if err := s.loadScript(ctx, l.Script); err != nil {
		return Result{}, err
	}
	conns := make([]net.Conn, s.Clients)
	for i := range conns {
		conn, err := s.dial(ctx, s.Addrs[i%len(s.Addrs)])
		if err != nil {
			return Result{}, err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		conn.SetDeadline(time.Now().Add(length + runLimit))
		conns[i] = conn
	}
	each := make([]Result, len(conns))
	began, before := time.Now(), process.CPUTime(os.Getpid())
	var clients errgroup.Group
	for i, conn := range conns {
		clients.Go(func() (err error) {
			each[i], err = sendPipelines(conn, newPipelines(l, s.Wait), k, began.Add(length))
			return err
		})
	}
	err := clients.Wait()
	sum := Result{Took: time.Since(began), Used: process.CPUTime(os.Getpid()) - before}
	for _, r := range each {
		sum.Times = append(sum.Times, r.Times...)
		sum.Failed, sum.Error = sum.Failed+r.Failed, cmp.Or(sum.Error, r.Error)
	}
	slices.Sort(sum.Times)
	return sum, cmp.Or(ctx.Err(), err)
}

func (s Servers) dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.TLS != nil {
		return (&tls.Dialer{Config: s.TLS}).DialContext(ctx, "tcp", addr)
	}
	return Dial(ctx, "tcp", addr)
}

func (s Servers) loadScript(ctx context.Context, source string) error {
	if source == "" {
		return nil
	}
	c := PatientClient(s.Addrs[0])
	defer c.Close()
	return c.ScriptLoad(ctx, source).Err()
}

// sendPipelines sends pipelines in a closed loop: each one when the previous one is answered.
func sendPipelines(conn io.ReadWriter, pipelines []pipeline, k keys, end time.Time) (a Result, err error) {
	r := bufio.NewReaderSize(conn, 16<<10)
	for time.Now().Before(end) && k.more() {
		p := pipelines[len(a.Times)%len(pipelines)]
		p.choose(k.next)
		began := time.Now()
		if _, err := conn.Write(p.bytes); err != nil {
			return a, err
		}
		for range p.replies {
			err := readReply(r)
			if err == nil {
				continue
			}
			var refused refusal
			if !errors.As(err, &refused) {
				return a, err
			}
			a.Failed++
			a.Error = string(refused)
		}
		a.Times = append(a.Times, time.Since(began))
	}
	return a, nil
}
