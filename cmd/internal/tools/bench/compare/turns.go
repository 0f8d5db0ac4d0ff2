package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// How long a system must be idle until its background work counts as done: after a turn, and after
// it was filled, which leaves more behind. After restLimit the comparison goes on anyway.
const (
	restAfterTurn = 40 * time.Millisecond
	restAfterFill = 200 * time.Millisecond
	restLimit     = 30 * time.Second
)

// comparison is a set of loads that each of some systems gets.
type comparison struct {
	systems  []system.Spec
	loads    []load.Load
	freeze   bool     // each load runs a second time, while a node that has no clients is frozen
	disk     bool     // the tables are kept out of the page cache during turns
	halfLoad bool     // each system gets half the rate that it has reached in a first round
	counts   bool     // the nodes' metrics are read around each turn
	figures  []figure // a table for each
}

// trial is what happens in a turn. It is a row of the tables.
type trial struct {
	load.Load
	frozen, disk, halfLoad, counts bool
}

func (t trial) String() string {
	if t.frozen {
		return t.Load.String() + ", a node frozen"
	}
	return t.Load.String()
}

// print measures the comparison, and prints its tables.
func (c comparison) print(ctx context.Context, o measure.Options) error {
	r, err := c.measure(ctx, o)
	if err == nil {
		r.print(os.Stdout, o, c.figures)
	}
	return err
}

func (c comparison) measure(ctx context.Context, o measure.Options) (*results, error) {
	trials, err := c.selectTrials(o.Loads)
	if err != nil {
		return nil, err
	}
	systems, err := startSystems(ctx, o, c.systems)
	defer func() { nodesOf(systems).Stop() }()
	if err != nil {
		return nil, err
	}
	r, began := &results{systems: systems}, time.Now()
	filled := map[string]int{} // how often each write was sent
	for _, t := range trials {
		if filler, times := t.Fill(); filled[filler.Words] < times {
			if err := fillSystems(ctx, systems, filler, times); err != nil {
				return nil, err
			}
			filled[filler.Words] = times
		}
		row, err := takeRounds(ctx, o, systems, t)
		if err != nil {
			return nil, err
		}
		if err := writeProfiles(ctx, o, systems, t); err != nil {
			return nil, err
		}
		r.rows = append(r.rows, row)
		fmt.Fprintf(os.Stderr, "%v: %s\n", time.Since(began).Round(time.Second), strings.Join(row.cells(rate), " | "))
	}
	for _, s := range systems {
		memory, err := describeMemory(s)
		if err != nil {
			return nil, cmp.Or(s.Nodes.CheckRunning(), err)
		}
		r.memory = append(r.memory, memory)
	}
	return r, nil
}

// selectTrials returns the trials of the loads that are named, or of all if none is.
func (c comparison) selectTrials(names []string) (trials []trial, err error) {
	var known []string
	for _, l := range c.loads {
		known = append(known, l.String())
		if len(names) > 0 && !slices.Contains(names, l.String()) {
			continue
		}
		trials = append(trials, trial{Load: l, disk: c.disk, halfLoad: c.halfLoad, counts: c.counts})
		if c.freeze {
			trials = append(trials, trial{Load: l, frozen: true})
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("-loads: %q is not one of %s", name, strings.Join(known, ","))
		}
	}
	return trials, nil
}

// startSystems starts the systems that are selected and installed. The caller stops those that
// it returns, also after an error.
func startSystems(ctx context.Context, o measure.Options, specs []system.Spec) (all []*system.System, err error) {
	for _, spec := range specs {
		if !strings.Contains(spec.Name, o.Only) {
			continue
		}
		s, err := spec.Start(ctx, o)
		if errors.Is(err, system.ErrMissing) {
			fmt.Fprintf(os.Stderr, "%s is left out: %v; put it in PATH, or run `make -k deps servers` (Kvrocks and a recent Redis need micromamba)\n", spec.Name, err)
			continue
		}
		if err != nil {
			return all, fmt.Errorf("%s: %w", spec.Name, err)
		}
		all = append(all, s)
		o.Port += system.Ports
	}
	if all == nil {
		return nil, fmt.Errorf("-only: no system has %q in its name", o.Only)
	}
	return all, nil
}

func nodesOf(systems []*system.System) (nodes process.Group) {
	for _, s := range systems {
		nodes = append(nodes, s.Nodes...)
	}
	return nodes
}

// fillSystems sends a write to each system, and lets it finish its background work. All at once would
// overload the machine, and a fill in which a request fails begins again.
func fillSystems(ctx context.Context, systems []*system.System, write load.Request, times int) error {
	for _, s := range systems {
		began := time.Now()
		if err := s.Write(ctx, write, times); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		rest(ctx, s, restAfterFill)
		fmt.Fprintf(os.Stderr, "%s is filled for %s in %.1f s\n", s.Name, write.Name, time.Since(began).Seconds())
	}
	return nil
}

// rest waits until a system has finished its background work.
func rest(ctx context.Context, s *system.System, period time.Duration) {
	if err := s.Nodes.WaitForIdle(ctx, period, restLimit); err != nil && ctx.Err() == nil {
		fmt.Fprintf(os.Stderr, "%s is %v, and may slow the next turn down\n", s.Name, err)
	}
}

// takeRounds gives each system a turn in each round. Another system begins each round.
// A mix has a first round that does not count, in which the caches take in its hot keys. At half load
// that round finds the full rates.
func takeRounds(ctx context.Context, o measure.Options, systems []*system.System, t trial) (row, error) {
	r := row{name: t.String(), samples: make([][]sample, len(systems))}
	warmUp, rates := 0, make([]float64, len(systems))
	if t.Mix || t.halfLoad {
		warmUp = 1
	}
	for round := range warmUp + o.Rounds {
		for turn := range systems {
			i := (round + turn) % len(systems)
			others := nodesOf(slices.Concat(systems[:i], systems[i+1:]))
			t.Rate = rates[i]
			sample, err := takeTurn(ctx, systems[i], others, t, o.Turn)
			if err != nil {
				return r, fmt.Errorf("%s, %v: %w", systems[i].Name, t, err)
			}
			if round >= warmUp {
				r.samples[i] = append(r.samples[i], sample)
			} else if t.halfLoad {
				rates[i] = rate.of(sample) / 2
			}
		}
	}
	return r, nil
}

// resetter is a loader that has to undo its last turn before the next.
type resetter interface{ Reset(context.Context) error }

// takeTurn measures a system once, and leaves it at rest and ready for the next turn.
func takeTurn(ctx context.Context, s *system.System, others process.Group, t trial, length time.Duration) (sample, error) {
	if r, ok := s.Loader.(resetter); ok {
		if err := r.Reset(ctx); err != nil {
			return sample{}, err
		}
	}
	release := func() {}
	switch {
	case t.frozen:
		release = s.Nodes[len(s.Nodes)-1:].Freeze()
	case t.disk:
		release = s.KeepTablesOnDisk()
	}
	var before system.Counts
	if t.counts {
		before = s.Counts(ctx)
	}
	io, own, foreign := s.Nodes.IO(), s.Nodes.CPUTime(), others.CPUTime()
	result, err := s.Measure(ctx, t.Load, length)
	foreign = others.CPUTime() - foreign
	if release(); err == nil && t.frozen {
		err = s.WaitUntilReady(ctx)
	}
	if err != nil {
		return sample{}, err
	}
	if result.Failed > 0 {
		fmt.Fprintf(os.Stderr, "%s, %v: %d requests failed: %s\n", s.Name, t, result.Failed, result.Error)
	}
	rest(ctx, s, restAfterTurn)
	taken := sample{load: t.Load, Result: result, servers: s.Nodes.CPUTime() - own - result.Connecting, others: foreign, io: s.Nodes.IO().Since(io)}
	if t.counts {
		taken.counts = s.Counts(ctx).Since(before)
	}
	if t.Stock > 0 {
		err = s.Write(ctx, *t.Filler, result.Sent(t.Load))
		rest(ctx, s, restAfterTurn)
	}
	return taken, err
}
