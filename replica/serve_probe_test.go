package replica

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/serve"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// TestStale: cells that a peer sent too long ago, by the clock that the two nodes share, are
// refused.
func TestStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer g.close()
		f := newForeign(7, 0)
		f.put(t, "v")
		send := func(kind uint8, k wire.Key, sent hlc.Timestamp) answered {
			cells := []wire.KeyedCell{{Key: k, Cell: f.cell}}
			body := wire.AppendApply(nil, cells)
			if kind == peer.KindHint {
				body = appendHint(nil, "n2", true, cells)
			}
			a := newAnswers()
			g.Serve(kind, body, sent, a)
			return <-a.ch
		}
		for i, kind := range []uint8{peer.KindApply, peer.KindHint} {
			k := keyOf(i)
			now := g.clock.Now().Millis()
			if r := send(kind, k, hlc.TimestampAt(now-wire.MaxMessageAge.Milliseconds()-1)); r.code != peer.CodeStale || r.err == "" {
				t.Errorf("kind %d, too old: %+v", kind, r)
			}
			if g.held(t, k) != nil {
				t.Errorf("kind %d: it was stored all the same", kind)
			}
			if r := send(kind, k, hlc.TimestampAt(now-wire.MaxMessageAge.Milliseconds())); r.err != "" || g.held(t, k) == nil {
				t.Errorf("kind %d, just in time: %+v", kind, r)
			}
		}
		g.clock.Observe(hlc.TimestampAt(g.now() + 3600_000)) // from a peer whose clock is ahead
		if r := send(peer.KindApply, keyOf(2), hlc.TimestampAt(g.now())); r.code != peer.CodeStale {
			t.Errorf("by a wall clock that is behind: %+v", r)
		}
	})
}

// TestProbe: the answer comes when the disk has synced, in every mode. Any number of probes
// uses only one worker.
func TestProbe(t *testing.T) {
	eachMode(t, func(t *testing.T, mode storage.Durability) {
		synctest.Test(t, func(t *testing.T) {
			fs := &faultyFS{FS: vfs.NewMem()}
			fs.free.Store(1 << 30)
			g := startRig(t, storage.Options{FS: fs, Durability: mode}, Options{})
			release := make(chan struct{})
			slow := func() error { <-release; return nil }
			fs.syncs.Store(&slow)
			var asked []answers
			for range 2 * serve.PointWorkers {
				a := newAnswers()
				g.Serve(peer.KindProbe, nil, 0, a)
				asked = append(asked, a)
			}
			synctest.Wait()
			answered := 0
			for _, a := range asked {
				answered += len(a.ch)
			}
			if answered > 0 {
				t.Errorf("%d of %d answered while the disk hangs", answered, len(asked))
			}
			if r := g.ask(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: keyOf(1)}}, false)); r.err != "" {
				t.Errorf("reads have to wait: %+v", r)
			}
			fs.syncs.Store(nil)
			close(release)
			for _, a := range asked {
				if r := <-a.ch; r.err != "" {
					t.Errorf("%+v", r)
				}
			}
			if r := g.ask(peer.KindProbe, nil); r.err != "" {
				t.Errorf("the next: %+v", r)
			}
			g.close()
		})
	})
}

// TestProbesAreBounded: the number of probes that wait for a disk that hangs is bounded.
func TestProbesAreBounded(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	g.halt()
	g.Replica = New(Options{Store: g.store}) // not running
	last := newAnswers()
	var waiting []answers
	for range serve.MaxJobs {
		a := newAnswers()
		g.Serve(peer.KindProbe, nil, 0, a)
		waiting = append(waiting, a)
	}
	g.Serve(peer.KindProbe, nil, 0, last)
	if r := <-last.ch; r.code != peer.CodeOverloaded {
		t.Errorf("%+v", r)
	}
	g.run()
	for _, a := range waiting {
		if r := <-a.ch; r.err != "" {
			t.Errorf("%+v", r)
		}
	}
	g.halt()
	if r := g.ask(peer.KindProbe, nil); r.code != peer.CodeOverloaded {
		t.Errorf("after the end: %+v", r)
	}
	if err := g.store.Close(); err != nil {
		t.Fatal(err)
	}
}
