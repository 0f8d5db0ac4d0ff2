package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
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
	s, err := c.bootstrapFilled(ctx)
	if err != nil {
		return err
	}
	client := patientClient(c.addr(0))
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
		row, err := c.drainQueue(ctx, way.take)
		if err != nil {
			return err
		}
		rows = append(rows, append([]string{way.name}, row...))
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

// drainQueue has workers take jobs from a queue for as long as all rounds take.
func (c *cluster) drainQueue(ctx context.Context, take func(*redis.Client) (bool, error)) (row []string, err error) {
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
			client := patientClient(c.addr(i % initialNodes))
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
	client := patientClient(c.addr(0))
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

// sumOfInfo adds up a field of INFO over the initial nodes.
func (c *cluster) sumOfInfo(ctx context.Context, field string) (sum int64, err error) {
	for i := range initialNodes {
		info, err := infoOf(ctx, c.addr(i))
		if err != nil {
			return 0, err
		}
		sum += info[field]
	}
	return sum, nil
}

const (
	// maxMulti is about how many commands a MULTI may have on one slot.
	maxMulti = 64_000
	// bulkJobs is how many jobs the bulk operations of queue libraries handle.
	bulkJobs = 2000
	// bulkProgram measures these operations.
	bulkProgram = "testdata/clients/js/bulk.mjs"
)

// scriptLoop is the body of a script's loop over i, and the command that fills its key k first, if any.
type scriptLoop struct{ name, fill, body string }

var scriptLoops = []scriptLoop{
	{"HSET", "", "call('HSET', k, i, i)"},
	{"HINCRBY of a small hash", "", "call('HINCRBY', k, i % 10, 1)"},
	{"INCR", "", "call('INCR', k)"},
	{"SREM", "SADD", "call('SREM', k, i)"},
	{"ZRANGE 0 0, ZREM", "ZADD", "call('ZREM', k, call('ZRANGE', k, 0, 0)[1])"},
	{"ZADD, ZRANK", "", "call('ZADD', k, i * 7919 % 100003, i) call('ZRANK', k, i)"},
	{"LPOP", "RPUSH", "call('LPOP', k)"},
	{"XADD", "", "call('XADD', k, '*', 'n', i)"},
	{"SPOP, used in the next call", "SADD", "call('SISMEMBER', k, call('SPOP', k))"},
	{"SET, keys of one slot", "", "call('SET', '{' .. k .. '}' .. i, i)"},
	{"INCR, keys of all slots", "", "call('INCR', k .. ':' .. i)"},
}

// compareLongScripts shows how the time of a script or a MULTI grows with its calls, and compares long scripts with a
// pipeline and with Redis.
func compareLongScripts(ctx context.Context, o options) error {
	c := &cluster{options: o, port: o.port}
	defer c.stop()
	if err := c.bootstrap(ctx); err != nil {
		return err
	}
	for _, table := range []func(context.Context) ([][]string, error){c.growthOfScripts, c.scriptAndPipeline, c.bulkOfQueues} {
		rows, err := table(ctx)
		if err != nil {
			return err
		}
		printTable(os.Stdout, rows, o.markdown)
		fmt.Println()
	}
	return nil
}

func (c *cluster) growthOfScripts(ctx context.Context) ([][]string, error) {
	client := patientClient(c.addr(0))
	defer client.Close()
	rows := [][]string{{"", "times", "µs each", "times", "µs each", "ratio"}}
	measure := func(name string, most int, run func(key string, n int) (time.Duration, error)) error {
		if !strings.Contains(name, c.only) {
			return nil
		}
		row, each := []string{name}, [2]float64{}
		for i, n := range []int{most / 10, most} {
			took, err := run(fmt.Sprint(name, n), n)
			if err != nil {
				return fmt.Errorf("%s, %d times: %w", name, n, err)
			}
			each[i] = float64(took.Microseconds()) / float64(n)
			row = append(row, strconv.Itoa(n), fmt.Sprintf("%.0f", each[i]))
		}
		rows = append(rows, append(row, fmt.Sprintf("%.1f", each[1]/each[0])))
		return nil
	}
	for _, loop := range scriptLoops {
		err := measure("a script of "+loop.name, c.calls/strings.Count(loop.body, "call("), func(key string, n int) (time.Duration, error) { return loop.run(ctx, client, key, n) })
		if err != nil {
			return nil, err
		}
	}
	err := measure("a MULTI of ZADD, ZRANGE 0 0", min(c.calls, maxMulti/2), func(key string, n int) (time.Duration, error) {
		multi := client.TxPipeline()
		for i := range n {
			multi.ZAdd(ctx, key, redis.Z{Score: float64(i), Member: i})
			multi.ZRange(ctx, key, 0, 0)
		}
		return execTimed(ctx, multi)
	})
	return rows, err
}

// run fills the key with n elements if the loop needs that, and returns how long n passes of the loop take.
func (l scriptLoop) run(ctx context.Context, client *redis.Client, key string, n int) (time.Duration, error) {
	if l.fill != "" {
		if err := fillCollection(ctx, client, l.fill, key, n); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	err := client.Eval(ctx, "local call, k = redis.call, KEYS[1] for i = 1, ARGV[1] do "+l.body+" end return 1", []string{key}, n).Err()
	return time.Since(began), err
}

// fillCollection adds the elements 1 to n to a key, a hundred with each command.
func fillCollection(ctx context.Context, client *redis.Client, command, key string, n int) error {
	for from := 1; from <= n; from += 100 {
		words := []any{command, key}
		for i := from; i < from+100 && i <= n; i++ {
			if words = append(words, i); command == "ZADD" || command == "HSET" {
				words = append(words, i)
			}
		}
		if err := client.Do(ctx, words...).Err(); err != nil {
			return err
		}
	}
	return nil
}

func execTimed(ctx context.Context, p redis.Pipeliner) (time.Duration, error) {
	began := time.Now()
	_, err := p.Exec(ctx)
	return time.Since(began), err
}

// scriptAndPipeline compares ZREMs in a script with the same in a pipeline. One of the nodes leads the key.
func (c *cluster) scriptAndPipeline(ctx context.Context) ([][]string, error) {
	const key = "done"
	n := c.calls / 10
	rows := [][]string{{fmt.Sprint(n, " ZREMs through"), "in a script", "in a pipeline", "ratio"}}
	for node := range initialNodes {
		client := patientClient(c.addr(node))
		defer client.Close()
		script, err := scriptLoop{fill: "ZADD", body: "call('ZREM', k, i)"}.run(ctx, client, key, n)
		if err == nil {
			err = fillCollection(ctx, client, "ZADD", key, n)
		}
		if err != nil {
			return nil, err
		}
		pipe := client.Pipeline()
		for i := range n {
			pipe.ZRem(ctx, key, i+1)
		}
		piped, err := execTimed(ctx, pipe)
		if err != nil {
			return nil, err
		}
		rows = append(rows, rowOfTimes(fmt.Sprint("n", node+1), script, piped))
	}
	return rows, nil
}

func rowOfTimes(name string, took, other time.Duration) []string {
	return []string{name, took.Round(time.Millisecond).String(), other.Round(time.Millisecond).String(), fmt.Sprintf("%.1f", float64(took)/float64(other))}
}

// bulkOfQueues compares the bulk operations of two queue libraries here and on one Redis.
func (c *cluster) bulkOfQueues(ctx context.Context) ([][]string, error) {
	var reference system
	defer func() {
		for _, p := range reference.processes {
			stopProcess(p)
		}
	}()
	if err := reference.startRedis(c.options, redisPort, 0); err != nil {
		return nil, err
	}
	if err := waitFor(ctx, startLimit, func() bool { return reference.ready(ctx) }); err != nil {
		return nil, err
	}
	var clean, add [2]time.Duration
	for i, port := range []int{c.port, redisPort} {
		program := exec.CommandContext(ctx, "node", bulkProgram, strconv.Itoa(port), strconv.Itoa(bulkJobs))
		program.Stderr = os.Stderr
		out, err := program.Output()
		var cleanMs, addMs float64
		if err == nil {
			_, err = fmt.Sscan(string(out), &cleanMs, &addMs)
		}
		if err != nil {
			return nil, fmt.Errorf("%s (make deps installs what it needs): %w", bulkProgram, err)
		}
		clean[i], add[i] = time.Duration(cleanMs*1e6), time.Duration(addMs*1e6)
	}
	return [][]string{
		{fmt.Sprint(bulkJobs, " jobs"), "dynaring", "Redis", "ratio"},
		rowOfTimes("BullMQ's clean", clean[0], clean[1]), rowOfTimes("Bull's addBulk", add[0], add[1]),
	}, nil
}
