package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type options struct {
	endpoints []string
	clients   int
	command   string
	pipeline  int
	length    time.Duration
	keys      int
	value     int
}

// answers has the fields that bench reads.
type answers struct {
	Times  []time.Duration
	Failed int
	Error  string
	Took   time.Duration
	Used   time.Duration
}

func main() {
	var o options
	endpoints := flag.String("endpoints", "", "addresses of etcd's members, with commas between them")
	flag.IntVar(&o.clients, "clients", 50, "connections")
	flag.StringVar(&o.command, "command", "", "SET, GET or INCR; none: write each key once")
	flag.IntVar(&o.pipeline, "pipeline", 1, "requests that a client has under way at once")
	flag.DurationVar(&o.length, "length", time.Second, "how long")
	flag.IntVar(&o.keys, "keys", 0, "how many keys there are")
	flag.IntVar(&o.value, "value", 0, "the size of a value in bytes")
	flag.Parse()
	o.endpoints = strings.Split(*endpoints, ",")
	if err := run(context.Background(), o); err != nil {
		fmt.Fprintln(os.Stderr, "etcdload:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	connections := make([]*clientv3.Client, o.clients)
	for i := range connections {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{o.endpoints[i%len(o.endpoints)]}})
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := c.Get(ctx, "connected"); err != nil {
			return err
		}
		connections[i] = c
	}
	if o.command == "" {
		return o.fill(ctx, connections[0])
	}
	return json.NewEncoder(os.Stdout).Encode(o.measure(ctx, connections))
}

// fillBatch is how many values and counters are written at once: etcd takes 128 keys.
const fillBatch = 50

func (o options) fill(ctx context.Context, c *clientv3.Client) error {
	for from := 0; from < o.keys; from += fillBatch {
		var writes []clientv3.Op
		for key := from; key < min(from+fillBatch, o.keys); key++ {
			writes = append(writes, clientv3.OpPut(valueKey(key), o.randomValue()), clientv3.OpPut(countKey(key), "1"))
		}
		if _, err := c.Txn(ctx).Then(writes...).Commit(); err != nil {
			return err
		}
	}
	return nil
}

// measure loads etcd with all clients at once, each on a connection of its own.
func (o options) measure(ctx context.Context, connections []*clientv3.Client) (a answers) {
	var mu sync.Mutex
	var clients sync.WaitGroup
	began, before := time.Now(), ownTime()
	for _, c := range connections {
		clients.Go(func() {
			var times []time.Duration
			for time.Since(began) < o.length {
				sent := time.Now()
				if failed, err := o.sendPipeline(ctx, c); err != nil {
					mu.Lock()
					a.Failed += failed
					a.Error = err.Error()
					mu.Unlock()
				}
				times = append(times, time.Since(sent))
			}
			mu.Lock()
			a.Times = append(a.Times, times...)
			mu.Unlock()
		})
	}
	clients.Wait()
	a.Took, a.Used = time.Since(began), ownTime()-before
	return a
}

// sendPipeline sends the requests of a pipeline, and waits for all answers.
func (o options) sendPipeline(ctx context.Context, c *clientv3.Client) (failed int, err error) {
	errs := make([]error, o.pipeline)
	var others sync.WaitGroup
	for i := range errs[1:] {
		others.Go(func() { errs[i+1] = o.request(ctx, c) })
	}
	errs[0] = o.request(ctx, c)
	others.Wait()
	for _, e := range errs {
		if e != nil {
			failed, err = failed+1, e
		}
	}
	return failed, err
}

func (o options) request(ctx context.Context, c *clientv3.Client) error {
	key := rand.IntN(o.keys)
	switch o.command {
	case "SET":
		_, err := c.Put(ctx, valueKey(key), o.randomValue())
		return err
	case "INCR":
		return increment(ctx, c, countKey(key))
	}
	reply, err := c.Get(ctx, valueKey(key))
	if err == nil && len(reply.Kvs) == 0 {
		return errors.New("no value")
	}
	return err
}

func valueKey(key int) string { return fmt.Sprintf("value:%06d", key) }

func countKey(key int) string { return fmt.Sprintf("count:%06d", key) }

func (o options) randomValue() string {
	value := make([]byte, o.value)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	return string(value)
}

// increment does a compare-and-swap on a counter, because etcd has no increment command.
func increment(ctx context.Context, c *clientv3.Client, key string) error {
	for {
		reply, err := c.Get(ctx, key)
		if err != nil {
			return err
		}
		count, revision := 0, int64(0)
		if len(reply.Kvs) > 0 {
			revision = reply.Kvs[0].ModRevision
			if count, err = strconv.Atoi(string(reply.Kvs[0].Value)); err != nil {
				return err
			}
		}
		written, err := c.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
			Then(clientv3.OpPut(key, strconv.Itoa(count+1))).
			Commit()
		if err != nil || written.Succeeded {
			return err
		}
	}
}

// ownTime is the processor time that this process has used.
func ownTime() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
