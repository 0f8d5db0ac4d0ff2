package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file compares new queues with queues that many elements have passed through. Every queue
// keeps a backlog, because an empty queue is deleted and leaves nothing behind that could slow
// it down.

const (
	churnPort    = 7900
	churnBacklog = 1_000
	churnBatch   = 100     // elements that one command pushes or pops
	churnStep    = 100_000 // elements that pass on the same connections, well within loadLimit
)

// The kinds of queues.
const (
	churnQueue  = "queue"
	churnAway   = "queue, a node away"
	churnStream = "stream"
	churnJobs   = "delayed jobs"
)

func init() {
	requests["old queue, many"] = request{fmt.Sprintf("LPUSH queue:old%s ; RPOP queue:old %d", strings.Repeat(" @", churnBatch), churnBatch), 1}
	for _, age := range []string{"new", "old"} {
		requests[age+" queue"] = request{"LPUSH queue:" + age + " @ ; RPOP queue:" + age, 1}
		requests[age+" stream"] = request{"XADD stream:" + age + " MAXLEN ~ " + strconv.Itoa(churnBacklog) + " * field @", 1}
	}
}

// compareChurned compares each kind on a cluster of its own.
func compareChurned(ctx context.Context, o options) error {
	for _, kind := range []string{churnQueue, churnAway, churnJobs, churnStream} {
		if o.only != "" && o.only != kind {
			continue
		}
		fmt.Printf("\n%s:\n", kind)
		if err := churn(ctx, &cluster{options: o, port: churnPort}, kind); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	return nil
}

func churn(ctx context.Context, c *cluster, kind string) error {
	defer c.stop()
	if err := c.bootstrap(ctx); err != nil {
		return err
	}
	s := respServers{addrs: []string{c.addr(0), c.addr(1), c.addr(2)}, clients: c.clients}
	client := patientClient(c.addr(0))
	defer client.Close()
	for _, age := range []string{"new", "old"} {
		if err := client.RPush(ctx, "queue:"+age, noisy(churnBacklog)...).Err(); err != nil {
			return err
		}
		if err := client.ZAdd(ctx, "jobs:"+age, jobs(2*c.passed+scoresAsked, churnBacklog)...).Err(); err != nil {
			return err
		}
		if err := s.repeat(load{age + " stream", 1}, churnBacklog); err != nil {
			return err
		}
	}
	space, began := spaceOf(c.dir), time.Now()
	if err := passElements(ctx, c, s, kind); err != nil {
		return err
	}
	took := time.Since(began).Round(time.Second)
	if err := waitFor(ctx, startLimit, func() bool { return settledAt(ctx, c.addr(0), initialNodes) }); err != nil {
		return err
	}
	fmt.Printf("%d elements have passed within %v. The three disks have %d MB more.\n", c.passed, took, (spaceOf(c.dir)-space)>>20)
	if kind == churnJobs {
		return compareQueries(ctx, "a new one", []timedQuery{
			{"a new one", func(i int) error { return passJob(ctx, client, "jobs:new", c.passed+i) }},
			{"the old one", func(i int) error { return passJob(ctx, client, "jobs:old", c.passed+i) }},
		})
	}
	name, _, _ := strings.Cut(kind, ",")
	fmt.Printf("MEMORY USAGE is %d, and %d for a new one.\n", client.MemoryUsage(ctx, name+":old").Val(), client.MemoryUsage(ctx, name+":new").Val())
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	rows, err := s.comparePairs(ctx, c.options, [][2]string{{"old " + name, "new " + name}}, rows)
	printTable(os.Stdout, rows, c.markdown)
	return err
}

// passElements pushes and pops the elements of one kind of old queue. Lists and streams are
// loaded by all clients at once.
func passElements(ctx context.Context, c *cluster, s respServers, kind string) (err error) {
	if kind == churnAway {
		stopProcess(c.nodes[2])
		c.nodes[2], s.addrs = nil, s.addrs[:2]
	}
	for from, failed := 0, 0; from < c.passed && err == nil && ctx.Err() == nil; from += churnStep {
		switch n := min(churnStep, c.passed-from); kind {
		case churnJobs:
			err = passJobs(ctx, s.addrs[0], from, n)
		case churnStream:
			err = s.repeat(load{"old stream", 16}, n)
		default:
			err = s.repeat(load{"old queue, many", 1}, n/churnBatch)
		}
		if err != nil && failed < fillTries { // on a busy machine, nodes may take each other for dead
			fmt.Fprintf(os.Stderr, "after %d elements, %d pass once more: %v\n", from, churnStep, err)
			from, failed, err = from-churnStep, failed+1, nil
		}
	}
	if kind == churnAway && err == nil {
		err = c.start(2)
	}
	return err
}

// jobs returns n jobs with consecutive due times, starting at from.
func jobs(from, n int) []redis.Z {
	all := make([]redis.Z, n)
	for i := range all {
		all[i] = redis.Z{Score: float64(from + i), Member: from + i}
	}
	return all
}

// passJobs adds n jobs to the old queue and takes them out again, many at a time.
func passJobs(ctx context.Context, addr string, from, n int) error {
	client := patientClient(addr)
	defer client.Close()
	for end := from + n; from < end; from += scoresBatch {
		if err := client.ZAdd(ctx, "jobs:old", jobs(from, scoresBatch)...).Err(); err != nil {
			return err
		}
		if err := client.ZRemRangeByScore(ctx, "jobs:old", "-inf", strconv.Itoa(from+scoresBatch)).Err(); err != nil {
			return err
		}
	}
	return nil
}

// passJob adds one job to a queue and takes one out.
func passJob(ctx context.Context, client *redis.Client, queue string, i int) error {
	if err := client.ZAdd(ctx, queue, jobs(i, 1)...).Err(); err != nil {
		return err
	}
	due, err := client.ZRangeArgs(ctx, redis.ZRangeArgs{Key: queue, Start: "-inf", Stop: i, ByScore: true, Count: 1}).Result()
	if err == nil && len(due) != 1 {
		err = fmt.Errorf("%s has %d jobs that are due, and should have one", queue, len(due))
	}
	if err != nil {
		return err
	}
	return client.ZRem(ctx, queue, due[0]).Err()
}
