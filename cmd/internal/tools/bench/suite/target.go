package suite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

const (
	// slowClients is how many connections send a slow row at most, so that a turn does not end long after its time.
	slowClients = 8
	// A fill has a connection for so many of its writes, up to fillClients. Those of few writes are large.
	writesPerClient = 50
	fillClients     = 50
	// fillTries is how often a fill begins: on a busy machine, nodes may take each other for dead.
	fillTries = 3
	// After a fill, a system has to be idle for restPeriod. After restLimit the work goes on anyway.
	restPeriod = 50 * time.Millisecond
	restLimit  = 10 * time.Second
)

// Target is a system that gets rows.
type Target struct {
	*system.System
	options measure.Options
	filled  map[*data]bool
	outside *outside // nil: no tool has run
}

// NewTarget returns a target without data. The options say how to start the Redis that the tools need.
func NewTarget(s *system.System, o measure.Options) *Target {
	return &Target{System: s, options: o, filled: map[*data]bool{}}
}

// Close stops what the target has started, but not its system.
func (t *Target) Close() {
	if t.outside != nil {
		t.outside.Nodes.Stop()
	}
}

// Sender sends one row to one system. As a loader, it ignores the load that it is given.
type Sender interface {
	system.Loader
	// Reset undoes the last turn, if the next one needs that.
	Reset(ctx context.Context) error
	// Send sends at least n requests, with the same keys each time. A tool just runs once.
	Send(ctx context.Context, n int) (load.Result, error)
}

// Prepare writes the data that a row needs, unless the target has them, and returns the row's sender.
func (t *Target) Prepare(ctx context.Context, r Row) (Sender, error) {
	if r.tool != nil {
		return t.prepareTool(ctx, *r.tool)
	}
	servers, err := t.Reach(ctx, r.via)
	if err != nil {
		return nil, err
	}
	if r.Slow {
		servers.Clients = min(servers.Clients, slowClients)
	}
	if t.Program == "" && r.HasStandIn() {
		r.Words, r.Setup = r.standIn, ""
	}
	return commandSender{servers, r.Load}, t.fill(ctx, r.needs...)
}

func (t *Target) fill(ctx context.Context, needs ...*data) error {
	servers, err := t.Reach(ctx, system.PlainPort)
	if err != nil {
		return err
	}
	servers.Addrs, servers.Wait = servers.Addrs[:1], ""
	for _, d := range needs {
		if t.filled[d] || d.own && t.Program == "" {
			continue
		}
		servers.Clients = min(1+d.times/writesPerClient, fillClients)
		for range fillTries {
			if err = servers.Repeat(ctx, d.Singly(), d.times); !errors.As(err, new(load.Refusal)) {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("%.30s: %w", d.Words, err)
		}
		t.filled[d] = true
		t.rest(ctx)
	}
	return nil
}

// rest lets the system finish its background work, which would be charged to the next row.
func (t *Target) rest(ctx context.Context) { _ = t.Nodes.WaitForIdle(ctx, restPeriod, restLimit) }

type commandSender struct {
	load.Servers
	load load.Load
}

func (commandSender) Reset(context.Context) error { return nil }

func (s commandSender) Measure(ctx context.Context, _ load.Load, length time.Duration) (load.Result, error) {
	return s.Servers.Measure(ctx, s.load, length)
}

func (s commandSender) Send(ctx context.Context, n int) (load.Result, error) {
	s.Clients, s.Wait = min(s.Clients, n), "" // the last WAIT can take a second
	return s.Servers.Send(ctx, s.load, n)
}
