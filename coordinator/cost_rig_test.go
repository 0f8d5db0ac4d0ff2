package coordinator

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// effort is the counted work of all nodes of a cluster, by the kinds below.
type effort [effortKinds]uint64

const (
	rowsRead = iota
	bytesRead
	bytesSent
	allocations
	bytesAllocated
	effortKinds
)

var effortNames = [effortKinds]string{"rows read", "bytes read", "bytes between nodes", "allocations", "bytes allocated"}

// meteredCluster is three nodes with stores in memory, whose work is counted. It lives in a
// synctest bubble. Allocations are those of the process, so a test that counts them must not be
// parallel.
type meteredCluster struct {
	*rig
	t     *testing.T
	table *command.Table
	envs  map[*node]*command.Env
	sent  atomic.Uint64
}

// meteredCache is the size of each node's cache of cells.
const meteredCache = 32 << 20

// meteredKnobs make each read of a range pay in full. Otherwise only the ranges of a small key would come from the cache.
func meteredKnobs() knobs.Knobs {
	k := knobs.Default()
	k.NoRuns = true
	return k
}

// meteredPeers counts the bytes of requests and replies.
type meteredPeers struct {
	direct
	sent *atomic.Uint64
}

func (m meteredPeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	m.sent.Add(uint64(len(body)))
	m.direct.Call(to, class, kind, body, deadline, func(r peer.Reply) {
		m.sent.Add(uint64(len(r.Body)))
		done(r)
	})
}

func newMeteredCluster(t *testing.T) *meteredCluster { return newSkewedCluster(t, nil) }

// newSkewedCluster gives some nodes a clock of their own, which is ahead.
func newSkewedCluster(t *testing.T, ahead map[string]time.Duration) *meteredCluster {
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, nodes: map[string]*node{}, clock: hlc.NewClock(nil), names: []string{"n1", "n2", "n3"}}
	c := &meteredCluster{rig: r, t: t, table: table, envs: map[*node]*command.Env{}}
	for _, name := range r.names {
		store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem(), Durability: storage.Interval})
		if err != nil {
			t.Fatal(err)
		}
		n := &node{rig: r, name: name, store: store, view: route.View{Ring: settledRing(t, 3, r.names...)}}
		clock := r.clock
		if by, own := ahead[name]; own {
			clock = hlc.NewClock(func() time.Time { return time.Now().Add(by) })
		}
		n.replica = replica.New(replica.Options{Store: store, Clock: clock, CacheBytes: meteredCache, Knobs: meteredKnobs()})
		n.Coordinator = New(Options{Self: name}, n.replica, meteredPeers{direct{r.nodes, name}, &c.sent}, n)
		r.nodes[name], c.envs[n] = n, r.env(n, table)
		c.envs[n].MaxValue = func() int { return 64 << 20 }
		n.SetExecutor(NewRunner(n.Coordinator, c.envs[n]).Execute)
	}
	ctx, stop := context.WithCancel(context.Background())
	for _, n := range r.nodes {
		r.introduceProcesses(n)
	}
	for _, n := range r.nodes {
		r.done.Go(func() { _ = n.store.Run(ctx) })
		r.done.Go(func() { _ = n.replica.Run(ctx) })
		r.done.Go(func() { _ = n.Run(ctx) })
	}
	t.Cleanup(func() {
		stop()
		r.done.Wait()
		for _, n := range r.nodes {
			if err := n.store.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	return c
}

// measure returns the work that do causes on all nodes, including replication after its reply.
func (c *meteredCluster) measure(do func()) (spent effort) {
	var before, after runtime.MemStats
	synctest.Wait()
	rows, bytes := c.read()
	sent := c.sent.Load()
	runtime.ReadMemStats(&before)
	do()
	synctest.Wait()
	runtime.ReadMemStats(&after)
	spent[rowsRead], spent[bytesRead] = c.read()
	spent[rowsRead] -= rows
	spent[bytesRead] -= bytes
	spent[bytesSent] = c.sent.Load() - sent
	spent[allocations], spent[bytesAllocated] = after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
	return spent
}

func (c *meteredCluster) read() (rows, bytes uint64) {
	for _, n := range c.nodes {
		m := n.store.Metrics()
		rows, bytes = rows+m.RowsRead, bytes+m.BytesRead
	}
	return rows, bytes
}

func argsOf(text string) (args [][]byte) {
	for word := range strings.FieldsSeq(text) {
		args = append(args, []byte(word))
	}
	return args
}

// do runs a command through a node as a client's connection would, and fails the test if the
// reply is an error.
func (c *meteredCluster) do(n *node, text string) command.Reply {
	c.t.Helper()
	return c.must(c.try(n, argsOf(text), false))
}

func (c *meteredCluster) must(reply command.Reply, err error) command.Reply {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return reply
}

// try runs a command by itself or, with inMulti, as a transaction. A blocking command does not wait.
func (c *meteredCluster) try(n *node, args [][]byte, inMulti bool) (reply command.Reply, err error) {
	p := &Pipeline{Cluster: n.Coordinator, Env: c.envs[n], Proto: proto.RESP2}
	cmd, words := c.table.Find(args), command.Request{Args: args}
	if cmd == nil {
		return reply, fmt.Errorf("%.40q is not a command on keys", args)
	}
	if cmd.Blocks() && cmd.Kind != version.Stream {
		wait, err := p.Env.ParseBlocking(cmd, words)
		if err != nil {
			return reply, err
		}
		words = wait.Attempt(0, waitq.Turn{}).Request
	}
	if cmd.IsMultiKey() && !(inMulti && cmd.InOneSlot(words.Args)) {
		reply, err = p.MultiKey(context.Background(), cmd, words)
	} else if _, err = p.Add(cmd, words); err == nil {
		if !inMulti {
			p.Run(context.Background())
		} else if err := p.RunAtomic(context.Background()); err != nil {
			return reply, err
		}
		call := command.Outcome(p.Calls)
		reply, err = call.Reply, call.Err
	}
	if err == nil {
		reply, err = reply.Decoded()
	}
	if f := reply.Err(); err == nil && f != nil {
		err = f
	}
	if err != nil {
		return reply, fmt.Errorf("%.40q: %w", args[:min(len(args), 8)], err)
	}
	return reply, nil
}

// flat returns the words of a reply, however it is nested.
func flat(r command.Reply) (words []string) {
	switch {
	case len(r.List()) > 0:
		for _, part := range r.List() {
			words = append(words, flat(part)...)
		}
	case len(r.Bytes()) > 0:
		words = []string{string(r.Bytes())}
	case strings.HasPrefix(string(r.Append(nil, proto.RESP2)), ":"):
		words = []string{fmt.Sprint(r.Int())}
	}
	return words
}

func (c *meteredCluster) expect(n *node, inMulti bool, text string, want []string) {
	c.t.Helper()
	if got := flat(c.must(c.try(n, argsOf(text), inMulti))); !slices.Equal(got, want) {
		c.t.Fatalf("%.80s through %s, in MULTI: %t:\n%.40q, want\n%.40q", text, n.name, inMulti, got, want)
	}
}

// members returns the words of members from one number up to another, each behind its number if
// it is scored.
func members(from, to int, scored bool) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		if scored {
			fmt.Fprint(&b, " ", i)
		}
		b.WriteString(" " + costMember(i))
	}
	return b.String()
}

func costMember(i int) string { return fmt.Sprintf("member:%073d", i) }
