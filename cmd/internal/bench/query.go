package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// initCluster founds the cluster unless it exists, and reports whether it exists afterwards.
func initCluster(ctx context.Context, addr string) bool {
	c := patientClient(addr)
	defer c.Close()
	return c.Do(ctx, "DCLUSTER", "INIT").Err() == nil
}

// patientClient returns a client of one node, for requests that may take long.
func patientClient(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, Protocol: 2, ReadTimeout: time.Minute})
}

// settledAt asks a node whether the cluster has the given number of members and has converged.
func settledAt(ctx context.Context, addr string, members int) bool {
	c := nodeClient(addr)
	defer c.Close()
	if len(memberStates(ctx, c)) != members {
		return false
	}
	reply, err := c.Do(ctx, "DCLUSTER", "SETTLED").Slice()
	return err == nil && len(reply) > 0 && reply[0] == int64(1)
}

// owns reports whether the cluster has the given number of members, all up and none a pending
// owner.
func owns(ctx context.Context, addr string, members int) bool {
	c := nodeClient(addr)
	defer c.Close()
	all := memberStates(ctx, c)
	return len(all) == members && !slices.ContainsFunc(all, func(m map[string]any) bool {
		return m["state"] != "up" || m["coming"] != int64(0)
	})
}

// memberStates returns what a node knows of the members; nothing if it does not answer.
func memberStates(ctx context.Context, c redis.UniversalClient) (all []map[string]any) {
	flat, _ := c.Do(ctx, "DCLUSTER", "STATUS").Slice()
	list, _ := flatMap(flat)["members"].([]any)
	for _, m := range list {
		fields, _ := m.([]any)
		all = append(all, flatMap(fields))
	}
	return all
}

func flatMap(flat []any) map[string]any {
	m := make(map[string]any)
	for i := 0; i+1 < len(flat); i += 2 {
		m[fmt.Sprint(flat[i])] = flat[i+1]
	}
	return m
}

// infoOf returns the numbers in a node's INFO.
func infoOf(ctx context.Context, addr string) (map[string]int64, error) {
	c := nodeClient(addr)
	defer c.Close()
	info, err := c.Info(ctx, "everything").Result()
	numbers := make(map[string]int64)
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			numbers[name] = n
		}
	}
	return numbers, err
}

const (
	fillBatch = 64 // keys of a pipeline
	fillTries = 60 // attempts, a second apart, for a pipeline that fails
)

func keyOf(i int) string { return "key:" + strconv.Itoa(i) }

// fill writes every key once, through the initial nodes, with incompressible values.
func fill(ctx context.Context, addr func(node int) string, keys, size int) error {
	noise := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(noise)
	var next atomic.Int64
	var clients errgroup.Group
	for client := range steadyClients {
		clients.Go(func() (err error) {
			c := patientClient(addr(client % initialNodes))
			defer c.Close()
			for err == nil {
				from := int(next.Add(fillBatch)) - fillBatch
				if from >= keys {
					return nil
				}
				// On a busy machine, nodes may take each other for dead.
				for range fillTries {
					_, err = c.Pipelined(ctx, func(p redis.Pipeliner) error {
						for i := from; i < min(from+fillBatch, keys); i++ {
							at := i * 7919 % (len(noise) - size)
							p.Set(ctx, keyOf(i), noise[at:at+size], 0)
						}
						return nil
					})
					if err == nil || ctx.Err() != nil {
						break
					}
					time.Sleep(time.Second)
				}
			}
			return err
		})
	}
	return clients.Wait()
}
