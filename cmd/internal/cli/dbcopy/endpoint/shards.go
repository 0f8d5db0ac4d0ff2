package endpoint

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/ring"
)

// Shard is a server that has a part of the keys, or all.
type Shard struct {
	connect.Target
	Slots  string // as in "0-5460 9000-9000"; "" if the server has all keys
	NodeID string // "" outside a cluster
}

// Shards returns the masters of a cluster in the order of their slots, or else the server itself.
func (e Endpoint) Shards(ctx context.Context) ([]Shard, error) {
	if !e.Cluster {
		return []Shard{{Target: e.Target}}, nil
	}
	client := e.Client(ReplyTimeout)
	defer client.Close()
	//lint:ignore SA1019 CLUSTER SHARDS needs Redis 7.
	ranges, err := client.ClusterSlots(ctx).Result()
	if err != nil {
		return nil, err
	}
	return groupByMaster(e.Target, ranges)
}

// CheckOwners fails unless all masters of a Redis Cluster, also those without slots, agree with the
// shards. A master that takes a slot accepts writes to it before any other node has heard of that.
func (e Endpoint) CheckOwners(ctx context.Context, shards []Shard) error {
	if !e.Cluster || e.Product == Dynaring {
		return nil
	}
	client := e.Client(ReplyTimeout)
	nodes, err := client.ClusterNodes(ctx).Result()
	client.Close()
	if err != nil {
		return fmt.Errorf("%s does not name the masters of its cluster: %w", e, err)
	}
	for line := range strings.Lines(nodes) {
		var id, addr, flags string
		if _, err := fmt.Sscan(line, &id, &addr, &flags); err != nil || strings.TrimPrefix(flags, "myself,") != "master" {
			continue // a replica, or a master that has failed
		}
		master := e
		addr, _, _ = strings.Cut(addr, "@")
		if i := slices.IndexFunc(shards, func(s Shard) bool { return s.NodeID == id }); i >= 0 {
			master.Target = shards[i].Target
		} else if colon := strings.LastIndex(addr, ":"); colon > 0 && flags == "master" {
			master.Target = e.At(net.JoinHostPort(addr[:colon], addr[colon+1:]))
		}
		seen, err := master.Shards(ctx)
		if err != nil {
			return fmt.Errorf("the master %s does not say which hash slots it has: %w", master, err)
		}
		if !slices.EqualFunc(seen, shards, func(a, b Shard) bool { return a.NodeID == b.NodeID && a.Slots == b.Slots }) {
			return fmt.Errorf("%s and %s disagree about the owners of hash slots", e, master)
		}
	}
	return nil
}

func groupByMaster(asked connect.Target, ranges []redis.ClusterSlot) ([]Shard, error) {
	slices.SortFunc(ranges, func(a, b redis.ClusterSlot) int { return a.Start - b.Start })
	var shards []Shard
	covered := 0
	for _, r := range ranges {
		if len(r.Nodes) == 0 {
			continue
		}
		addr := reachableAddr(asked, r.Nodes[0].Addr)
		i := slices.IndexFunc(shards, func(s Shard) bool { return s.Addr() == addr })
		if i < 0 {
			i, shards = len(shards), append(shards, Shard{Target: asked.At(addr), NodeID: r.Nodes[0].ID})
		}
		shards[i].Slots = strings.TrimSpace(fmt.Sprintf("%s %d-%d", shards[i].Slots, r.Start, r.End))
		covered += r.End - r.Start + 1
	}
	if covered < ring.Slots {
		return nil, connect.ReplyError(fmt.Sprintf("CLUSTERDOWN no master serves %d of the hash slots", ring.Slots-covered))
	}
	return shards, nil
}

// reachableAddr completes an address of CLUSTER SLOTS: no host means that of the node asked.
func reachableAddr(asked connect.Target, addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && host == "" {
		host, _, _ = net.SplitHostPort(asked.Addr())
		return net.JoinHostPort(host, port)
	}
	return addr
}
