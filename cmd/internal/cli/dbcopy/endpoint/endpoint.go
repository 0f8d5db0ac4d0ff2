package endpoint

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// ReplyTimeout bounds the wait for a reply. It exceeds a node's wait for slot locks.
const ReplyTimeout = 30 * time.Second

// Product is the kind of server.
type Product string

// The products that are told apart. Any other server passes for Redis.
const (
	Redis    Product = "Redis"
	Valkey   Product = "Valkey"
	Dynaring Product = "dynaring"
)

// Endpoint is a server, or a cluster by one of its nodes.
type Endpoint struct {
	connect.Target
	Product Product
	Version string
	Cluster bool // clients have to route by hash slot: Redis Cluster, or a --cluster-addr
	Replica bool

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
	if err != nil || !e.Cluster && e.Product != Dynaring {
		return e, err
	}
	ranges, err := client.ClusterSlots(ctx).Result()
	for _, r := range ranges {
		for _, node := range r.Nodes {
			e.Seeds = append(e.Seeds, reachableAddr(t, node.Addr))
			if e.Product != Dynaring { // two dynaring clusters may have nodes of one name
				e.IDs = append(e.IDs, node.ID)
			}
		}
	}
	e.Seeds, e.IDs = distinct(e.Seeds), distinct(e.IDs)
	if !e.Cluster && IsReply(err) {
		return e, nil // it works without seeds
	}
	return e, err
}

// describe reads the fields of INFO.
func describe(t connect.Target, info Info) (Endpoint, error) {
	mode := cmp.Or(info["redis_mode"], info["server_mode"])
	if mode == "sentinel" {
		return Endpoint{}, connect.ReplyError("this is a Sentinel: name the master that SENTINEL MASTERS shows")
	}
	e := Endpoint{
		Target: t, Product: Redis, Version: info["redis_version"],
		Cluster: mode == "cluster", Replica: info["role"] == "slave",
		IDs:      distinct([]string{info["run_id"], info["master_replid"], info["dynaring_cluster"]}),
		FormerID: info["master_replid2"],
	}
	if version, ok := info["valkey_version"]; ok {
		e.Product, e.Version = Valkey, version
	}
	if version, ok := info["dynaring_version"]; ok {
		e.Product, e.Version = Dynaring, version
	}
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

// Open returns a client for one database, which routes by hash slot if it has to. It does not
// repeat a command after a lost reply, except in a cluster.
func (e Endpoint) Open(db int) redis.UniversalClient {
	if !e.Cluster {
		return e.OpenServer(db)
	}
	return redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:     append([]string{e.Addr()}, e.Seeds...),
		NewClient: func(o *redis.Options) *redis.Client { return e.At(o.Addr).Client(ReplyTimeout) },
	})
}

// OpenServer is Open for an endpoint that is no Cluster. When a dynaring node is down, the client
// connects to another member.
func (e Endpoint) OpenServer(db int) *redis.Client {
	options := e.ClientOptions(ReplyTimeout)
	options.ContextTimeoutEnabled = true
	logIn := options.OnConnect
	options.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		err := logIn(ctx, conn)
		if err == nil && e.Product == Dynaring {
			err = e.checkMember(ctx, conn)
		}
		if err == nil && db != 0 { // the library would select it before our login
			err = conn.Select(ctx, db).Err()
		}
		return err
	}
	if e.Product == Dynaring {
		options.Dialer = e.dialAnyMember(options.Dialer)
		options.DialTimeout = ReplyTimeout
	}
	return connect.NewClient(options)
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialAnyMember tries the members in turn, so that one which accepts connections but is frozen
// does not get them all.
func (e Endpoint) dialAnyMember(dial dialer) dialer {
	var dials atomic.Int64
	return func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		for range 1 + len(e.Seeds) {
			if i := int(dials.Add(1)-1) % (1 + len(e.Seeds)); i == 0 {
				conn, err = dial(ctx, network, addr)
			} else {
				conn, err = dial(ctx, "tcp", e.Seeds[i-1])
			}
			if err == nil {
				break
			}
		}
		return conn, err
	}
}

// checkMember fails if a connection leads to another server: a member's own address may mean
// another machine here, as behind a tunnel.
func (e Endpoint) checkMember(ctx context.Context, conn *redis.Conn) error {
	text, err := conn.Info(ctx).Result()
	if info := ParseInfo(text); err == nil && !e.Shares([]string{info["dynaring_cluster"], info["run_id"]}) {
		return connect.ReplyError("TRYAGAIN a server of another cluster answers at a member's address")
	}
	return err
}

// KeyCounts returns the number of keys in each database that has some.
func (e Endpoint) KeyCounts(ctx context.Context) (map[int]int64, error) {
	counts := make(map[int]int64)
	for db := 0; db == 0 || !e.Cluster; db++ {
		client := e.Open(db)
		n, err := client.DBSize(ctx).Result()
		client.Close()
		switch {
		case db > 0 && IsNoSuchDatabase(err):
			return counts, nil
		case err != nil:
			return nil, err
		case n > 0:
			counts[db] = n
		}
	}
	return counts, nil
}

// Info is the reply of INFO, by the names of its fields.
type Info map[string]string

// ParseInfo parses the reply of INFO.
func ParseInfo(text string) Info {
	info := make(Info)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			info[name] = value
		}
	}
	return info
}

// Int returns a field that is a number, or 0.
func (i Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}
