package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// direct is the Peers of a node in a cluster whose nodes call each other in one process, without delay.
type direct struct {
	nodes map[string]*node
	from  string
}

func (direct) Up(string) bool                   { return true }
func (direct) SuspectUntilPong(string)          {}
func (direct) MayBePaused(string) bool          { return false }
func (direct) IsReconnecting() bool             { return false }
func (direct) ContactEpoch() int64              { return 0 }
func (direct) Presence(string) peer.Presence    { return peer.Running }
func (direct) Speaks(string, peer.Version) bool { return true }
func (d direct) Call(to string, _ peer.Class, kind uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	n, a := d.nodes[to], answer(done)
	switch body = bytes.Clone(body); kind {
	case peer.KindExec:
		n.Forwarder.ServeExec(d.from, body, stamp(), a)
	case peer.KindTxn:
		n.Participant.ServeTxn(d.from, body, false, a)
	case peer.KindLeadership, peer.KindRecordInEpoch, peer.KindSettle, peer.KindProgress:
		n.serve(d.from, kind, body, a)
	case peer.KindApply, peer.KindHint:
		if plain, to := n.OpenCopy(quorum.Copy{From: d.from, Kind: kind, Request: body, Sent: stamp()}, a); to != nil {
			n.replica.Serve(kind, plain, stamp(), to)
		}
	default:
		if kind == peer.KindRead && wire.IsOrderedRead(body) {
			n.replica.ServeOrderedRead(body, n.leader, a)
		} else if !n.replica.Serve(kind, body, stamp(), a) {
			done(peer.Reply{Err: peer.ErrUnreachable})
		}
	}
}

// benchCluster starts three nodes, and returns a function that runs a pipeline through one of them.
func benchCluster(b *testing.B) func(lines ...string) []command.Call {
	r := &rig{t: b, nodes: map[string]*node{}, clock: hlc.NewClock(nil), names: []string{"n1", "n2", "n3"}}
	ctx, stop := context.WithCancel(context.Background())
	for _, name := range r.names {
		store, err := storage.Open(storage.Options{Dir: b.TempDir(), FS: vfs.Default, Durability: storage.Interval})
		if err != nil {
			b.Fatal(err)
		}
		n := &node{rig: r, name: name, store: store, view: route.View{Ring: settledRing(b, 3, r.names...)}}
		n.replica = replica.New(replica.Options{Store: store, Clock: r.clock})
		n.Coordinator = New(Options{Self: name}, n.replica, direct{r.nodes, name}, n)
		r.nodes[name] = n
	}
	run := r.pipelines(false)
	for _, n := range r.nodes {
		r.introduceProcesses(n)
	}
	for _, n := range r.nodes {
		r.done.Go(func() { _ = n.store.Run(ctx) })
		r.done.Go(func() { _ = n.replica.Run(ctx) })
		r.done.Go(func() { _ = n.Run(ctx) })
	}
	b.Cleanup(func() {
		stop()
		r.done.Wait()
		for _, n := range r.nodes {
			if err := n.store.Close(); err != nil {
				b.Error(err)
			}
		}
	})
	return func(lines ...string) []command.Call {
		calls := run(r.nodes["n1"], lines...)
		for i := range calls {
			if c := &calls[i]; c.Failed() != nil {
				b.Fatal(c.Failed())
			}
		}
		return calls
	}
}

// BenchmarkTypes compares commands on lists of 1 to 1,000 elements, and on sorted sets of as
// many members, with those on strings, and XADD to long streams, of which the second one trims:
// pipelines of 16, of which each command has a key of its own.
func BenchmarkTypes(b *testing.B) {
	const keys, most = 200, 1000
	run := benchCluster(b)
	value := strings.Repeat("x", 100)
	for i := range keys {
		size := (i + 1) * most / keys
		set := fmt.Appendf(nil, "ZADD z%d", i)
		for n := range size {
			set = fmt.Appendf(set, " %d m%d", n, n)
		}
		for _, name := range []string{"e", "t"} {
			run(slices.Repeat([]string{fmt.Sprint("XADD ", name, i, " * f ", value)}, 200)...)
		}
		run(fmt.Sprint("RPUSH l", i, strings.Repeat(" "+value, size)), string(set), fmt.Sprint("SET s", i, " ", value), fmt.Sprint("INCR c", i))
	}
	for _, c := range []string{
		"INCR c%d", "LPUSH l%d " + value, "RPOP l%d", "ZADD z%d %d m%d", "ZINCRBY z%d 1 m%d",
		"XADD e%d * f v", "XADD t%d MAXLEN ~ 200 * f v",
		"GET s%d", "LINDEX l%d 0", "LRANGE l%d 0 9", "ZSCORE z%d m%d",
	} {
		name, _, _ := strings.Cut(c, " ")
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			before, lines := processorTime(b), make([]string, benchBatch)
			for b.Loop() {
				for i := range lines {
					args := []any{rand.IntN(keys), rand.IntN(most), rand.IntN(most)}
					lines[i] = fmt.Sprintf(c, args[:strings.Count(c, "%d")]...)
				}
				run(lines...)
			}
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N)/benchBatch, "cpu-ns/key")
		})
	}
}

// processorTime returns what the process has used: it says something even beside other programs.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
