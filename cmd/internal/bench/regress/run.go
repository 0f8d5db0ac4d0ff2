package regress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/process"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
	"github.com/dynaring/dynaring/cmd/internal/launch"
)

const (
	keys       = 1000 // of each kind
	valueBytes = 100
)

// expand returns the pipeline of a request, whose commands are separated by semicolons. # and % stand for two
// random numbers, and $ for a value. A word with ~ is a list with commas, which is repeated for the next thousand numbers.
func expand(request string, rng *rand.Rand) (commands [][]any) {
	fill := strings.NewReplacer("#", strconv.Itoa(rng.IntN(keys)), "%", strconv.Itoa(rng.IntN(keys)), "$", strings.Repeat("v", valueBytes))
	next := 0
	for command := range strings.SplitSeq(strings.TrimSuffix(fill.Replace(request), ";"), ";") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			if !strings.Contains(word, "~") {
				args = append(args, word)
				continue
			}
			for end := next + 1000; next < end; next++ {
				for part := range strings.SplitSeq(strings.ReplaceAll(word, "~", strconv.Itoa(next)), ",") {
					args = append(args, part)
				}
			}
		}
		commands = append(commands, args)
	}
	return commands
}

// send sends a pipeline, and returns its first error, even one within the reply to EXEC.
func send(ctx context.Context, client *redis.Client, commands ...[]any) error {
	p := client.Pipeline()
	for _, args := range commands {
		p.Do(ctx, args...)
	}
	replies, _ := p.Exec(ctx) // each reply has its error
	for _, reply := range replies {
		nested, _ := reply.(*redis.Cmd).Val().([]any)
		for _, part := range append(nested, reply.Err()) {
			if err, ok := part.(error); ok && !errors.Is(err, redis.Nil) {
				return fmt.Errorf("%s: %w", reply.Args()[0], err)
			}
		}
	}
	return nil
}

// runRound runs the steps that may be worse on a new cluster of each program, and adds their results to all. The clusters
// work at the same time, so that both meet the same noise. In later rounds they take turns at the steps that
// keep the machine busy.
func (s scenario) runRound(ctx context.Context, o measure.Options, programs [2]string, round int, all []turns) error {
	var clusters [2]*system.Cluster
	for side := range clusters {
		o.Binary, o.Members, o.Port = programs[side], s.nodes, o.Port+side*system.Ports
		c := &system.Cluster{Options: o, Args: strings.Fields(s.flags)}
		for i := range s.nodes { // founders need not wait for each other's slots
			c.Args = append(c.Args, "--first-nodes", c.Name(i))
		}
		defer c.Stop()
		clusters[side] = c
	}
	onBoth := func(inTurns bool, do func(side int) error) error {
		var both errgroup.Group
		if inTurns {
			both.SetLimit(1)
		}
		for _, side := range []int{round % 2, 1 - round%2} {
			both.Go(func() error {
				if err := cmp.Or(do(side), ctx.Err()); err != nil {
					return fmt.Errorf("%s: %w", programs[side], err)
				}
				return nil
			})
		}
		return both.Wait()
	}
	err := onBoth(false, func(side int) error { return clusters[side].Grow(ctx, s.nodes) })
	for i, step := range s.steps {
		if err == nil && (round == 0 || all[i].regressions() != nil) {
			err = onBoth(round > 0 && step.pause == 0, func(side int) error {
				r, err := step.run(ctx, clusters[side])
				all[i][side] = append(all[i][side], r)
				return err
			})
		}
	}
	return err
}

func (s step) run(ctx context.Context, c *system.Cluster) (r result, err error) {
	if s.prepare != "" {
		client := load.PatientClient(c.Addr(0))
		defer client.Close()
		for _, command := range expand(s.prepare, rand.New(rand.NewPCG(0, 0))) {
			// On a busy machine, a large write may time out.
			if err := (launch.Poll{Limit: time.Minute, MinPause: time.Second, MaxPause: time.Second}).Until(ctx, func() error { return send(ctx, client, command) }); err != nil {
				return r, err
			}
		}
	}
	nodes := system.System{Nodes: c.Nodes, HTTPAddrs: c.HTTPAddrs()}
	if s.endsNode() { // its counts begin again
		nodes.Nodes, nodes.HTTPAddrs = nodes.Nodes[:s.nodes], nodes.HTTPAddrs[:s.nodes]
	}
	if _, err := nodes.Nodes.Largest(process.ResetPeakMemory); err != nil {
		return r, err
	}
	before, cpuBefore := nodes.Counts(ctx), nodes.Nodes.CPUTime()
	var injecting sync.WaitGroup
	if s.fault != nil {
		injecting.Go(func() { time.Sleep(time.Second); err = s.fault(ctx, c) })
	}
	times, failures := s.runClients(ctx, c)
	injecting.Wait()
	cpu, counts := nodes.Nodes.CPUTime()-cpuBefore, nodes.Counts(ctx).Since(before)
	peak, peakErr := nodes.Nodes.Largest(process.PeakMemory)
	return result{
		figures: [...]float64{float64(len(failures)), counts.Messages, counts.Rows, float64(peak), millis(cpu), millis(times.At(0.5)), millis(times.At(1))},
		failure: cmp.Or(failures...), allFailed: len(failures) == len(times),
	}, cmp.Or(c.Nodes.CheckRunning(), err, peakErr)
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

// endsNode reports whether the fault ends the last node. Requests in flight there may then be uncertain.
func (s step) endsNode() bool { return s.fault != nil && s.nodes < system.Replicas }

func (s step) runClients(ctx context.Context, c *system.Cluster) (times load.Times, failures []error) {
	var mu sync.Mutex
	var clients sync.WaitGroup
	for i := range s.nodes * len(s.requests) {
		clients.Go(func() {
			client, rng := load.PatientClient(c.Addr(i%s.nodes)), rand.New(rand.NewPCG(1, uint64(i)))
			defer client.Close()
			for n := 0; n < s.times && ctx.Err() == nil; n++ {
				time.Sleep(time.Duration((0.5 + rng.Float64()) * float64(s.pause)))
				commands, began := expand(s.requests[i/s.nodes], rng), time.Now()
				err := send(ctx, client, commands...)
				mu.Lock()
				if times = append(times, time.Since(began)); err != nil && !(s.endsNode() && redis.HasErrorPrefix(err, "UNCERTAIN")) {
					failures = append(failures, fmt.Errorf("at %s, %w", c.Name(i%s.nodes), err))
				}
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	slices.Sort(times)
	return times, failures
}
