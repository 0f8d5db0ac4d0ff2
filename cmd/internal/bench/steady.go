package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// A steady load has a fixed rate that leaves the machine spare capacity.
const (
	steadyClients = 8
	steadyWrites  = 4 // the number of requests per write
)

// steadyLoad is clients that send requests at a steady rate.
type steadyLoad struct {
	connect func(client int) redis.UniversalClient
	keys    int
	value   int // bytes
	rate    int // requests a second
}

// nodeClient returns a client of one node that never retries.
func nodeClient(addr string) redis.UniversalClient {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, Protocol: 2})
}

// times are latencies, sorted in ascending order.
type times []time.Duration

func (t times) at(q float64) time.Duration {
	if len(t) == 0 {
		return 0
	}
	return t[min(len(t)-1, int(q*float64(len(t))))]
}

func (t times) mean() time.Duration {
	var sum time.Duration
	for _, d := range t {
		sum += d
	}
	return sum / time.Duration(max(len(t), 1))
}

// measured is what the clients of a load have seen.
type measured struct {
	reads, writes, all times
	failed             int   // requests
	err                error // of the function that ran meanwhile
}

// sum merges several measurements.
func sum(all []measured) (m measured) {
	for _, one := range all {
		m.reads, m.writes = append(m.reads, one.reads...), append(m.writes, one.writes...)
		m.failed += one.failed
	}
	slices.Sort(m.reads)
	slices.Sort(m.writes)
	m.all = slices.Concat(m.reads, m.writes)
	slices.Sort(m.all)
	return m
}

// measure runs the load while during runs.
func (l steadyLoad) measure(ctx context.Context, during func() error) (m measured) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	each := make([]measured, steadyClients)
	var clients sync.WaitGroup
	for i := range each {
		clients.Go(func() { each[i] = l.client(ctx, i) })
	}
	err := during()
	cancel()
	clients.Wait()
	m = sum(each)
	m.err = err
	return m
}

func (l steadyLoad) client(ctx context.Context, number int) (m measured) {
	c := l.connect(number)
	defer c.Close()
	rng := rand.New(rand.NewPCG(1, uint64(number)))
	value := make([]byte, l.value)
	tick := time.NewTicker(time.Second * steadyClients / time.Duration(l.rate))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return m
		case <-tick.C:
		}
		key, write, began := keyOf(rng.IntN(l.keys)), rng.IntN(steadyWrites) == 0, time.Now()
		var err error
		if write {
			err = c.Set(context.Background(), key, value, 0).Err()
		} else {
			err = c.Get(context.Background(), key).Err()
		}
		took := time.Since(began)
		switch {
		case err != nil && !errors.Is(err, redis.Nil):
			m.failed++
		case write:
			m.writes = append(m.writes, took)
		default:
			m.reads = append(m.reads, took)
		}
	}
}

// The load for comparing clusters, or ways to route requests.
const (
	steadyKeys  = 100_000
	steadyValue = 100  // bytes
	steadyRate  = 1000 // requests a second
)

// latencies are the statistics that are compared.
var latencies = []func(measured) time.Duration{
	func(m measured) time.Duration { return m.reads.mean() },
	func(m measured) time.Duration { return m.reads.at(0.999) },
	func(m measured) time.Duration { return m.writes.mean() },
	func(m measured) time.Duration { return m.writes.at(0.999) },
}

// measureInterleaved loads the candidates alternately, each for length, so that drift in the
// machine's speed affects them alike. It returns a table, and each candidate's measurement of
// each round.
func measureInterleaved(ctx context.Context, rounds int, length time.Duration, names []string, connect []func(client int) redis.UniversalClient) (rows [][]string, byRound [][]measured, err error) {
	byRound = make([][]measured, len(names))
	for round := range rounds {
		for i, name := range names {
			load := steadyLoad{connect: connect[i], keys: steadyKeys, value: steadyValue, rate: steadyRate}
			m := load.measure(ctx, func() error { time.Sleep(length); return ctx.Err() })
			if m.err != nil {
				return nil, nil, m.err
			}
			fmt.Fprintf(os.Stderr, "round %d, %s\n", round+1, strings.Join(latencyRow(name, m), " | "))
			byRound[i] = append(byRound[i], m)
		}
	}
	rows = [][]string{{"", "reads, average", "reads, p99.9", "writes, average", "writes, p99.9", "failed"}}
	for i, name := range names {
		rows = append(rows, latencyRow(name, sum(byRound[i])))
	}
	return rows, byRound, nil
}

func latencyRow(name string, m measured) []string {
	row := []string{name}
	for _, of := range latencies {
		row = append(row, fmt.Sprintf("%.2f ms", of(m).Seconds()*1000))
	}
	return append(row, fmt.Sprint(m.failed))
}
