package endpoint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// ReplyTimeout bounds the wait for a reply. It exceeds a node's wait for slot locks.
const ReplyTimeout = 30 * time.Second

// Product is the kind of server.
type Product string

// The products that are told apart. Any other server passes for Redis.
const (
	Redis    Product = "Redis"
	Valkey   Product = "Valkey"
	KeyDB    Product = "KeyDB"
	Kvrocks  Product = "Kvrocks"
	Dynaring Product = "dynaring"
)

// Endpoint is a server, or a cluster by one of its nodes.
type Endpoint struct {
	connect.Target
	Product Product
	Version string
	Cluster bool // clients have to route by hash slot: Redis Cluster, or a --cluster-addr
	Replica bool
	Active  bool // it is an active replica of KeyDB, which takes writes, and gets those of its masters
	Evicts  bool // it deletes keys when it reaches maxmemory, or max-data

	SaysCluster bool  // INFO has cluster_enabled:1, as dynaring's has without being a Cluster
	Used        []int // the databases in which this server had keys, by INFO

	// IDs name the data: two endpoints that share one have the same keys.
	IDs []string
	// FormerID is the replication ID from before the last failover or restart.
	FormerID string
	// Seeds are the other nodes of a cluster, which are asked when Target is down.
	Seeds []string
}

// Inspect asks a server what it is.
func Inspect(ctx context.Context, t connect.Target) (Endpoint, error) {
	client := t.Client(ReplyTimeout)
	defer client.Close()
	text, err := client.Info(ctx).Result()
	if err != nil {
		return Endpoint{}, err
	}
	e, err := describe(t, ParseInfo(text))
	if e.Product == KeyDB && !e.Active { // without a master, an active replica has the role of one
		e.Active = client.ConfigGet(ctx, "active-replica").Val()["active-replica"] == "yes"
	}
	switch {
	case err != nil:
		return e, err
	case e.Cluster:
		return e.withClusterNodes(ctx, client)
	case e.Product == Dynaring:
		e.Seeds = loader.MemberAddrs(ctx, client, t.UsesTLS())
	}
	return e, nil
}

func (e Endpoint) withClusterNodes(ctx context.Context, client *redis.Client) (Endpoint, error) {
	//lint:ignore SA1019 CLUSTER SHARDS needs Redis 7.
	ranges, err := client.ClusterSlots(ctx).Result()
	for _, r := range ranges {
		for _, node := range r.Nodes {
			e.Seeds = append(e.Seeds, reachableAddr(e.Target, node.Addr))
			if e.Product != Dynaring { // two dynaring clusters may have nodes of one name
				e.IDs = append(e.IDs, node.ID)
			}
		}
	}
	e.Seeds, e.IDs = distinct(e.Seeds), distinct(e.IDs)
	return e, err
}

// describe reads the fields of INFO.
func describe(t connect.Target, info Info) (Endpoint, error) {
	mode := cmp.Or(info["redis_mode"], info["server_mode"])
	switch role := info["role"]; {
	case mode == "sentinel":
		return Endpoint{}, connect.ReplyError("this is a Sentinel: name the master that SENTINEL MASTERS shows")
	case info["redis_version"] == "":
		return Endpoint{}, connect.ReplyError("its INFO has no redis_version, so copy does not know this kind of server")
	case role != "" && role != "master" && role != "slave" && role != roleActive:
		return Endpoint{}, connect.ReplyError(fmt.Sprintf("its role is %.40q, and copy knows only masters and their replicas", role))
	}
	e := Endpoint{
		Target: t, Product: Redis, Version: info["redis_version"],
		Cluster: mode == "cluster", Replica: info["role"] == "slave", Active: info["role"] == roleActive,
		IDs:         distinct([]string{info["run_id"], info["master_replid"], info["dynaring_cluster"]}),
		FormerID:    info["master_replid2"],
		SaysCluster: info["cluster_enabled"] == "1", Used: info.UsedDatabases(),
	}
	limit := "maxmemory"
	if version, ok := info["valkey_version"]; ok {
		e.Product, e.Version = Valkey, version
	}
	if _, ok := info["server_threads"]; ok { // KeyDB does not name itself, but all its releases have this field
		e.Product = KeyDB
	}
	if version, ok := info["kvrocks_version"]; ok {
		e.Product, e.Version = Kvrocks, version
	}
	if version, ok := info["dynaring_version"]; ok {
		e.Product, e.Version, limit = Dynaring, version, "max_data"
		e.Replica = false // a node only plays one, for clients of Sentinel on this machine
	}
	e.Evicts = info.Int(limit) > 0 && info["maxmemory_policy"] != "noeviction"
	return e, nil
}

// distinct sorts words, and drops repeated ones and those that are empty or all zeros.
func distinct(words []string) []string {
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(w string) bool { return strings.Trim(w, "0") == "" })
}

// Refresh inspects the endpoint again, as is due after a lost connection: at the end of a move,
// the target often takes over the source's address.
func (e Endpoint) Refresh(ctx context.Context) (Endpoint, error) {
	now, err := Inspect(ctx, e.Target)
	for _, seed := range e.Seeds {
		if !IsTransient(err) {
			break
		}
		if other, failure := Inspect(ctx, e.At(seed)); failure == nil && other.Shares(e.IDs) {
			now, err = other, nil
		}
	}
	switch {
	case err != nil:
		return e, err
	case (now.Product == Dynaring) != (e.Product == Dynaring), now.Cluster != e.Cluster:
		return e, fmt.Errorf("it was %s, and is now %s", e.Kind(), now.Kind())
	}
	return now, nil
}

// Kind returns the product and its version, for people.
func (e Endpoint) Kind() string {
	if e.Cluster && e.Product != Dynaring {
		return fmt.Sprintf("%s Cluster %s", e.Product, e.Version)
	}
	return fmt.Sprintf("%s %s", e.Product, e.Version)
}

// Continues reports whether the endpoint has, or has inherited, the data that one of ids names.
func (e Endpoint) Continues(ids []string) bool {
	return slices.Contains(ids, e.FormerID) || e.Shares(ids)
}

// Shares reports whether one of ids is the endpoint's.
func (e Endpoint) Shares(ids []string) bool {
	return slices.ContainsFunc(e.IDs, func(id string) bool { return slices.Contains(ids, id) })
}

// Info is the reply of INFO, by the names of its fields.
type Info map[string]string

// ParseInfo parses the reply of INFO. KeyDB repeats slave_repl_offset for each of its masters, and KeyDB 5
// all their fields. Those of the later masters get a number, as KeyDB 6 gives it to the other fields.
func ParseInfo(text string) Info {
	info, masters := make(Info), 0
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
		switch name {
		case "master_host", "master_port", "master_link_status":
			if _, repeated := info[name]; repeated {
				name = masterField(masters, strings.TrimPrefix(name, "master_"))
			}
		case offsetField(0):
			name = offsetField(masters)
			masters++
		}
		if ok {
			info[name] = value
		}
	}
	return info
}

// UsedDatabases returns the databases that have keys by the section Keyspace, in ascending order.
func (i Info) UsedDatabases() (used []int) {
	for name, value := range i {
		number, ok := strings.CutPrefix(name, "db")
		if db, err := strconv.Atoi(number); ok && err == nil && !strings.HasPrefix(value, "keys=0,") {
			used = append(used, db)
		}
	}
	slices.Sort(used)
	return used
}

// Int returns a field that is a number, or 0.
func (i Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}
