package commands

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

const (
	// pairTurn is how long one request of a pair is measured before the other request runs.
	// Flushes, compactions and garbage collection take longer, so they affect both alike.
	pairTurn = 200 * time.Millisecond
	// queryRepeats is how often each timedQuery is sent.
	queryRepeats = 3_000
)

// pair is a request and its baseline.
type pair [2]load.Request

// bootstrapFilled starts the cluster, and writes the keys of GET and of the given requests.
func bootstrapFilled(ctx context.Context, c *system.Cluster, requests ...load.Request) error {
	if err := c.Bootstrap(ctx); err != nil {
		return err
	}
	return c.Servers().Fill(ctx, append(requests, load.Get)...)
}

// comparePairs waits for the background work of earlier writes, and prints a row for each pair.
func comparePairs(ctx context.Context, c *system.Cluster, pairs ...pair) error {
	if err := c.WaitForIdle(ctx); err != nil {
		return err
	}
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	for _, p := range pairs {
		row := []string{p[0].Name, p[1].Name}
		for _, pipeline := range []int{1, load.Depth} {
			rate, ratio, err := comparePair(ctx, c, p, pipeline)
			if err != nil {
				return err
			}
			row = append(row, fmt.Sprintf("%.0f/s", rate), fmt.Sprintf("%.2f", ratio))
		}
		fmt.Fprintln(os.Stderr, strings.Join(row, " | "))
		rows = append(rows, row)
	}
	c.PrintTable(rows)
	return nil
}

// comparePair returns a request's median rate, and the median ratio to its baseline's rate. The
// two are interleaved for the duration of all rounds.
func comparePair(ctx context.Context, c *system.Cluster, p pair, pipeline int) (rate, ratio float64, err error) {
	var rates, ratios []float64
	for round := range max(int(c.AllTurns()/pairTurn), 1) {
		var of [2]float64
		for turn := range p {
			i := (turn + round) % 2 // each inherits the other's background work equally often
			l := load.Load{Request: p[i], Pipeline: pipeline}
			result, err := c.Servers().Measure(ctx, l, pairTurn)
			if err != nil {
				return 0, 0, err
			}
			if result.Failed > 0 {
				fmt.Fprintf(os.Stderr, "%v: %d requests failed: %s\n", l, result.Failed, result.Error)
			}
			of[i] = result.Rate(l)
		}
		rates, ratios = append(rates, of[0]), append(ratios, of[0]/of[1])
	}
	return measure.Median(rates), measure.Median(ratios), nil
}

// timedQuery is a request of one client.
type timedQuery struct {
	name string
	ask  func(i int) error
}

// compareQueries interleaves some requests, and prints the latency of each relative to the one
// named with.
func compareQueries(ctx context.Context, with string, all []timedQuery) error {
	took := make([]load.Times, len(all))
	for i := range queryRepeats {
		for n, a := range all {
			began := time.Now()
			if err := a.ask(i); err != nil {
				return fmt.Errorf("%s: %w", a.name, err)
			}
			took[n] = append(took[n], time.Since(began))
		}
	}
	var least time.Duration
	for n, a := range all {
		slices.Sort(took[n])
		if a.name == with {
			least = took[n].At(0.5)
		}
	}
	for n, a := range all {
		fmt.Printf("%s: %v, %.2f times %s\n", a.name, took[n].At(0.5).Round(time.Microsecond), float64(took[n].At(0.5))/float64(least), with)
	}
	return ctx.Err()
}

// getQuery is the baseline of reads.
func getQuery(ctx context.Context, client *redis.Client) timedQuery {
	return timedQuery{"GET", func(i int) error {
		return client.Get(ctx, fmt.Sprintf("value:%0*d", load.KeyDigits, i%load.Keys)).Err()
	}}
}
