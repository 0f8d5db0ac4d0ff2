package forward

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Frames beyond the queue's bound are refused as not started.
func TestServeBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fw := startForwarder(t)
		hold := make(chan struct{})
		fw.SetExecutor(func(_ context.Context, _ quorum.Request, x *Exec) {
			<-hold
			x.Commands[0].Reply = []byte("done")
		})
		x := &Exec{Commands: []Command{{Args: [][]byte{[]byte("PING")}}}}
		body := AppendExec(nil, x, []int32{0}, time.Second)
		sent := maxQueuedJobs + 2*execWorkers()
		answers := make(chan peer.Reply, sent)
		for range sent {
			fw.ServeExec("", body, hlc.TimestampAt(time.Now().UnixMilli()), answer(func(r peer.Reply) { answers <- r }))
		}
		time.Sleep(10 * time.Millisecond)
		refused := len(answers)
		for range refused {
			if a := <-answers; !notStarted(a.Err) {
				t.Fatal(a.Err)
			}
		}
		if refused < execWorkers()/2 || refused > 2*execWorkers() {
			t.Fatalf("%d of %d refused", refused, sent)
		}
		close(hold)
		for range sent - refused {
			if a := <-answers; a.Err != nil {
				t.Fatal(a.Err)
			}
		}
	})
}

// A frame that cannot be read is refused.
func TestServeMalformed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		startForwarder(t).ServeExec("", []byte{1, 2}, hlc.TimestampAt(time.Now().UnixMilli()), answer(func(a peer.Reply) {
			if !notStarted(a.Err) {
				t.Error(a.Err)
			}
		}))
	})
}

// Commands that a process receives after a long pause are not started: they would overwrite
// what was written meanwhile.
func TestServeStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fw := startForwarder(t)
		ran := 0
		fw.SetExecutor(func(_ context.Context, _ quorum.Request, x *Exec) {
			ran++
			x.Commands[0].Reply = []byte("done")
		})
		body := AppendExec(nil, &Exec{Commands: []Command{{Args: [][]byte{[]byte("PING")}}}}, []int32{0}, time.Second)
		for _, age := range []time.Duration{wire.MaxMessageAge, wire.MaxMessageAge + time.Millisecond} {
			sent := hlc.TimestampAt(time.Now().Add(-age).UnixMilli())
			answers := make(chan peer.Reply, 1)
			fw.ServeExec("", body, sent, answer(func(r peer.Reply) { answers <- r }))
			if a := <-answers; (age > wire.MaxMessageAge) != (a.Err != nil && notStarted(a.Err)) {
				t.Errorf("%v old: %v", age, a.Err)
			}
		}
		if ran != 1 {
			t.Errorf("run %d times, want once", ran)
		}
	})
}

// answer is a request as its server sees it.
type answer func(peer.Reply)

func (a answer) Reply(body []byte)        { a(peer.Reply{Body: body}) }
func (a answer) Delayed(peer.Delay)       {}
func (a answer) Speaks(peer.Version) bool { return true }
func (a answer) Fail(code peer.Code, text string) {
	a(peer.Reply{Err: &peer.RemoteError{Code: code, Text: text}})
}

type noRing struct{}

func (noRing) View() route.View { return route.View{} }

// startForwarder runs a Forwarder without peers, whose commands do nothing, until the test ends.
func startForwarder(t *testing.T) *Forwarder {
	r := startReplica(t)
	log, router := slog.New(slog.DiscardHandler), route.New(route.Options{Self: "n1"}, r, nil, noRing{})
	fw := New(Options{Logger: log}, router, r)
	fw.SetLeadership(driver.New(nil, router, r, log), nil)
	fw.SetExecutor(func(context.Context, quorum.Request, *Exec) {})
	var running sync.WaitGroup
	running.Go(func() { fw.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		time.Sleep(reportDelayAfter) // the last timer fires
	})
	return fw
}

// startReplica runs a replica over a store in memory until the test ends.
func startReplica(t *testing.T) *replica.Replica {
	t.Helper()
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	r := replica.New(replica.Options{Store: store, Lanes: 2})
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(t.Context()) })
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}
