package blackbox

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
)

// TestShards does what cluster clients do with all masters, and with replicas.
func TestShards(t *testing.T) {
	t.Parallel()
	const keys = 60
	c, ctx := startCluster(t, 3), t.Context()
	connect := func(s *server, offset int) *redis.Client {
		o := s.options()
		o.Addr, o.PoolSize = s.addrAt(s.port+offset), 1
		rdb := redis.NewClient(o)
		t.Cleanup(func() { rdb.Close() })
		return rdb
	}
	var masters, replicas []*redis.Client
	for _, s := range c.nodes {
		masters, replicas = append(masters, connect(s, launch.ClusterOffset)), append(replicas, connect(s, launch.ClusterReplicaOffset))
	}
	for i := range keys {
		c.n(1).do("SET", i, "v")
	}
	eventually(t, "each key is served by one replica", func() error {
		for i := range keys {
			got := ""
			for _, rdb := range replicas {
				got += rdb.Get(ctx, fmt.Sprint(i)).Val()
			}
			if got != "v" {
				return fmt.Errorf("the replies for key %d are %q", i, got)
			}
		}
		return nil
	})
	want(t, "the roles of a replica port", "slave slave replica", rolesAt(t, replicas[0].Options().Addr), nil)
	changeFunctionsAt(t, masters)
	subscriber := replicas[0].Subscribe(ctx, "news")
	defer subscriber.Close()
	_, err := subscriber.Receive(ctx)
	want(t, "the subscribers at both ports", 1, masters[0].PubSubNumSub(ctx, "news").Val()["news"]+replicas[0].PubSubNumSub(ctx, "news").Val()["news"], err)

	// A client keeps the table that it got while n3 was away.
	awaitLeader := func(leads bool) {
		for _, s := range c.nodes[:2] {
			eventually(t, "the leaders change", func() error { return ledBy(s, c.n(3), leads) })
		}
	}
	c.n(3).terminate()
	awaitLeader(false)
	c.n(3).start()
	c.waitReady()
	awaitLeader(true)
	scanned, listed := map[string]bool{}, map[string]bool{}
	for i, s := range c.nodes[:2] {
		for key := range connect(s, launch.ClusterOffset).Scan(ctx, 0, "*", 1000).Iterator().Vals(ctx) {
			scanned[key] = true
		}
		for _, key := range masters[i].Keys(ctx, "*").Val() {
			listed[key] = true
		}
	}
	want(t, "the keys of SCAN and KEYS", [2]int{keys, keys}, [2]int{len(scanned), len(listed)}, nil)
	eventually(t, "the client is sent to n3", func() error {
		for i := range 2 * keys {
			if to, _ := redis.IsMovedError(masters[i%2].Get(ctx, fmt.Sprint(i/2)).Err()); to == c.n(3).clusterAddr() {
				return nil
			}
		}
		return fmt.Errorf("none of %d keys has moved", keys)
	})
	for _, rdb := range masters[:2] {
		ok, err := rdb.FlushAll(ctx).Result()
		want(t, "FLUSHALL", "OK", ok, err)
	}
	want(t, "DBSIZE", 0, c.n(1).do("DBSIZE").(int64), nil)
}

// changeFunctionsAt sends changes of a library to all masters. Each accepts a change, and some master
// refuses its repetition.
func changeFunctionsAt(t *testing.T, masters []*redis.Client) {
	change := func(how, what string, libraries int) {
		t.Helper()
		for _, rdb := range masters {
			if err := rdb.Do(t.Context(), "FUNCTION", how, what).Err(); err != nil {
				t.Fatalf("FUNCTION %s at %v: %v", how, rdb, err)
			}
			all, err := rdb.FunctionList(t.Context(), redis.FunctionListQuery{}).Result()
			want(t, "the libraries after "+how, libraries, len(all), err)
		}
		for _, rdb := range masters {
			if rdb.Do(t.Context(), "FUNCTION", how, what).Err() != nil {
				return
			}
		}
		t.Errorf("FUNCTION %s succeeded twice", how)
	}
	const code = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
	change("LOAD", code, 1)
	if masters[1].FunctionLoad(t.Context(), code+" ").Err() == nil {
		t.Error("another text was loaded without REPLACE")
	}
	dump := masters[0].FunctionDump(t.Context()).Val()
	change("DELETE", "lib", 0)
	change("RESTORE", dump, 1)
}
