package regress

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/bench/system"
	"github.com/dynaring/dynaring/cmd/internal/launch"
)

// scenario is steps that run one after the other on a new cluster. No step relies on an earlier one.
type scenario struct {
	name  string
	nodes int
	flags string
	steps []step
}

// step is a fixed amount of work, so that counts do not depend on the machine's speed.
type step struct {
	name     string
	prepare  string   // a request that is not measured, and may be repeated
	requests []string // as for expand; each has a client at each of the first nodes
	nodes    int      // that have clients
	times    int      // that a client sends its request
	pause    time.Duration
	// fault hits the last node while the clients work, and returns when it has passed.
	fault func(context.Context, *system.Cluster) error
}

type workload struct{ name, prepare, request string }

var ordinary = []workload{
	{"SET", "", "SET s# $"},
	{"GET", "MSET s~,$", "GET s#"},
	{"counter", "", "INCR n#; EXPIRE n# 600"},
	{"hash", "", "HSET h# f% $; HGETALL h#"},
	{"sorted set", "", "ZADD board % m#; ZRANGE board 0 9"},
	{"queue", "", "RPUSH q# $; BLPOP q# 5"},
	{"stream", "", "XADD x# MAXLEN 10 * f $; XRANGE x# - +"},
	{"several keys", "", "MSET d# $ d% $; MGET d# d%; DEL d# d%"},
	{"MULTI", "", "MULTI; INCR m#; INCR m%; EXEC"},
	{"script", "", "EVAL redis.call('decr',KEYS[1])return(redis.call('incr',KEYS[2])) 2 e# e%"},
	{"PUBLISH", "", "PUBLISH news $"},
	{"SCAN", "MSET s~,$", "SCAN 0"},
}

func scenarios() []scenario {
	return []scenario{
		{"ordinary-3", 3, "", eachOrdinary()},
		{"ordinary-5", 5, "", eachOrdinary()},
		{"uncached", 3, "--cache 8MiB", []step{
			{name: "strings", prepare: repeat(10, "MSET {s}~,$$$$$"), requests: []string{"GET {s}#1", "SET {s}#2 $"}, nodes: 3, times: 100},
			{name: "a large hash", prepare: repeat(10, "HSET h f~,$$$$$"), requests: []string{"HGET h f#1", "HSET h f#2 $"}, nodes: 3, times: 100},
		}},
		{"quiet-3", 3, "", quiet()},
		{"quiet-7", 7, "", quiet()},
		{"large", 3, "", large(10)},
		// With the least memory that a node gets by default, some size falls between two limits that differ by half.
		{"limits", 1, "--request-memory 64MiB", large(16, 24, 36)},
		fault("pause", 3, pauseNode),
		fault("syncs", 3, stallSyncs),
		fault("restart", 2, restartNode((*launch.Process).Stop)),
		fault("crash", 2, restartNode((*launch.Process).Kill)),
	}
}

func repeat(n int, command string) string { return strings.Repeat(command+";", n) }

func eachOrdinary() (steps []step) {
	for _, o := range ordinary {
		steps = append(steps, step{name: o.name, prepare: o.prepare, requests: []string{o.request}, nodes: 3, times: 60})
	}
	return steps
}

// quiet shows what the nodes do by themselves.
func quiet() []step {
	return []step{
		{name: "idle", requests: []string{"PING"}, nodes: 1, times: 20, pause: 200 * time.Millisecond},
		{name: "a few writes", requests: []string{"SET s# $"}, nodes: 1, times: 30, pause: 100 * time.Millisecond},
	}
}

// moveAll is a script that moves a sorted set to a list, as queues do with their due jobs.
const moveAll = "while(redis.call('zcard',KEYS[1])>0)do(function(due)" +
	"redis.call('zrem',KEYS[1],unpack(due))redis.call('lpush',KEYS[2],unpack(due))end)(redis.call('zrange',KEYS[1],0,999))end"

// large returns single requests on so many thousands of elements.
func large(thousands ...int) (steps []step) {
	for _, n := range thousands {
		for _, w := range []workload{
			{"commands", repeat(n, "HSET {k}a f~,$"), "HGETALL {k}a; RENAME {k}a {k}b"},
			{"MULTI", "", "MULTI;" + repeat(n, "SADD {k}a ~") + "EXEC"},
			{"script", repeat(n, "ZADD {k}a ~,~"), "EVAL " + moveAll + " 2 {k}a {k}b"},
		} {
			tag := strings.NewReplacer("{k}", fmt.Sprintf("{%d}", len(steps)))
			steps = append(steps, step{
				name: fmt.Sprintf("%s on %d,000", w.name, n), prepare: tag.Replace(w.prepare), requests: []string{tag.Replace(w.request)}, nodes: 1, times: 1,
			})
		}
	}
	return steps
}

// fault sends a request of each path to so many of three nodes, from before a fault until well after it. The load is
// light, because nodes treat overload in another way.
func fault(name string, nodes int, inject func(context.Context, *system.Cluster) error) scenario {
	s := step{name: "mixed requests", nodes: nodes, times: 15, pause: 350 * time.Millisecond, fault: inject}
	for _, o := range ordinary {
		if slices.Contains([]string{"SET", "GET", "counter", "script"}, o.name) {
			s.requests = append(s.requests, o.request)
		}
	}
	return scenario{"fault-" + name, 3, "", []step{s}}
}

// hiccup is how long a pause or a stall lasts.
const hiccup = 1500 * time.Millisecond

func pauseNode(_ context.Context, c *system.Cluster) error {
	thaw := c.Nodes[2:].Freeze()
	time.Sleep(hiccup)
	thaw()
	return nil
}

// stallSyncs has strace hold back every sync, until it detaches.
func stallSyncs(ctx context.Context, c *system.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, hiccup)
	defer cancel()
	strace := exec.CommandContext(ctx, "strace", "-f", "-p", fmt.Sprint(c.Nodes[2].PID()), "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=60s")
	strace.Cancel = func() error { return strace.Process.Signal(syscall.SIGTERM) }
	if out, err := strace.CombinedOutput(); ctx.Err() == nil {
		return fmt.Errorf("it needs strace, and the right to trace: %w %s", err, out)
	}
	return nil
}

func restartNode(end func(*launch.Process)) func(context.Context, *system.Cluster) error {
	return func(_ context.Context, c *system.Cluster) error {
		end(c.Nodes[2])
		return c.Start(2)
	}
}
