package endpoint

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// Open returns a client for one database, which routes by hash slot if it has to. It does not
// repeat a command after a lost reply, except in a cluster.
func (e Endpoint) Open(db int) redis.UniversalClient {
	if !e.Cluster {
		return e.OpenServer(db)
	}
	return e.openCluster(func(node connect.Target) *redis.Client { return e.openNode(node, func() int { return db }) })
}

// OpenServer is Open for an endpoint that is no Cluster. When a dynaring node is down, the client
// connects to another member.
func (e Endpoint) OpenServer(db int) *redis.Client {
	return e.openNode(e.Target, func() int { return db })
}

func (e Endpoint) openCluster(openNode func(connect.Target) *redis.Client) *redis.ClusterClient {
	return redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:     append([]string{e.Addr()}, e.Seeds...),
		NewClient: func(o *redis.Options) *redis.Client { return openNode(e.At(o.Addr)) },
	})
}

// openNode returns a client that selects the database that db returns whenever it connects.
func (e Endpoint) openNode(node connect.Target, db func() int) *redis.Client {
	options := node.ClientOptions(ReplyTimeout)
	options.ContextTimeoutEnabled = true
	steps := []func(context.Context, *redis.Conn) error{options.OnConnect}
	if e.Product == Dynaring && !e.Cluster {
		f := &failover{endpoint: e, dial: options.Dialer}
		options.Dialer, options.DialTimeout = f.dialMember, ReplyTimeout
		steps = append(steps, f.checkMember)
	}
	steps = append(steps, func(ctx context.Context, conn *redis.Conn) error { // the library would select before our login
		if db := db(); db != 0 {
			return conn.Select(ctx, db).Err()
		}
		return nil
	})
	options.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		for _, step := range steps {
			if err := step(ctx, conn); err != nil {
				return err
			}
		}
		return nil
	}
	return connect.NewClient(options)
}

// failover connects to the address that the user has named, and to the members of its cluster in
// turn while that fails.
type failover struct {
	endpoint Endpoint
	dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	attempts atomic.Int64 // since a member last answered: a frozen one still accepts connections
}

func (f *failover) dialMember(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	seeds := f.endpoint.Seeds
	for range 1 + len(seeds) {
		if i := int(f.attempts.Add(1)-1) % (1 + len(seeds)); i == 0 {
			conn, err = f.dial(ctx, network, addr)
		} else {
			conn, err = f.dial(ctx, "tcp", seeds[i-1])
		}
		if err == nil {
			break
		}
	}
	return conn, err
}

// checkMember fails if a connection leads to another server: behind a tunnel, a member's own
// address means another machine.
func (f *failover) checkMember(ctx context.Context, conn *redis.Conn) error {
	text, err := conn.Info(ctx, "server", "dynaring").Result()
	if err != nil {
		return err
	}
	if info := ParseInfo(text); !f.endpoint.Shares([]string{info["dynaring_cluster"], info["run_id"]}) {
		return connect.ReplyError("TRYAGAIN a server of another cluster answers at a member's address")
	}
	f.attempts.Store(0)
	return nil
}
