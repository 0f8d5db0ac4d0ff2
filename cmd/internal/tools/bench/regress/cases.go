package regress

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// scenario is steps that run one after the other on a new cluster. No step relies on an earlier one.
type scenario struct {
	name  string
	nodes int
	flags string
	// roundTrip, unless it is 0, puts the nodes on hosts that are so far apart. Clients reach them without delay.
	roundTrip time.Duration
	lag       time.Duration // is added to the round trips of the last node
	mixed     bool          // the first node runs the old program on both sides
	ofSuite   bool          // the steps are rows of the suite
	steps     []step
}

// step is a fixed amount of work, so that counts do not depend on the machine's speed.
type step struct {
	name    string
	prepare string // a request that is not measured, and may be repeated
	clients []client
	times   int // that a client sends its request
	pause   time.Duration
	// rivals use the clients' keys until the clients are done. That is no fixed amount of work,
	// so the counts of such a step are left out.
	rivals []client
	// leavesWorkUndone says that the clients hang up early. The nodes decide how much has run by then, so these counts are left out too.
	leavesWorkUndone bool
	tolerated        string // begins the error replies that are no failures
	// fault hits the last node while the clients work, and returns when it has passed.
	fault    func(context.Context, *system.Cluster) error
	endsNode bool // the fault does
	// mustRecover has the clients work until well after the fault, and compares their rate with that before it.
	mustRecover bool
	// work replaces the clients, if they do more than repeat a request. It returns the times in order.
	work func(context.Context, *system.Cluster) outcome
	// row replaces all of the above but the name.
	row *suite.Row
}

// client is one connection.
type client struct {
	node    int    // counts round the cluster
	request string // as for expand
}

// spread returns n clients for each request, at one node after the other.
func spread(n int, requests ...string) (clients []client) {
	for _, request := range requests {
		for node := range n {
			clients = append(clients, client{node, request})
		}
	}
	return clients
}

type workload struct{ name, prepare, request string }

// scenarios returns all cases, with the given rows of the suite.
func scenarios(commands, tools []suite.Row) []scenario {
	return []scenario{
		requests("requests-3", 3, commands),
		requests("requests-5", 5, quickRows(commands)),
		requests("tools", 3, tools),
		{name: "uncached", nodes: 3, flags: "--cache 8MiB", steps: []step{
			{name: "strings", prepare: repeat(10, "MSET {s}~,$$$$$"), clients: spread(3, "GET {s}#1", "SET {s}#2 $"), times: 100},
			{name: "a large hash", prepare: repeat(10, "HSET h f~,$$$$$"), clients: spread(3, "HGET h f#1", "HSET h f#2 $"), times: 100},
		}},
		{name: "quiet-3", nodes: 3, steps: quiet()},
		{name: "quiet-7", nodes: 7, steps: quiet()},
		{name: "large", nodes: 3, steps: large(10)},
		// With the least memory that a node gets by default, some size falls between two limits that differ by half.
		{name: "limits", nodes: 1, flags: "--request-memory 64MiB", steps: large(16, 24, 36)},
		{name: "shapes-3", nodes: 3, roundTrip: roundTrip, steps: allShapes()},
		{name: "shapes-6", nodes: 6, roundTrip: roundTrip, steps: mainShapes()},
		pipelines(),
		slowReaders(),
		workers(),
		upgrade(),
		slowNode(),
		frozenNode("pipelines", numbered(hotKeys, "SADD {led&} x; EXPIRE {led&} 600;"), "SADD {led&} y"),
		frozenNode("readers", "MGET"+numbered(hotKeys, " {led&}"), "INCR {led&}"),
		fault("pause", 3, pauseNode(hiccup)),
		fault("syncs", 3, stallSyncs),
		fault("restart", 2, restartNode((*launch.Process).Stop)),
		fault("crash", 2, restartNode((*launch.Process).Kill)),
		recovery(),
	}
}

func repeat(n int, command string) string { return strings.Repeat(command+";", n) }

// quiet shows what the nodes do by themselves.
func quiet() []step {
	return []step{
		{name: "idle", clients: spread(1, "PING"), times: 20, pause: 200 * time.Millisecond},
		{name: "a few writes", clients: spread(1, "SET s# $"), times: 30, pause: 100 * time.Millisecond},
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
				name: fmt.Sprintf("%s on %d,000", w.name, n), prepare: tag.Replace(w.prepare), clients: spread(1, tag.Replace(w.request)), times: 1,
			})
		}
	}
	return steps
}

// fault sends a request of each path to so many of three nodes, from before a fault until well after it. The load is
// light, because nodes treat overload in another way.
func fault(name string, nodes int, inject func(context.Context, *system.Cluster) error) scenario {
	s := step{name: "mixed requests", times: 15, pause: 350 * time.Millisecond, fault: inject}
	if nodes < system.Replicas {
		s.endsNode, s.tolerated = true, "UNCERTAIN" // of the requests in flight at that node
	}
	s.clients = spread(nodes,
		"SET s# $", "GET s#", "INCR n#; EXPIRE n# 600", "EVAL redis.call('decr',KEYS[1])return(redis.call('incr',KEYS[2])) 2 e# e%",
	)
	return scenario{name: "fault-" + name, nodes: 3, steps: []step{s}}
}

// slowNode has a node that answers late, but not so late that it is ejected. The others are a quorum without it.
func slowNode() scenario {
	return scenario{name: "fault-slow", nodes: 3, roundTrip: roundTrip, lag: 70 * time.Millisecond, steps: []step{
		{name: "GET", prepare: "MSET s~,x", clients: spread(2, "GET s?"), times: 60},
		{name: "MGET", prepare: "MSET s~,x", clients: spread(2, "MGET"+numbered(10, " s?")), times: 30},
		{name: "SET", clients: spread(2, "SET s? x"), times: 40},
	}}
}

// frozenNode freezes a node whose own clients are busy with keys that the first node leads. The clients of the first node
// write these keys, and so wait only for what the frozen node holds.
func frozenNode(name, atFrozen, atLeader string) scenario {
	var clients []client
	for key := range hotKeys {
		clients = append(clients, client{0, strings.ReplaceAll(atLeader, "&", fmt.Sprint(key))})
	}
	return scenario{name: "fault-frozen-" + name, nodes: 3, roundTrip: roundTrip, steps: []step{{
		name: "writes at the leader", clients: clients, times: 100,
		rivals: slices.Repeat([]client{{2, atFrozen}}, 12), fault: pauseNode(2 * hiccup),
	}}}
}

// hiccup is how long a pause or a stall lasts.
const hiccup = 1500 * time.Millisecond

func pauseNode(length time.Duration) func(context.Context, *system.Cluster) error {
	return func(_ context.Context, c *system.Cluster) error {
		thaw := c.Nodes[2:].Freeze()
		time.Sleep(length)
		thaw()
		return nil
	}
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
