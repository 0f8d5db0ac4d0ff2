package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// This file measures the CPU cost of workers that block on empty queues.

const (
	idleQueues   = 50
	idleTimeout  = 2 * time.Second
	idleMeasured = 3 * idleTimeout // one measurement
)

// idleCommand is what each worker sends again and again.
type idleCommand struct {
	name string
	args func(worker int) []any
}

func idleCommands() []idleCommand {
	var queues, streams []any
	for i := range idleQueues {
		queues, streams = append(queues, "queue:"+strconv.Itoa(i)), append(streams, idleStream(i))
	}
	seconds, ms := int(idleTimeout.Seconds()), idleTimeout.Milliseconds()
	same := func(parts ...[]any) func(int) []any { return func(int) []any { return slices.Concat(parts...) } }
	return []idleCommand{
		{"BRPOP, all queues", same([]any{"BRPOP"}, queues, []any{seconds})},
		{"BZPOPMIN, all queues", same([]any{"BZPOPMIN"}, queues, []any{seconds})},
		{"BLMPOP, all queues", same([]any{"BLMPOP", seconds, idleQueues}, queues, []any{"LEFT"})},
		{"BLMOVE, one queue each", func(w int) []any {
			return []any{"BLMOVE", queues[w%idleQueues], "taken:" + strconv.Itoa(w), "LEFT", "LEFT", seconds}
		}},
		{"XREAD, all streams", same([]any{"XREAD", "BLOCK", ms, "STREAMS"}, streams, slices.Repeat([]any{"$"}, idleQueues))},
		{"XREADGROUP, all streams", func(w int) []any {
			return slices.Concat([]any{"XREADGROUP", "GROUP", "workers", w, "BLOCK", ms, "STREAMS"}, streams, slices.Repeat([]any{">"}, idleQueues))
		}},
	}
}

func idleStream(i int) string { return "stream:" + strconv.Itoa(i) }

// measureIdle prints the cores that three nodes take together, without workers and with idle ones.
func measureIdle(ctx context.Context, o options) error {
	c := &cluster{options: o, port: o.port}
	defer c.stop()
	if err := c.bootstrap(ctx); err != nil {
		return err
	}
	client := patientClient(c.addr(0))
	defer client.Close()
	for i := range idleQueues {
		if err := client.XGroupCreateMkStream(ctx, idleStream(i), "workers", "$").Err(); err != nil {
			return err
		}
	}
	base, err := c.coresAfter(ctx, idleTimeout)
	if err != nil {
		return err
	}
	rows := [][]string{{fmt.Sprintf("%d workers, %d queues, timeout %v", o.idle, idleQueues, idleTimeout), "cores", "for the workers"}}
	rows = append(rows, []string{"no workers", fmt.Sprintf("%.3f", base), ""})
	for _, command := range idleCommands() {
		cores, err := c.coresWithWorkers(ctx, command)
		if err != nil {
			return fmt.Errorf("%s: %w", command.name, err)
		}
		rows = append(rows, []string{command.name, fmt.Sprintf("%.3f", cores), fmt.Sprintf("%.3f", cores-base)})
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

// coresWithWorkers spreads the workers' starts over one timeout, and measures once each has
// repeated its command.
func (c *cluster) coresWithWorkers(ctx context.Context, command idleCommand) (float64, error) {
	running, stop := context.WithCancel(ctx)
	var workers errgroup.Group
	for w := range c.options.idle {
		workers.Go(func() error {
			client, args := patientClient(c.addr(w%initialNodes)), command.args(w)
			defer client.Close()
			time.Sleep(idleTimeout * time.Duration(w) / time.Duration(c.options.idle))
			for running.Err() == nil {
				if reply, err := client.Do(ctx, args...).Result(); err != redis.Nil {
					return fmt.Errorf("a worker has got %v, %v", reply, err)
				}
			}
			return nil
		})
	}
	cores, err := c.coresAfter(ctx, 2*idleTimeout)
	stop()
	return cores, errors.Join(err, workers.Wait())
}

// coresAfter returns how many cores the nodes take together for idleMeasured, after a pause.
func (c *cluster) coresAfter(ctx context.Context, pause time.Duration) (float64, error) {
	time.Sleep(pause)
	before, err := c.processorSeconds(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	time.Sleep(idleMeasured)
	after, err := c.processorSeconds(ctx)
	return (after - before) / time.Since(began).Seconds(), err
}

// processorSeconds returns the CPU time that the nodes have taken so far.
func (c *cluster) processorSeconds(ctx context.Context) (sum float64, err error) {
	for i := range initialNodes {
		client := patientClient(c.addr(i))
		info, err := client.InfoMap(ctx, "cpu").Result()
		client.Close()
		if err != nil {
			return 0, err
		}
		for _, name := range []string{"used_cpu_user", "used_cpu_sys"} {
			seconds, err := strconv.ParseFloat(info["CPU"][name], 64)
			if err != nil {
				return 0, fmt.Errorf("INFO cpu: %s: %w", name, err)
			}
			sum += seconds
		}
	}
	return sum, nil
}
