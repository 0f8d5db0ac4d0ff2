package endpoint

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// Connection reaches all databases of an endpoint by SELECT, over one TCP connection to a server,
// or two to each master of a cluster: hosted servers allow few. Only Close may be called
// concurrently.
type Connection struct {
	Keys    redis.UniversalClient // routes by hash slot if it has to
	Shards  []Shard
	Masters []*redis.Client // of Shards

	product  Product
	selected int          // by all open TCP connections; -1 if they may differ
	db       atomic.Int64 // what a new one selects

	mu     sync.Mutex
	routed []*redis.Client // the clients that Keys has made for the nodes of a cluster
}

// Connect returns a Connection that has database 0 selected.
func (e Endpoint) Connect(ctx context.Context) (*Connection, error) {
	shards, err := e.Shards(ctx)
	if err != nil {
		return nil, err
	}
	c := &Connection{Shards: shards, product: e.Product}
	db := func() int { return int(c.db.Load()) }
	for _, shard := range shards {
		c.Masters = append(c.Masters, e.openNode(shard.Target, db))
	}
	if c.Keys = c.Masters[0]; e.Cluster {
		c.Keys = e.openCluster(func(node connect.Target) *redis.Client {
			client := e.openNode(node, db)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.routed = append(c.routed, client)
			return client
		})
	}
	return c, nil
}

// Close closes all clients, which ends the calls that wait for a reply.
func (c *Connection) Close() {
	c.Keys.Close()
	for _, master := range c.Masters {
		master.Close()
	}
}

// Select changes the database of Keys and Masters.
func (c *Connection) Select(ctx context.Context, db int) error {
	if db == c.selected {
		return nil
	}
	for i, master := range c.Masters {
		if err := master.Do(ctx, "select", db).Err(); err != nil {
			if i > 0 || !IsReply(err) {
				c.selected = -1
			}
			return err
		}
	}
	c.selected = -1
	c.db.Store(int64(db))
	c.mu.Lock()
	routed := slices.Clone(c.routed)
	c.mu.Unlock()
	for _, node := range routed {
		if node.PoolStats().TotalConns == 0 {
			continue // it selects when it connects
		}
		if err := node.Do(ctx, "select", db).Err(); err != nil {
			return err
		}
	}
	c.selected = db
	return nil
}

var errAnySelect = errors.New("it accepts SELECT with any number, so its databases cannot be listed: " +
	"if it has only one, add --db 0")

// ListDatabases returns those of the chosen databases that can be selected. It asks by SELECT,
// because CONFIG GET databases may be forbidden.
func (c *Connection) ListDatabases(ctx context.Context, chosen loader.Databases) (found []int, err error) {
	has := func(db int) bool {
		if db == 0 || err != nil {
			return db == 0
		}
		failure := c.Select(ctx, db)
		if !IsRefusal(failure) {
			err = failure
		}
		return failure == nil
	}
	if !slices.Equal(chosen, []int{0}) && has(1) && has(math.MaxInt32) {
		if c.product != Kvrocks {
			return nil, errAnySelect
		}
		has = func(db int) bool { return db == 0 } // each number is a name of its one database
	}
	if chosen != nil {
		found = slices.DeleteFunc(slices.Clone(chosen), func(db int) bool { return !has(db) })
		return found, err
	}
	for db := range countDatabases(has) {
		found = append(found, db)
	}
	return found, err
}

// countDatabases finds the first number that is no database, by exponential search.
func countDatabases(has func(db int) bool) int {
	last, beyond := 0, 1
	for has(beyond) {
		last, beyond = beyond, 2*beyond
	}
	for last+1 < beyond {
		if middle := (last + beyond) / 2; has(middle) {
			last = middle
		} else {
			beyond = middle
		}
	}
	return beyond
}

// KeyCounts returns the number of keys in each chosen database that has some. Those of Kvrocks are
// estimates.
func (e Endpoint) KeyCounts(ctx context.Context, chosen loader.Databases) (map[int]int64, error) {
	c, err := e.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	databases, err := c.ListDatabases(ctx, chosen)
	if err != nil {
		return nil, err
	}
	return c.KeyCounts(ctx, databases)
}

// KeyCounts returns the number of keys in each of the databases that has some.
func (c *Connection) KeyCounts(ctx context.Context, databases []int) (map[int]int64, error) {
	counts := make(map[int]int64)
	for _, db := range databases {
		if err := c.Select(ctx, db); err != nil {
			return nil, err
		}
		n, err := c.Keys.DBSize(ctx).Result()
		if err != nil {
			return nil, err
		}
		if n > 0 {
			counts[db] = n
		}
	}
	return counts, nil
}
