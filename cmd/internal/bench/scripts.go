package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// scriptsJobs is how many jobs a queue has at first. Workers may be done with all of them before their time is up.
const scriptsJobs = 200_000

var (
	scriptOfOne = redis.NewScript("redis.call('INCR', KEYS[1]) return redis.call('GET', KEYS[1])")
	scriptOfTwo = redis.NewScript("redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])")
	// takeJob uses a key that it cannot declare.
	takeJob = redis.NewScript("local job = redis.call('LPOP', KEYS[1]) if job then return redis.call('INCR', 'job:' .. job) end return 0")
)

func init() {
	requests["INCR, GET"] = request{"INCR count:# ; GET count:#", loadKeys}
	requests["INCR, INCR"] = request{"INCR count:# ; INCR count:#", loadKeys}
	requests["a script of INCR, GET"] = request{"EVALSHA " + scriptOfOne.Hash() + " 1 count:#", loadKeys}
	requests["a script of INCR, INCR"] = request{"EVALSHA " + scriptOfTwo.Hash() + " 2 count:# count:#", loadKeys}
}

// compareScripts compares scripts with the same commands alone: on one key, on keys of two slots, and where workers take
// jobs from one queue.
func compareScripts(ctx context.Context, o options) error {
	c := &cluster{options: o, port: o.port}
	defer c.stop()
	s, err := c.foundFilled(ctx)
	if err != nil {
		return err
	}
	client := patient(c.addr(0))
	defer client.Close()
	for _, script := range []*redis.Script{scriptOfOne, scriptOfTwo, takeJob} {
		if err := script.Load(ctx, client).Err(); err != nil {
			return err
		}
	}
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	rows, err = s.comparePairs(ctx, o, [][2]string{
		{"a script of INCR, GET", "INCR, GET"}, {"a script of INCR, INCR", "INCR, INCR"},
	}, rows)
	if err != nil {
		return err
	}
	printTable(os.Stdout, rows, o.markdown)
	fmt.Printf("\n%d workers take jobs from one queue, and count in each job's own key:\n", o.clients)
	rows = [][]string{{"", "jobs", "p50", "p99", "runs of a job's script"}}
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
		row, err := c.workOff(ctx, way.take)
		if err != nil {
			return err
		}
		rows = append(rows, append([]string{way.name}, row...))
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

// workOff has workers take jobs from a queue for as long as all rounds take.
func (c *cluster) workOff(ctx context.Context, take func(*redis.Client) (bool, error)) (row []string, err error) {
	if err := c.queueJobs(ctx); err != nil {
		return nil, err
	}
	before, err := c.runs(ctx)
	if err != nil {
		return nil, err
	}
	took := make([]times, c.clients)
	began := time.Now()
	until := began.Add(time.Duration(float64(c.rounds) * c.seconds * float64(time.Second)))
	var workers errgroup.Group
	for i := range took {
		workers.Go(func() error {
			client := patient(c.addr(i % founders))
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
	after, err := c.runs(ctx)
	all := slices.Concat(took...)
	slices.Sort(all)
	return []string{
		fmt.Sprintf("%.0f/s", float64(len(all))/length.Seconds()),
		all.at(0.5).Round(10 * time.Microsecond).String(), all.at(0.99).Round(10 * time.Microsecond).String(),
		fmt.Sprintf("%.2f", float64(after-before)/float64(len(all))),
	}, err
}

// queueJobs makes a new queue.
func (c *cluster) queueJobs(ctx context.Context) error {
	client := patient(c.addr(0))
	defer client.Close()
	if err := client.Del(ctx, "queue").Err(); err != nil {
		return err
	}
	for from := 0; from < scriptsJobs; from += listsBatch {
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

// runs returns how often transactions have run, scripts included.
func (c *cluster) runs(ctx context.Context) (int64, error) {
	return c.sumOfInfo(ctx, "dynaring_transaction_runs")
}

// sumOfInfo adds up a field of INFO over the founders.
func (c *cluster) sumOfInfo(ctx context.Context, field string) (sum int64, err error) {
	for i := range founders {
		info, err := infoOf(ctx, c.addr(i))
		if err != nil {
			return 0, err
		}
		sum += info[field]
	}
	return sum, nil
}
