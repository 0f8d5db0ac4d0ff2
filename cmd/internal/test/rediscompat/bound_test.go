package rediscompat

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/resp/fidelity"
)

// Over max-data under noeviction, a node answers as Redis does over maxmemory.
func TestOOMLikeRedis(t *testing.T) {
	t.Parallel()
	const lines = `SET a b
MSET a b c d
HSET h f v
INCR n
GET kept
EXPIRE kept 1000
RENAME queue renamed
DEL renamed
MULTI
SET a b
EXEC
EVAL "return redis.call('set','a','b')" 0
EVAL "return redis.pcall('set',KEYS[1],'b')" 1 a
EVAL "return redis.call('get','kept')" 0
EVAL "redis.call('del','a') return redis.call('set','a','b')" 0
EVAL "#!lua\nreturn 1" 0
EVAL "#!lua flags=allow-oom\nreturn redis.call('set','a','c')" 0
EVAL "#!lua flags=no-writes\nreturn redis.call('get','a')" 0
FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 1 end)"
CONFIG SET %s 0
SET a b`
	_, dial := runServing(t)
	want, got := talkWhileFull(t, startRedis(t), "maxmemory", lines), talkWhileFull(t, dial, "max-data", lines)
	for i, line := range strings.Split(lines, "\n") {
		if got[i] != want[i] {
			t.Errorf("%s: %s, in Redis %s", line, got[i], want[i])
		}
	}
}

// talkWhileFull sets a parameter to less than is stored, and returns the replies to lines, which may name it as %s.
func talkWhileFull(t *testing.T, dial fidelity.Dial, parameter, lines string) (replies []string) {
	t.Helper()
	scripts, err := fidelity.Parse("test", fmt.Sprintf(lines, parameter))
	if err != nil {
		t.Fatal(err)
	}
	ctx, c := t.Context(), redis.NewClient(&redis.Options{
		Dialer:   func(context.Context, string, string) (net.Conn, error) { return dial() },
		PoolSize: 1, ReadTimeout: time.Minute, MaxRetries: -1,
	})
	defer c.Close()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		err := c.MSet(ctx, "kept", "v", "queue", "v", "ballast", strings.Repeat("v", 100_000)).Err()
		if err == nil {
			err = c.ConfigSet(ctx, parameter, "64kb").Err()
		} else if strings.HasPrefix(err.Error(), "OOM") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("no write is refused: %v", err)
		}
	}
	for _, step := range scripts[0].Steps {
		var args []any
		for _, arg := range step.Args {
			args = append(args, string(arg))
		}
		replies = append(replies, fmt.Sprint(c.Do(ctx, args...).Result()))
	}
	return replies
}

func TestMaxDataTakesSizes(t *testing.T) {
	t.Parallel()
	_, dial := runServing(t)
	for _, c := range [][2]string{
		{"70000", "70000"}, {"200k", "200000"}, {"64KB", "65536"}, {"3m", "3000000"}, {"3MiB", "3145728"}, {"1tb", "1099511627776"},
		{"0", "0"}, {"77777b", "77777"},
		{`""`, "77777"}, {"gb", "77777"}, {"-1", "77777"}, {"80%", "77777"}, {"99999999999gb", "77777"}, // refused
		{"65535", "77777"}, {"9mb hz x", "77777"}, {"9mb evict-databases x", "77777"}, {"9mb evict-databases 16", "77777"},
	} {
		ask(t, dial, "CONFIG SET max-data "+c[0])
		reply := ask(t, dial, "CONFIG GET max-data")
		if got := string(reply.List()[1].Bytes()); got != c[1] {
			t.Errorf("after %s it is %s", c[0], got)
		}
	}
}

// One pipeline of short commands that each store much stops near the bound.
func TestPipelineStopsAtTheBound(t *testing.T) {
	t.Parallel()
	const maxData, valueBytes, commands = 1 << 20, 200_000, 40
	_, dial := runServing(t)
	ctx, c := t.Context(), redis.NewClient(&redis.Options{
		Dialer:   func(context.Context, string, string) (net.Conn, error) { return dial() },
		PoolSize: 1, ReadTimeout: time.Minute, MaxRetries: -1,
	})
	defer c.Close()
	if err := c.ConfigSet(ctx, "max-data", fmt.Sprint(maxData)).Err(); err != nil {
		t.Fatal(err)
	}
	for _, command := range []func(key string) []any{
		func(key string) []any { return []any{"SETRANGE", key, valueBytes, "v"} },
		func(key string) []any { return []any{"BITFIELD", key, "SET", "u8", fmt.Sprint("#", valueBytes), 1} },
		func(key string) []any {
			return []any{"EVAL", "return redis.call('set', KEYS[1], string.rep('v', ARGV[1]))", 1, key, valueBytes}
		},
	} {
		pipeline := c.Pipeline()
		for i := range commands {
			pipeline.Do(ctx, command(fmt.Sprint("k", i))...)
		}
		if _, err := pipeline.Exec(ctx); !strings.HasPrefix(fmt.Sprint(err), "OOM") {
			t.Errorf("%s: %v", command("")[0], err)
		}
		if keys, err := c.DBSize(ctx).Result(); err != nil || keys*valueBytes > 3*maxData {
			t.Errorf("%s has made %d keys, %v", command("")[0], keys, err)
		}
		if err := c.FlushAll(ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
}
