package system

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
)

// initCluster founds the cluster unless it exists, and reports whether it exists afterwards.
func initCluster(ctx context.Context, addr string) bool {
	c := load.PatientClient(addr)
	defer c.Close()
	return c.Do(ctx, "DCLUSTER", "INIT").Err() == nil
}

// SettledAt asks a node whether the cluster has the given number of members and has converged.
func SettledAt(ctx context.Context, addr string, members int) bool {
	c := load.NodeClient(addr)
	defer c.Close()
	if len(memberStates(ctx, c)) != members {
		return false
	}
	reply, err := c.Do(ctx, "DCLUSTER", "SETTLED").Slice()
	return err == nil && len(reply) > 0 && reply[0] == int64(1)
}

// Owns reports whether the cluster has the given number of members, all up and none a pending
// owner.
func Owns(ctx context.Context, addr string, members int) bool {
	c := load.NodeClient(addr)
	defer c.Close()
	all := memberStates(ctx, c)
	return len(all) == members && !slices.ContainsFunc(all, func(m map[string]any) bool {
		return m["state"] != "up" || m["coming"] != int64(0)
	})
}

// SitesActive reports whether a node sees all sites up, and none of them catching up.
func SitesActive(ctx context.Context, c redis.UniversalClient) bool {
	flat, _ := c.Do(ctx, "DCLUSTER", "STATUS").Slice()
	sites, _ := flatMap(flat)["sites"].([]any)
	return len(sites) > 0 && !slices.ContainsFunc(sites, func(site any) bool {
		fields, _ := site.([]any)
		return flatMap(fields)["state"] != "active"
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

// InfoOf returns the numbers in a node's INFO.
func InfoOf(ctx context.Context, addr string) (map[string]int64, error) {
	c := load.NodeClient(addr)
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

// SumOfInfos adds up the numbers in the INFO of some nodes.
func SumOfInfos(ctx context.Context, addrs []string) (map[string]int64, error) {
	sum := make(map[string]int64)
	for _, addr := range addrs {
		info, err := InfoOf(ctx, addr)
		if err != nil {
			return nil, err
		}
		for field, n := range info {
			sum[field] += n
		}
	}
	return sum, nil
}
