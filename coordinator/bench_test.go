package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// agreeable are peers that hold what this node holds and answer at once. So a benchmark
// measures only the coordinator and the local replica.
type agreeable struct{ answer *[]byte } // only the benchmark's goroutine reads

func (agreeable) Up(string) bool                   { return true }
func (agreeable) SuspectUntilPong(string)          {}
func (agreeable) MayBePaused(string) bool          { return false }
func (agreeable) IsReconnecting() bool             { return false }
func (agreeable) ContactEpoch() int64              { return 0 }
func (agreeable) Presence(string) peer.Presence    { return peer.Running }
func (agreeable) Speaks(string, peer.Version) bool { return true }
func (a agreeable) Call(_ string, _ peer.Class, kind uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	switch kind {
	case peer.KindRead:
		request, same := wire.ParseRead(body), wire.Answer{Age: time.Hour}
		*a.answer = request.BeginAnswer((*a.answer)[:0])
		for range request.Len() {
			*a.answer = wire.AppendOrder(wire.AppendAnswer(*a.answer, &same), &same, request.Order)
		}
		done(peer.Reply{Body: *a.answer})
	case peer.KindLeadership:
		done(peer.Reply{Body: leadership.Answer{OK: true}.Encode()})
	default:
		done(peer.Reply{})
	}
}

// benchBatch is how many commands one pipeline brings.
const benchBatch = 16

func benchNode(b *testing.B, members ...string) *Coordinator {
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem(), Durability: storage.Interval})
	if err != nil {
		b.Fatal(err)
	}
	rep := replica.New(replica.Options{Store: store})
	n := &node{view: route.View{Ring: settledRing(b, 3, members...)}}
	n.Coordinator = New(Options{Self: "n1"}, rep, agreeable{new([]byte)}, n)
	for _, name := range members {
		n.SetProcess(name, 1)
	}
	ctx, stop := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() { _ = rep.Run(ctx) })
	done.Go(func() { _ = n.Run(ctx) })
	b.Cleanup(func() {
		stop()
		done.Wait()
		if err := store.Close(); err != nil {
			b.Error(err)
		}
	})
	return n.Coordinator
}

func BenchmarkRead(b *testing.B) {
	c := benchNode(b, "n1", "n2", "n3")
	writes := make([]quorum.Write, benchBatch)
	for i := range writes {
		writes[i] = put(fmt.Sprint("key", i), "value")
	}
	c.Write(context.Background(), quorum.Request{}, writes)
	for _, row := range []struct {
		name    string
		keys, r int
		ordered bool
	}{{"R=1", benchBatch, 1, false}, {"R=2", benchBatch, 2, false}, {"GET", 1, 2, true}, {"MGET", benchBatch, 2, true}} {
		b.Run(row.name, func(b *testing.B) {
			reads := make([]quorum.Read, row.keys)
			for i := range reads {
				reads[i] = quorum.Read{Key: key(fmt.Sprint("key", i)), R: row.r, Ordered: row.ordered}
				reads[i].Projection.Head = true // as for GET
			}
			b.ReportAllocs()
			for b.Loop() {
				c.Read(context.Background(), quorum.Request{}, reads)
			}
			for i := range reads {
				if reads[i].Err != nil || reads[i].Cell == nil {
					b.Fatal(reads[i].Err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*row.keys), "ns/key")
		})
	}
}

func BenchmarkWrite(b *testing.B) {
	for _, members := range [][]string{{"n1", "n2", "n3"}, {"n1", "n2", "n3", "n4", "n5"}} {
		b.Run(fmt.Sprint("nodes=", len(members)), func(b *testing.B) { benchWrite(b, benchNode(b, members...)) })
	}
}

func benchWrite(b *testing.B, c *Coordinator) {
	var names []string // of keys that the node owns
	for i := 0; len(names) < benchBatch; i++ {
		name := fmt.Sprint("key", i)
		if slices.Contains(c.Ring().Lookup(key(name).Slot).Owners, c.Self()) {
			names = append(names, name)
		}
	}
	writes := make([]quorum.Write, benchBatch)
	b.ReportAllocs()
	for b.Loop() {
		for i := range writes {
			writes[i] = put(names[i], "value")
		}
		c.Write(context.Background(), quorum.Request{}, writes)
	}
	for i := range writes {
		if writes[i].Err != nil {
			b.Fatal(writes[i].Err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchBatch, "ns/key")
}
