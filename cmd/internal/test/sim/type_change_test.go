package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A key that has expired beside a failed node keeps its hidden fields for a while. Whatever their type, a list of that
// name keeps the order of a transaction's pushes, although these share one timestamp.
func TestListOnAnExpiredKey(t *testing.T) {
	const pushes = `
		redis.call('RPUSH', KEYS[1], unpack(ARGV))
		redis.call('RPUSH', KEYS[1], 'c')
		redis.call('LPUSH', KEYS[1], 'b')
		redis.call('LPUSH', KEYS[1], 'a')
		redis.call('LMOVE', KEYS[1], KEYS[1], 'RIGHT', 'LEFT')
		return redis.call('RPUSH', KEYS[1], 'd')`
	var elements []string
	for i := range 200 {
		elements = append(elements, fmt.Sprint(i))
	}
	want := fmt.Sprint(slices.Concat([]string{"c", "a", "b"}, elements, []string{"d"}))
	inCluster(t, threeNodes, func(c *Cluster, do func(string, ...string) (any, error)) {
		must := func(node string, args ...string) any {
			t.Helper()
			reply, err := do(node, args...)
			if err != nil {
				t.Fatalf("%s %s: %v", args[0], args[1], err)
			}
			return reply
		}
		c.mustFault(t, "crash n3")
		time.Sleep(5 * time.Second)
		for _, create := range [][]string{
			{"XADD", "stream", "*", "f", "v"}, {"RPUSH", "list", "v"}, {"ZADD", "zset", "1", "v"}, {"HSET", "hash", "f", "v"}, {"SADD", "set", "v"},
			{"SETBIT", "bitmap", "140000", "1"},
		} {
			key := create[1]
			must("n1", create...)
			must("n1", "PEXPIRE", key, "100")
			time.Sleep(time.Second)
			must("n1", slices.Concat([]string{"EVAL", pushes, "1", key}, elements)...)
			for _, node := range []string{"n1", "n2"} {
				var got []string
				for _, element := range must(node, "LRANGE", key, "0", "-1").([]any) {
					got = append(got, FormatReply(element, nil))
				}
				if fmt.Sprint(got) != want {
					t.Errorf("after a %s, %s has %v", key, node, got)
				}
			}
		}
	})
}
