package replica

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// answers stands in for a peer's request: it collects how it is answered.
type answers struct{ ch chan answered }

type answered struct {
	body []byte
	code peer.Code
	err  string
}

func newAnswers() answers { return answers{make(chan answered, 1)} }

func (a answers) Reply(body []byte) { a.ch <- answered{body: bytes.Clone(body)} }

func (a answers) Fail(code peer.Code, text string) { a.ch <- answered{code: code, err: text} }

// ask sends a request whose body is overwritten as soon as the handler has returned.
func (g *rig) ask(kind uint8, body []byte) answered {
	a := newAnswers()
	if !g.Serve(kind, body, g.clock.Now(), a) {
		g.t.Fatalf("kind %d is not served", kind)
	}
	for i := range body {
		body[i] = 0xff
	}
	return <-a.ch
}

// read asks for keys and returns the answers.
func (g *rig) read(t rapid.TB, asks []wire.Query, stripped bool) []wire.Answer {
	t.Helper()
	r := g.ask(peer.KindRead, wire.AppendRead(nil, asks, stripped))
	if r.err != "" {
		t.Fatal(r.err)
	}
	out, err := wire.DecodeAnswers(nil, r.body, len(asks))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestServeApplyAndRead: cells arrive by one request and are compared and
// fetched by another, whether the cache has them or not.
func TestServeApplyAndRead(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(t *rapid.T) {
		cache := rapid.SampledFrom([]int64{-1, 4 << 20}).Draw(t, "cache")
		g := startRig(t, storage.Options{}, Options{CacheBytes: cache, Lanes: rapid.IntRange(1, 2).Draw(t, "lanes")})
		defer g.close()
		model := map[string]*version.Cell{}
		for range rapid.IntRange(1, 4).Draw(t, "requests") {
			cells := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) wire.KeyedCell {
				return wire.KeyedCell{Key: keyOf(rapid.IntRange(0, 5).Draw(t, "key")), Cell: randomCell(t)}
			}), 0, 6).Draw(t, "cells")
			if r := g.ask(peer.KindApply, wire.AppendApply(nil, cells)); r.err != "" {
				t.Fatal(r.err)
			}
			for _, kc := range cells {
				model[string(kc.Key.Key)] = celltest.Merge(model[string(kc.Key.Key)], kc.Cell)
			}
		}
		asks := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) wire.Query {
			a := wire.Query{Key: keyOf(rapid.IntRange(0, 7).Draw(t, "key"))}
			if rapid.Bool().Draw(t, "known") {
				a.Digest = model[string(a.Key.Key)].Digest()
			}
			return a
		}), 0, 10).Draw(t, "asks")
		stripped := rapid.Bool().Draw(t, "stripped")
		for i, got := range g.read(t, asks, stripped) {
			want := model[string(asks[i].Key.Key)]
			switch {
			case want.Digest() == asks[i].Digest:
				if got.Status != wire.Same {
					t.Fatalf("ask %d: %v, want Same", i, got)
				}
			case want == nil:
				if got.Status != wire.Absent {
					t.Fatalf("ask %d: %v, want Absent", i, got)
				}
			default:
				if stripped {
					want = want.Summarize().Cell()
				}
				if got.Status != wire.Found || !bytes.Equal(got.Cell.Bytes(), want.Bytes()) {
					t.Fatalf("ask %d: %v, want %v", i, got, want)
				}
			}
		}
	})
}

// TestServeReadInline: what the cache knows is answered before the handler returns, and the
// handler does not wait for the rest.
func TestServeReadInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		if _, err := g.update(put(keyOf(1), "v")); err != nil {
			t.Fatal(err)
		}
		resume := g.pause(Options{})
		a := newAnswers()
		g.Serve(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: keyOf(1)}}, false), 0, a)
		if len(a.ch) != 0 || g.Stats().Jobs != 1 {
			t.Error("a cold cell was read by the handler")
		}
		_ = g.get(keyOf(1))
		a = newAnswers()
		g.Serve(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: keyOf(1)}}, false), 0, a)
		if len(a.ch) != 1 {
			t.Error("a hot cell was not answered at once")
		}
		resume()
		g.close()
	})
}

// TestServeDefersFullAnswer: an answer that is full defers the remaining cells, and asking again for those
// terminates.
func TestServeDefersFullAnswer(t *testing.T) {
	g := startRig(t, storage.Options{Durability: storage.Interval}, Options{})
	defer g.close()
	const n = 5
	asks := make([]wire.Query, n)
	value := strings.Repeat("x", g.Knobs.AnswerBytes/3)
	for i := range asks {
		asks[i].Key = keyOf(i)
		if _, err := g.update(put(keyOf(i), value)); err != nil {
			t.Fatal(err)
		}
	}
	rounds := 0
	for ; len(asks) > 0; rounds++ {
		var later []wire.Query
		for i, a := range g.read(t, asks, false) {
			switch {
			case a.Status == wire.Deferred:
				later = append(later, asks[i])
			case a.Status != wire.Found || len(a.Cell.Versions[0].Value) != len(value):
				t.Fatalf("round %d: %v", rounds, a.Status)
			}
		}
		if len(later) == len(asks) {
			t.Fatal("no progress")
		}
		asks = later
	}
	if rounds < 2 {
		t.Error("everything came at once")
	}
}

// TestServeRefuses: each failure has its code, and no request is answered twice.
func TestServeRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &faultyFS{FS: vfs.NewMem()}
		fs.free.Store(1 << 30)
		g := startRig(t, storage.Options{FS: fs, MinFreeBytes: 1 << 20}, Options{})
		f := newForeign(7, 0)
		f.put(t, "v")
		apply := func() []byte { return wire.AppendApply(nil, []wire.KeyedCell{{Key: keyOf(1), Cell: f.cell}}) }
		expect := func(what string, r answered, code peer.Code) {
			t.Helper()
			if r.code != code || code != 0 && r.err == "" {
				t.Errorf("%s: code %d %q, want %d", what, r.code, r.err, code)
			}
		}
		for _, kind := range []uint8{peer.KindApply, peer.KindRead, peer.KindScan, peer.KindCount, peer.KindHint, peer.KindInspect, peer.KindCollect} {
			expect("garbage", g.ask(kind, []byte{9, 9, 9}), peer.CodeMalformed)
			expect("nothing", g.ask(kind, nil), peer.CodeMalformed)
		}
		damaged := apply()
		damaged[len(damaged)-len(f.cell.Bytes())+20] ^= 1
		expect("a damaged cell", g.ask(peer.KindApply, damaged), peer.CodeMalformed)
		if g.get(keyOf(1)) != nil {
			t.Error("a damaged cell was applied")
		}
		for _, kind := range []uint8{0, peer.KindExec, peer.KindHistory, peer.KindStatus, 255} {
			if g.Serve(kind, nil, 0, newAnswers()) {
				t.Errorf("kind %d is served", kind)
			}
		}
		fs.free.Store(1)
		time.Sleep(2 * time.Second)
		expect("a full disk", g.ask(peer.KindApply, apply()), peer.CodeRefused)
		fs.free.Store(1 << 30)
		time.Sleep(2 * time.Second)
		expect("space again", g.ask(peer.KindApply, apply()), 0)
		g.pause(Options{CacheBytes: -1})()
		g.halt()
		expect("after the end", g.ask(peer.KindApply, apply()), peer.CodeClosed)
		expect("after the end", g.ask(peer.KindScan, wire.AppendScan(nil, wire.ScanRequest{})), peer.CodeOverloaded)
		expect("after the end", g.ask(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: keyOf(2)}}, false)), 0)
		if err := g.store.Close(); err != nil {
			t.Fatal(err)
		}
		expect("without a store", g.ask(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: keyOf(1)}}, false)), peer.CodeClosed)
	})
}

// connect runs a serving and a calling node over loopback, until the test ends.
func connect(t *testing.T, h peer.Handler) (call func(kind uint8, body []byte) ([]byte, error)) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := peer.New(peer.Options{Self: peer.Identity{Cluster: 1, Name: "server", Actor: 1}, Listener: l}, h)
	client := peer.New(peer.Options{Self: peer.Identity{Cluster: 1, Name: "client", Actor: 2}}, nil)
	client.SetPeers(map[string]string{"server": l.Addr().String()})
	ctx, stop := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() { _ = server.Run(ctx) })
	done.Go(func() { _ = client.Run(ctx) })
	t.Cleanup(func() { stop(); done.Wait() })
	for !client.Up("server") {
		time.Sleep(time.Millisecond)
	}
	return func(kind uint8, body []byte) ([]byte, error) {
		var out []byte
		ended := make(chan error)
		client.Call("server", peer.Foreground, kind, body, time.Now().Add(10*time.Second), func(r peer.Reply) {
			out = bytes.Clone(r.Body)
			ended <- r.Err
		})
		err := <-ended
		return out, err
	}
}

// TestOverPeers serves requests that come over a real connection.
func TestOverPeers(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	call := connect(t, func(r *peer.Request) {
		if !g.Serve(r.Kind, r.Body, r.Sent, r) {
			r.Fail(peer.CodeOthers, "unknown kind")
		}
	})
	f := newForeign(7, 0)
	for i := range 20 {
		f.put(t, "theirs")
		k := keyOf(i % 3)
		if _, err := call(peer.KindApply, wire.AppendApply(nil, []wire.KeyedCell{{Key: k, Cell: f.cell}})); err != nil {
			t.Fatal(err)
		}
		body, err := call(peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: k}}, false))
		if err != nil {
			t.Fatal(err)
		}
		got, err := wire.DecodeAnswers(nil, body, 1)
		if err != nil || !covers(got[0].Cell, f.cell) {
			t.Fatalf("read %v %v", got, err)
		}
	}
	var remote *peer.RemoteError
	if _, err := call(peer.KindRead, []byte("?")); !errors.As(err, &remote) || remote.Code != peer.CodeMalformed {
		t.Errorf("a malformed request: %v", err)
	}
	if _, err := call(peer.KindStatus, nil); !errors.As(err, &remote) || remote.Code != peer.CodeOthers {
		t.Errorf("another's kind: %v", err)
	}
}
