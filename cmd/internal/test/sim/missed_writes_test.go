package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// A node that has missed writes, and has not been repaired yet, must read and change a
// collection as if it had seen them. In these commands, % stands for the key, and @ for a key
// in another slot.
var missed = []struct{ before, away, after string }{
	// Commands on the whole key, mixed with commands on its fields.
	{"HSET % a 1 b 1", "HSET % old 1", "MULTI; DEL %; HSET % x 1"},
	{"HSET % a 1 b 1", "HSET % old 1", "DEL %; HSET % x 1"},
	{"HSET % a 1 b 1", "HSET % old 1", "MULTI; HSET % x 1; DEL %"},
	{"HSET % a 1 b 1", "HSET % old 1", "MULTI; HGET % a; HLEN %"},
	{"HSET % a 1 b 1", "HSET % old 1", "MULTI; HGET % a; EXPIRE % 100"},
	{"HSET % a 1 b 1", "DEL %", "MULTI; HGET % a; HLEN %; EXISTS %"},
	{"SADD % a b; SADD %z z", "SADD % old", "MULTI; SISMEMBER % a; SUNIONSTORE % %z"},
	{"HSET % LONG", "HSET % old 1", "MULTI; DEL %; HSET % x 1"},
	{"HSET @ n 1; HSET % a 1 b 1", "HSET % old 1", "RENAME @ %"},
	{"SADD @ n 1; SADD % a b", "SADD % old", "SUNIONSTORE % @"},
	// Removing the last elements that the node knows of.
	{"SADD % a c; EXPIRE % 1000", "SADD % b", "SREM % a c; EXISTS %"},
	{"HSET % a 1; EXPIRE % 1000", "HSET % b 1", "HDEL % a; HSET % c 1"},
	{"SADD % a b", "SADD % old", "SPOP % 100"},
	{"HSET % a 1 b 1 d 1; EXPIRE % 1000", "HDEL % b d", "HDEL % a; HSET % c 1"},
	{"HSET % a 1 b 1 d 1", "HDEL % b d", "MULTI; HDEL % a; SADD % m"},
	{"SADD % a b d; SADD %z y; EXPIRE % 1000", "SREM % b d", "MULTI; SMOVE % %z a; SMOVE %z % y"},
	// The key was deleted, or has changed its type.
	{"HSET % a 1 b 1; EXPIRE % 1000", "DEL %", "SADD % m; TYPE %"},
	{"HINCRBY % a 1; HINCRBY % b 1", "DEL %", "SADD % m; TYPE %"},
	{"HINCRBY % a 1", "FLUSHALL", "SADD % m; TYPE %"},
	{"HINCRBY % a 1", "HINCRBY % a 1; FLUSHALL", "HINCRBY % a 2"},
	{"SADD % a; EXPIRE % 1000", "DEL %", "HGET % x"},
	{"HSET % LONG; EXPIRE % 1000", "DEL %", "SADD % x"},
	{"HSET % a 1; EXPIRE % 1000", "SET % x; DEL %", "SADD % x"},
	{"SADD % m", "DEL %; HSET % a 1", "SADD % x"},
	{"SADD % m", "DEL %; HSET % LONG", "SADD % x"},
	{"SADD % m", "DEL %; HINCRBY % n 1; HSET % LONG; HDEL % n", "SADD % x"},
	{"SADD % LONG", "DEL %; HSET % LONG", "SADD % x"},
	{"HSET % a 1", "DEL %; SET % s", "HSET % x 1"},
	{"HSET % h 2", "HINCRBY % h -7; DEL %", "FLUSHALL"},
	// The ends of lists, and what lies between them.
	{"RPUSH % a b c", "LPOP %; RPUSH % d", "LPOP %; RPOP %; RPUSH % e; LPUSH % f"},
	{"RPUSH % a b c", "DEL %", "RPUSH % x; LPUSH % y"},
	{"RPUSH % a b; EXPIRE % 1000", "LPOP % 2", "RPUSH % c"},
	{"RPUSH % a b", "RPUSH % c", "MULTI; LPOP % 2; RPUSH % d"},
	{"RPUSH % a b", "DEL %; HSET % LONG", "RPUSH % x"},
	{"RPUSH % a b; RPUSH @ x", "RPUSH % c", "LMOVE % @ RIGHT LEFT; LRANGE @ 0 -1"},
	{"RPUSH % LONG", "LPOP %; RPOP %; LPUSH % first", "LPOP % 2; RPOP %; LLEN %"},
	{"RPUSH % LONG", "LPUSH % a b c", "LINDEX % 100; LSET % 100 x; LINSERT % BEFORE x y; LPOS % x"},
	{"RPUSH % LONG", "LPOP % 3", "LTRIM % 2 5; RPUSH % z"},
	{"RPUSH % LONG", "DEL %; RPUSH % a", "RPUSH % z; LPOP %"},
	// Increments that a SET replaces.
	{"INCRBY % 5", "INCRBY % 10", "SET % 17; GET %"},
	{"SET @ x", "INCRBY % 10", "SET % 17; GET %"},
	{"SET @ x", "INCRBY % 10", "SETEX % 1000 17; GET %"},
	{"SET % 3", "INCRBY % 10", "SET % 17; GET %"},
	{"SET % 3", "INCRBY % 10", "MULTI; SET % 17; GET %"},
	{"SET % words", "DEL %; INCRBY % 10", "SET % 17; GET %"},
}

func TestMissedWrites(t *testing.T) {
	var long []string
	for i := range 200 {
		long = append(long, fmt.Sprintf("long-%d-%s", i, strings.Repeat("y", 60)))
	}
	inCluster(t, []string{"n1", "n2", "n3"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		// carry runs lines at a node, as one transaction if they begin with MULTI.
		carry := func(at, key, lines string) (answers []string) {
			var commands [][]string
			for l := range strings.SplitSeq(lines, "; ") {
				l = strings.NewReplacer("%", key, "@", "other:"+key[1:4], "LONG", strings.Join(long, " ")).Replace(l)
				commands = append(commands, strings.Fields(l))
			}
			client := NewClient(c.Net.Host("client", "127.0.2.30"), c.Node(at).Addr(), changeLimit)
			defer client.Close()
			run := client.Pipeline
			if commands[0][0] == "MULTI" {
				run, commands = client.Transaction, commands[1:]
			}
			replies, err := run(commands...)
			if err != nil {
				t.Fatalf("%s at %s: %v", lines, at, err)
			}
			for _, r := range replies {
				text := strings.Fields(strings.Trim(FormatReply(r, nil), "[]"))
				if len(text) > 10 && !strings.HasPrefix(lines, "LRANGE") {
					slices.Sort(text)
				}
				answers = append(answers, strings.Join(text, " "))
			}
			return answers
		}
		settle := func() {
			if err := c.AwaitSettled(); err != nil {
				t.Fatal(err)
			}
		}
		for i, m := range missed {
			for at := range 2 { // the first owner, which has missed it, and another one
				var got [2][]string
				for apart := range got {
					key := fmt.Sprintf("{%03d}%d", 100+4*i+2*at+apart, i)
					owners := ownersOf(t, ask, key)
					first, second := owners[0], owners[1]
					carry(first, key, m.before)
					settle()
					if apart == 1 {
						c.Fault("cut " + first + "|" + second + " " + owners[2])
						time.Sleep(8 * time.Second)
					}
					carry(second, key, m.away)
					if apart == 1 {
						c.Fault("heal")
						for range 5000 { // until the first owner has a quorum, and is seen: repairs take longer
							_, err := ask(first, "EXISTS", key+"x")
							if err == nil && (at == 0 || !strings.Contains(explain(t, ask, owners[at], key+"x"), "down")) {
								break
							}
							time.Sleep(time.Millisecond)
						}
					}
					got[apart] = carry(owners[at], key, m.after)
					settle()
					for _, line := range []string{"TYPE %", "HLEN %", "SCARD %", "EXPIRETIME %", "HKEYS %", "SMEMBERS %", "LRANGE % 0 -1"} {
						answer := carry(second, key, line)[0]
						if line == "EXPIRETIME %" && len(answer) > len("(integer) -1") {
							answer = "some time"
						}
						words := strings.Fields(answer)
						if line != "LRANGE % 0 -1" {
							slices.Sort(words)
						}
						got[apart] = append(got[apart], line+": "+strings.Join(words, " "))
					}
				}
				if !slices.Equal(got[0], got[1]) {
					t.Errorf("before %q, missed %q, then %q at owner %d:\n%.300q, not\n%.300q", m.before, m.away, m.after, at+1, got[1], got[0])
				}
			}
		}
	})
}

func explain(t *testing.T, ask func(string, ...string) (any, error), at, key string) string {
	t.Helper()
	r, err := ask(at, "DEXPLAIN", key)
	if err != nil {
		t.Fatal(err)
	}
	return FormatReply(r, nil)
}

// ownersOf returns the owners of a key, in order.
func ownersOf(t *testing.T, ask func(string, ...string) (any, error), key string) (names []string) {
	t.Helper()
	for _, part := range strings.Split(explain(t, ask, "n1", key), "[name ")[1:] {
		if f := strings.Fields(part); f[2] == "owner" {
			names = append(names, f[0])
		}
	}
	return names
}

// A SET replaces a counter even while its node cannot reach the node that did the increments.
func TestSetReplacesMissedCounter(t *testing.T) {
	inCluster(t, []string{"n1", "n2", "n3"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		for at := range 2 {
			key := fmt.Sprintf("counter%d", at)
			owners := ownersOf(t, ask, key)
			here, there := owners[at], owners[1-at]
			c.Fault("cut " + here + "|" + there)
			time.Sleep(8 * time.Second)
			for _, step := range [][]string{{there, "INCRBY", key, "3"}, {here, "SET", key, "10"}} {
				if _, err := ask(step[0], step[1:]...); err != nil {
					t.Fatal(step, err)
				}
			}
			c.Fault("heal")
			if err := c.AwaitSettled(); err != nil {
				t.Fatal(err)
			}
			if got, err := ask(there, "GET", key); err != nil || FormatReply(got, nil) != `10` {
				t.Errorf("after INCRBY 3 at %s and SET 10 at %s: %v, %v", there, here, FormatReply(got, nil), err)
			}
		}
	})
}
