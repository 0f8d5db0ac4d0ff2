package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// The settings of a refill: enough data to take some seconds, and a moderate client load that
// leaves the machine spare capacity.
const (
	refillPort  = 7300
	refillKeys  = 200_000
	refillValue = 512  // bytes
	refillRate  = 2000 // requests a second
	refillQuiet = 5 * time.Second
)

// refillModes are the ways for background work to behave.
var refillModes = []struct {
	name string
	args []string
}{
	{"with the controller", nil},
	{"without", []string{"--background-p99", "off"}},
}

// refill measures client latency while a node that lost its disk is refilled, with and without
// the pacing of background work.
func refill(ctx context.Context, o options) error {
	rows := [][]string{{"", "quiet p50", "quiet p99", "refill p50", "refill p99", "refill p99.9", "refilled in"}}
	cells := make([][][]time.Duration, len(refillModes)) // by mode and column, one a round
	for round := range o.rounds {
		for i, mode := range refillModes {
			r, err := refillOnce(ctx, o, mode.args)
			if err != nil {
				return fmt.Errorf("%s: %w", mode.name, err)
			}
			cells[i] = append(cells[i], r)
			fmt.Fprintf(os.Stderr, "round %d, %s: %v\n", round+1, mode.name, r)
		}
	}
	for i, mode := range refillModes {
		row := []string{mode.name}
		for column := range len(rows[0]) - 1 {
			figures := make([]time.Duration, 0, o.rounds)
			for _, r := range cells[i] {
				figures = append(figures, r[column])
			}
			slices.Sort(figures)
			row = append(row, figures[len(figures)/2].Round(10*time.Microsecond).String())
		}
		rows = append(rows, row)
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

// refillOnce returns the figures of one row.
func refillOnce(ctx context.Context, o options, args []string) (row []time.Duration, err error) {
	c := &cluster{options: o, port: refillPort, args: args}
	defer c.stop()
	if err := c.bootstrap(ctx); err != nil {
		return nil, err
	}
	if err := fill(ctx, c.addr, refillKeys, refillValue); err != nil {
		return nil, err
	}
	if err := waitFor(ctx, startLimit, func() bool { return settledAt(ctx, c.addr(0), initialNodes) }); err != nil {
		return nil, err
	}
	const wiped = initialNodes - 1
	load := steadyLoad{
		connect: func(client int) redis.UniversalClient { return nodeClient(c.addr(client % wiped)) },
		keys:    refillKeys, value: refillValue, rate: refillRate,
	}
	quiet := load.measure(ctx, func() error { time.Sleep(refillQuiet); return nil })
	c.nodes[wiped].Process.Kill()
	c.nodes[wiped].Wait()
	if err := os.RemoveAll(c.data(wiped)); err != nil {
		return nil, err
	}
	began := time.Now()
	during := load.measure(ctx, func() error {
		if err := c.start(wiped); err != nil {
			return err
		}
		return waitFor(ctx, startLimit, func() bool { return owns(ctx, c.addr(wiped), initialNodes) })
	})
	took := time.Since(began)
	if err := errors.Join(quiet.err, during.err); err != nil {
		return nil, err
	}
	return []time.Duration{quiet.all.at(0.5), quiet.all.at(0.99), during.all.at(0.5), during.all.at(0.99), during.all.at(0.999), took}, nil
}
