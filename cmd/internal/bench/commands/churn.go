package commands

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// This file compares new queues with queues that many elements have passed through. Every queue
// keeps a backlog, because an empty queue is deleted and leaves nothing behind that could slow
// it down.

const (
	churnBacklog = 1_000
	churnBatch   = 100     // elements that one command pushes or pops
	churnStep    = 100_000 // elements that pass on the same connections, well within their time limit
)

// The kinds of queues.
const (
	churnQueue  = "queue"
	churnAway   = "queue, a node away"
	churnStream = "stream"
	churnJobs   = "delayed jobs"
)

// passMany passes churnBatch elements through the old queue.
var passMany = load.NewRequest("old queue, many",
	fmt.Sprintf("LPUSH queue:old%s ; RPOP queue:old %d", strings.Repeat(" @", churnBatch), churnBatch), 1)

// passOne returns the request that passes one element through the new or the old queue or stream.
func passOne(age, kind string) load.Request {
	words := "LPUSH queue:" + age + " @ ; RPOP queue:" + age
	if kind == churnStream {
		words = "XADD stream:" + age + " MAXLEN ~ " + strconv.Itoa(churnBacklog) + " * field @"
	}
	return load.NewRequest(age+" "+kind, words, 1)
}

// Churn compares each kind on a cluster of its own.
func Churn(ctx context.Context, o measure.Options) error {
	for _, kind := range []string{churnQueue, churnAway, churnJobs, churnStream} {
		if o.Only != "" && o.Only != kind {
			continue
		}
		fmt.Printf("\n%s:\n", kind)
		if err := churnQueues(ctx, &system.Cluster{Options: o}, kind); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	return nil
}

func churnQueues(ctx context.Context, c *system.Cluster, kind string) error {
	defer c.Stop()
	if err := c.Bootstrap(ctx); err != nil {
		return err
	}
	s := c.Servers()
	client := load.PatientClient(c.Addr(0))
	defer client.Close()
	for _, age := range []string{"new", "old"} {
		if err := client.RPush(ctx, "queue:"+age, noisy(churnBacklog)...).Err(); err != nil {
			return err
		}
		if err := client.ZAdd(ctx, "jobs:"+age, jobs(2*c.Size+queryRepeats, churnBacklog)...).Err(); err != nil {
			return err
		}
		if err := s.Repeat(ctx, passOne(age, churnStream).Singly(), churnBacklog); err != nil {
			return err
		}
	}
	space, began := system.SpaceOf(c.Dir), time.Now()
	if err := passElements(ctx, c, s, kind); err != nil {
		return err
	}
	took := time.Since(began).Round(time.Second)
	if err := system.WaitFor(ctx, system.StartLimit, func() bool { return system.SettledAt(ctx, c.Addr(0), system.Replicas) }); err != nil {
		return err
	}
	fmt.Printf("%d elements have passed within %v. The three disks have %d MB more.\n", c.Size, took, (system.SpaceOf(c.Dir)-space)>>20)
	if kind == churnJobs {
		return compareQueries(ctx, "a new one", []timedQuery{
			{"a new one", func(i int) error { return passJob(ctx, client, "jobs:new", c.Size+i) }},
			{"the old one", func(i int) error { return passJob(ctx, client, "jobs:old", c.Size+i) }},
		})
	}
	name, _, _ := strings.Cut(kind, ",")
	fmt.Printf("MEMORY USAGE is %d, and %d for a new one.\n", client.MemoryUsage(ctx, name+":old").Val(), client.MemoryUsage(ctx, name+":new").Val())
	return comparePairs(ctx, c, pair{passOne("old", name), passOne("new", name)})
}

// passElements pushes and pops the elements of one kind of old queue. Lists and streams are
// loaded by all clients at once.
func passElements(ctx context.Context, c *system.Cluster, s load.Servers, kind string) (err error) {
	if kind == churnAway {
		c.Nodes[2].Stop()
		s.Addrs = s.Addrs[:2]
	}
	for from, failed := 0, 0; from < c.Size && err == nil && ctx.Err() == nil; from += churnStep {
		switch n := min(churnStep, c.Size-from); kind {
		case churnJobs:
			err = passJobs(ctx, s.Addrs[0], from, n)
		case churnStream:
			err = s.Repeat(ctx, passOne("old", churnStream).Pipelined(), n)
		default:
			err = s.Repeat(ctx, passMany.Singly(), n/churnBatch)
		}
		if err != nil && failed < load.MaxTries { // on a busy machine, nodes may take each other for dead
			fmt.Fprintf(os.Stderr, "after %d elements, %d pass once more: %v\n", from, churnStep, err)
			from, failed, err = from-churnStep, failed+1, nil
		}
	}
	if kind == churnAway && err == nil {
		err = c.Start(2)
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
	client := load.PatientClient(addr)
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
