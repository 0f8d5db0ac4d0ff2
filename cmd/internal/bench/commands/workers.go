package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// queuedJobs is how many jobs a queue has at first. Workers may be done with all of them before their time is up.
const queuedJobs = 200_000

// runsField of INFO counts how often transactions have run, scripts included.
const runsField = "dynaring_transaction_runs"

// takeJob uses a key that it cannot declare.
var takeJob = redis.NewScript("local job = redis.call('LPOP', KEYS[1]) if job then return redis.call('INCR', 'job:' .. job) end return 0")

// Workers compares workers that take jobs from one queue by a script with workers that send the
// same commands alone.
func Workers(ctx context.Context, o measure.Options) error {
	c := &system.Cluster{Options: o}
	defer c.Stop()
	if err := c.Bootstrap(ctx); err != nil {
		return err
	}
	fmt.Printf("%d workers take jobs from one queue, and count in each job's own key:\n", o.Clients)
	rows := [][]string{{"", "jobs", "p50", "p99", "runs of a job's script"}}
	for _, way := range []struct {
		name string
		take func(*redis.Client) (bool, error)
	}{
		{"by a script", func(r *redis.Client) (bool, error) {
			n, err := takeJob.Run(ctx, r, []string{"queue"}).Int()
			return n > 0, err
		}},
		{"by LPOP and INCR", func(r *redis.Client) (bool, error) {
			job, err := r.LPop(ctx, "queue").Result()
			if errors.Is(err, redis.Nil) {
				return false, nil
			}
			if err == nil {
				err = r.Incr(ctx, "job:"+job).Err()
			}
			return true, err
		}},
	} {
		row, err := drainQueue(ctx, c, way.take)
		if err != nil {
			return err
		}
		rows = append(rows, append([]string{way.name}, row...))
	}
	o.PrintTable(rows)
	return nil
}

// drainQueue has workers take jobs from a queue for as long as all rounds take.
func drainQueue(ctx context.Context, c *system.Cluster, take func(*redis.Client) (bool, error)) (row []string, err error) {
	if err := queueJobs(ctx, c); err != nil {
		return nil, err
	}
	before, err := c.SumOfInfo(ctx, runsField)
	if err != nil {
		return nil, err
	}
	took := make([]load.Times, c.Clients)
	began := time.Now()
	until := began.Add(c.AllTurns())
	var workers errgroup.Group
	for i := range took {
		workers.Go(func() error {
			client := load.PatientClient(c.Addr(i % system.Replicas))
			defer client.Close()
			for time.Now().Before(until) {
				asked := time.Now()
				if more, err := take(client); err != nil || !more {
					return err
				}
				took[i] = append(took[i], time.Since(asked))
			}
			return nil
		})
	}
	if err := workers.Wait(); err != nil {
		return nil, err
	}
	length := time.Since(began)
	after, err := c.SumOfInfo(ctx, runsField)
	all := slices.Concat(took...)
	slices.Sort(all)
	return []string{
		fmt.Sprintf("%.0f/s", float64(len(all))/length.Seconds()),
		all.At(0.5).Round(10 * time.Microsecond).String(), all.At(0.99).Round(10 * time.Microsecond).String(),
		fmt.Sprintf("%.2f", float64(after-before)/float64(len(all))),
	}, err
}

// queueJobs makes a new queue.
func queueJobs(ctx context.Context, c *system.Cluster) error {
	client := load.PatientClient(c.Addr(0))
	defer client.Close()
	if err := client.Del(ctx, "queue").Err(); err != nil {
		return err
	}
	for from := 0; from < queuedJobs; from += listsBatch {
		jobs := make([]any, listsBatch)
		for i := range jobs {
			jobs[i] = from + i
		}
		if err := client.RPush(ctx, "queue", jobs...).Err(); err != nil {
			return err
		}
	}
	return nil
}
