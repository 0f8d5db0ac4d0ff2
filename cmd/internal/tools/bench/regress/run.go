package regress

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// warmUp is how long new nodes may take more round trips than usual.
const warmUp = 5 * time.Second

// withHosts calls run with a host for each node, or with none if the scenario has no delays.
func (s scenario) withHosts(ctx context.Context, run func(context.Context, []*netlab.Host) error) error {
	if s.roundTrip == 0 {
		return run(ctx, nil)
	}
	return system.WithLab(ctx, s.nodes, func(ctx context.Context, lab *netlab.Lab) error {
		lab.Between(lab.Hosts, lab.Hosts, netlab.Condition{Delay: s.roundTrip / 2})
		lab.Between(lab.Hosts, lab.Hosts[s.nodes-1:], netlab.Condition{Delay: (s.roundTrip + s.lag) / 2})
		return run(ctx, lab.Hosts)
	})
}

// runRound runs the steps that may be worse on a new cluster of each program, and adds their results to all. The clusters
// work at the same time, so that both meet the same noise. In later rounds they take turns at the steps that
// keep the machine busy.
func (s scenario) runRound(ctx context.Context, o measure.Options, hosts []*netlab.Host, programs [2]string, round int, all []turns) error {
	var clusters [2]*system.Cluster
	var targets [2]*suite.Target
	common := o // so that the tools of both programs work with the same release of Redis
	for side := range clusters {
		o.Beside = programs[:1]
		o.Binary, o.Members, o.Hosts, o.Port = programs[side], s.nodes, hosts, o.Port+side*system.Ports
		c := &system.Cluster{Options: o, Args: strings.Fields(s.flags)}
		c.Args = append(c.Args, "--addr-mode", "both") // for findLedTags
		for i := range s.nodes {                       // founders need not wait for each other's slots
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
	err := onBoth(false, func(side int) error { return s.startCluster(ctx, clusters[side]) })
	for side, c := range clusters {
		targets[side] = suite.NewTarget(c.System(), common)
		defer targets[side].Close()
	}
	if err == nil && s.roundTrip > 0 {
		time.Sleep(warmUp)
	}
	for i, step := range s.steps {
		if err == nil && (round == 0 || all[i].regressions() != nil) {
			err = onBoth(round > 0 && step.pause == 0 && step.fault == nil, func(side int) error {
				r, err := step.run(ctx, clusters[side], targets[side])
				all[i][side] = append(all[i][side], r)
				return err
			})
		}
	}
	return err
}

func (s scenario) startCluster(ctx context.Context, c *system.Cluster) error {
	if !s.mixed {
		return c.Grow(ctx, s.nodes)
	}
	for i := range s.nodes { // the old program could not open a directory that the new one has made
		if err := startOldProgram(c, i); err != nil {
			return err
		}
	}
	if err := c.Grow(ctx, s.nodes); err != nil {
		return err
	}
	for i := 1; i < s.nodes; i++ {
		c.Nodes[i].Stop()
		if err := c.Start(i); err != nil {
			return err
		}
	}
	return c.Grow(ctx, s.nodes)
}

// prepareKeys sends the request that is not measured, and returns the result of findLedTags for the first node.
func (s step) prepareKeys(ctx context.Context, c *system.Cluster) (tags *strings.Replacer, err error) {
	client := load.PatientClient(c.Addr(0))
	defer client.Close()
	// On a busy machine, a large write may time out, and a node may be ejected for a while.
	retry := launch.Poll{Limit: time.Minute, MinPause: time.Second, MaxPause: time.Second}
	for _, command := range expand(s.prepare, 0, rand.New(rand.NewPCG(0, 0))) {
		if err := retry.Until(ctx, func() error { return s.send(ctx, client, command) }); err != nil {
			return nil, err
		}
	}
	err = retry.Until(ctx, func() (err error) {
		tags, err = findLedTags(ctx, client)
		return err
	})
	return tags, err
}

func (s step) run(ctx context.Context, c *system.Cluster, target *suite.Target) (r result, err error) {
	if s.mustRecover {
		return s.runRecovery(ctx, c)
	}
	tags, err := s.prepareKeys(ctx, c)
	if err != nil {
		return r, err
	}
	if s.row != nil {
		if s.work, err = prepareRow(ctx, target, *s.row); err != nil {
			return r, err
		}
	}
	nodes := system.System{Nodes: c.Nodes, HTTPAddrs: c.HTTPAddrs()}
	if s.endsNode { // its counts begin again
		nodes.Nodes, nodes.HTTPAddrs = nodes.Nodes[:len(c.Nodes)-1], nodes.HTTPAddrs[:len(c.Nodes)-1]
	}
	if _, err := nodes.Nodes.Largest(process.ResetPeakMemory); err != nil {
		return r, err
	}
	before, cpuBefore := nodes.Counts(ctx), nodes.Nodes.CPUTime()
	var injecting sync.WaitGroup
	if s.fault != nil {
		injecting.Go(func() { time.Sleep(time.Second); err = s.fault(ctx, c) })
	}
	clients, rivals := s.runClients(ctx, c, tags)
	injecting.Wait()
	cpu, counts := nodes.Nodes.CPUTime()-cpuBefore, nodes.Counts(ctx).Since(before)
	peak, peakErr := nodes.Nodes.Largest(process.PeakMemory)
	if s.rivals != nil || s.leavesWorkUndone {
		cpu, counts = 0, system.Counts{}
	}
	if s.fault != nil { // it has hit the rivals' own node
		rivals = outcome{}
	}
	times, failures := clients.times, slices.Concat(clients.failures, rivals.failures)
	return result{
		figures: [...]float64{
			float64(len(failures)), counts.Messages, counts.Rows, float64(peak), millis(cpu),
			millis(times.At(0.5)), millis(times.Mean()), millis(times.At(1)), millis(rivals.times.Mean()),
		},
		failure: cmp.Or(failures...), allFailed: len(clients.failures) == len(times),
	}, cmp.Or(c.Nodes.CheckRunning(), err, peakErr)
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

// outcome is what a group of clients has seen.
type outcome struct {
	times    load.Times
	failures []error
}

// add records a request that has begun at some time, and has just ended.
func (o *outcome) add(began time.Time, err error) {
	if o.times = append(o.times, time.Since(began)); err != nil {
		o.failures = append(o.failures, err)
	}
}

func (s step) runClients(ctx context.Context, c *system.Cluster, tags *strings.Replacer) (clients, rivals outcome) {
	if s.work != nil {
		return s.work(ctx, c), outcome{}
	}
	var done atomic.Bool
	var competing sync.WaitGroup
	competing.Go(func() { rivals = s.runGroup(ctx, c, tags, s.rivals, func(int) bool { return !done.Load() }) })
	clients = s.runGroup(ctx, c, tags, s.clients, func(sent int) bool { return sent < s.times })
	done.Store(true)
	competing.Wait()
	return clients, rivals
}

// runGroup has each client repeat its request as long as more says so.
func (s step) runGroup(ctx context.Context, c *system.Cluster, tags *strings.Replacer, group []client, more func(sent int) bool) (o outcome) {
	var mu sync.Mutex
	var running sync.WaitGroup
	for i, member := range group {
		running.Go(func() {
			node, request := member.node%c.Members, tags.Replace(member.request)
			conn, rng := load.PatientClient(c.Addr(node)), rand.New(rand.NewPCG(uint64(len(group)), uint64(i)))
			defer conn.Close()
			conn.Ping(ctx) // connecting is not timed; if it fails, the first request tries again
			for sent := 0; more(sent) && ctx.Err() == nil; sent++ {
				time.Sleep(time.Duration((0.5 + rng.Float64()) * float64(s.pause)))
				commands, began := expand(request, i, rng), time.Now()
				err := s.send(ctx, conn, commands...)
				if err != nil {
					err = fmt.Errorf("at %s, %w", c.Name(node), err)
				}
				mu.Lock()
				o.add(began, err)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	slices.Sort(o.times)
	return o
}
