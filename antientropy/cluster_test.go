package antientropy

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// testCluster is the nodes n1, n2, … of one ring. Each node has a replica and an Exchange, on
// an in-memory network. There are no clients.
type testCluster struct {
	t     rapid.TB
	net   *memnet.Network
	view  atomic.Pointer[gossip.View]
	nodes []*testNode
	away  string // a member that the others see to be down, from the next event on

	mu      sync.Mutex
	events  []ring.Event
	changed chan struct{} // closed when the view is replaced
}

type testNode struct {
	*replica.Replica
	name        string
	host        *memnet.Host // of the last start
	all         *testCluster
	fs          vfs.FS
	store       *storage.Store
	clock       *hlc.Clock
	peers       *peer.Peers
	exchange    *Exchange
	stalls      *stall.Tracker
	mux         *peer.Mux
	limit       int64         // the hint limit for each other node; 0: the default
	minFree     uint64        // bytes of its disk
	wire        atomic.Int64  // bytes sent and received on the connections that it has dialled
	stop        func()        // nil: not running
	historySalt atomic.Uint64 // not 0: it reports another ring history than the other nodes
}

// startCluster starts n nodes, of which three own each slot. The caller stops
// them.
func startCluster(t rapid.TB, n int) *testCluster {
	o := newCluster(t, n)
	for _, m := range o.nodes {
		m.start()
	}
	return o
}

// newCluster returns a ring of n nodes that do not run yet.
func newCluster(t rapid.TB, n int) *testCluster {
	o := &testCluster{t: t, net: memnet.New(1, 0, 0), changed: make(chan struct{})}
	o.Add(ring.Event{Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 64}})
	for range n {
		o.join()
		o.allReady()
	}
	return o
}

// join adds a member, which does not run yet.
func (o *testCluster) join() *testNode {
	m := &testNode{name: fmt.Sprintf("n%d", len(o.nodes)+1), all: o, fs: vfs.NewMem()}
	o.nodes = append(o.nodes, m)
	o.Add(ring.Event{Kind: ring.Join, Name: m.name, Actor: uint64(len(o.nodes)), Weight: 1})
	return m
}

// allReady promotes every pending owner to owner.
func (o *testCluster) allReady() {
	for _, m := range o.nodes {
		for _, a := range o.View().Ring.PendingOf(m.name) {
			o.Add(ring.Event{Kind: ring.Ready, Name: m.name, Since: a.Since, Slots: []ring.Range{a.Range}})
		}
	}
}

// Add appends an event to the history, as the gossip does.
func (o *testCluster) Add(e ring.Event) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	e.ID, e.Time = ring.EventID(len(o.events)+1), hlc.Timestamp(len(o.events)+1)
	e.Slots = ring.JoinRanges(e.Slots)
	o.events = append(o.events, e)
	v := &gossip.View{Alive: map[string]bool{}}
	var err error
	if v.History, err = ring.NewHistory(o.events...); err != nil {
		o.t.Fatal(err)
	}
	if v.Ring, err = ring.Replay(v.History); err != nil {
		o.t.Fatal(err)
	}
	for _, m := range v.Ring.Members() {
		v.Alive[m.Name] = m.Name != o.away
	}
	o.view.Store(v)
	close(o.changed)
	o.changed = make(chan struct{})
	return nil
}

func (o *testCluster) Changed() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.changed
}

func (o *testCluster) View() *gossip.View { return o.view.Load() }

func (o *testCluster) close() {
	for _, m := range o.nodes {
		m.halt()
	}
}

func (m *testNode) addr() string { return m.name + ":1" }

// start starts a stopped node on its old data.
func (m *testNode) start() {
	t := m.all.t
	for _, other := range m.all.nodes {
		if other.peers != nil {
			other.peers.SetPeers(m.all.addrs())
		}
	}
	var err error
	m.store, err = storage.Open(storage.Options{Dir: "data", FS: m.fs, Durability: storage.Interval, MinFreeBytes: m.minFree})
	if err != nil {
		t.Fatal(err)
	}
	m.clock = hlc.NewClock(nil)
	m.Replica = replica.New(replica.Options{Store: m.store, Clock: m.clock, CacheBytes: 16 << 20, HintLimit: m.limit})
	m.host = m.all.net.Host(m.name, m.name)
	listener, err := m.host.Listen(m.addr())
	if err != nil {
		t.Fatal(err)
	}
	m.peers = peer.New(peer.Options{
		Self: peer.Identity{Cluster: 7, Name: m.name, Actor: m.store.Actor().ID}, Listener: listener, Clock: m.clock,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			c, err := m.host.Dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return &meter{Conn: c, bytes: &m.wire}, nil
		},
	}, m.serve)
	m.stalls = stall.NewTracker(m.peers.Up, slog.New(slog.DiscardHandler))
	m.exchange = NewExchange(ExchangeOptions{Self: m.name}, m.Replica, m.peers, m.all)
	m.mux = new(peer.Mux)
	m.mux.Handle(m.exchange.ServeCompare, peer.KindCompare)
	m.mux.Handle(m.mux.Queue(1, 16, func(req *peer.Request) { req.Fail(peer.CodeOverloaded, "too many pulls") }, m.exchange.ServePull), peer.KindPull)
	m.peers.SetPeers(m.all.addrs())
	m.run()
}

func (o *testCluster) addrs() map[string]string {
	addrs := map[string]string{}
	for _, m := range o.nodes {
		addrs[m.name] = m.addr()
	}
	return addrs
}

func (m *testNode) serve(req *peer.Request) {
	switch {
	case m.Serve(req.Kind, req.Body, req.Sent, req):
	case m.mux.Handles(req.Kind):
		m.mux.Serve(req)
	case req.Kind == peer.KindHistory && len(req.Body) > 0:
		req.Reply(nil) // confirmed
	case req.Kind == peer.KindHistory:
		req.Reply(binary.LittleEndian.AppendUint64(nil, m.all.View().History.Digest()^m.historySalt.Load())) // they share one view
	default:
		req.Fail(1, "not known")
	}
}

func (m *testNode) run() {
	var ends []func()
	runPeers := func(ctx context.Context) error { return m.mux.Run(ctx, m.peers.Run) }
	for _, run := range []func(context.Context) error{m.store.Run, m.Run, runPeers, m.exchange.Run} {
		ctx, cancel := context.WithCancel(context.Background())
		var part sync.WaitGroup
		part.Go(func() {
			if err := run(ctx); err != nil {
				m.all.t.Errorf("%s: %v", m.name, err)
			}
		})
		ends = append(ends, func() { cancel(); part.Wait() })
	}
	m.stop = func() {
		for _, end := range slices.Backward(ends) {
			end()
		}
		if err := m.store.Close(); err != nil {
			m.all.t.Errorf("%s: %v", m.name, err)
		}
	}
}

func (m *testNode) halt() {
	if m.stop != nil {
		m.stop()
		m.stop = nil
	}
}

// put merges cells, and waits.
func (m *testNode) put(cells ...wire.KeyedCell) {
	if err := applyCells(context.Background(), m.Replica, cells, time.Now()); err != nil {
		m.all.t.Fatal(err)
	}
}

// awaitInSync waits until every node knows that it is in sync with all others.
func (o *testCluster) awaitInSync(within time.Duration) {
	end := time.Now().Add(within)
	for {
		open, lag := 0, time.Duration(0)
		for _, m := range o.nodes {
			if m.stop != nil {
				var s Status
				m.exchange.FillStatus(&s, nil)
				open, lag = open+s.Unsynced, max(lag, s.Lag)
			}
		}
		if open == 0 {
			return
		}
		if time.Now().After(end) {
			o.t.Fatalf("%d pairs are not in sync after %v, the oldest for %v", open, within, lag)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// checkConverged checks that all owners of a slot hold the same cells.
func (o *testCluster) checkConverged() {
	o.t.Helper()
	r := o.View().Ring
	byName := map[string]*testNode{}
	for _, m := range o.nodes {
		byName[m.name] = m
	}
	for slot := range uint16(storage.Slots) {
		names := r.Lookup(slot).Owners
		for _, name := range names[1:] {
			if a, b := byName[names[0]].SlotHash(slot), byName[name].SlotHash(slot); a != b {
				o.t.Fatalf("slot %d: %s and %s differ", slot, names[0], name)
			}
		}
	}
}

func (o *testCluster) total() (out ExchangeStatus) {
	for _, m := range o.nodes {
		var s Status
		m.exchange.FillStatus(&s, nil)
		out.Compared += s.Exchange.Compared
		out.Differed += s.Exchange.Differed
		out.Sent += s.Exchange.Sent
		out.Received += s.Exchange.Received
		out.Bytes += s.Exchange.Bytes
	}
	return out
}

func (o *testCluster) wire() (n int64) {
	for _, m := range o.nodes {
		n += m.wire.Load()
	}
	return n
}

// meter counts the bytes that a connection sends and receives.
type meter struct {
	net.Conn
	bytes *atomic.Int64
}

func (m *meter) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	m.bytes.Add(int64(n))
	return n, err
}

func (m *meter) Write(b []byte) (int, error) {
	n, err := m.Conn.Write(b)
	m.bytes.Add(int64(n))
	return n, err
}

// minter creates versions as a coordinator would.
type minter struct {
	actor vclock.Actor
	clock *hlc.Clock
	floor uint64
}

func newMinter(id uint64) *minter {
	return &minter{actor: vclock.Actor{ID: id}, clock: hlc.NewClock(nil)}
}

// write returns the cell after a write on top of cur.
func (m *minter) write(t rapid.TB, cur *version.Cell, w version.Write) *version.Cell {
	next, _, dot, err := cur.Put(m.mint(), w)
	if err != nil {
		t.Fatal(err)
	}
	m.floor = dot.Counter // also of another cell: no dot is minted twice
	return next
}

// edit applies an edit to cur, and returns the delta that would be replicated.
func (m *minter) edit(t rapid.TB, cur *version.Cell, e version.Edit) *version.Cell {
	_, delta, dot, err := cur.Edit(m.mint(), e)
	if err != nil {
		t.Fatal(err)
	}
	m.floor = dot.Counter
	return delta.Cell()
}

func (m *minter) mint() version.Mint {
	return version.Mint{Actor: m.actor, Floor: m.floor, Time: m.clock.Now(), Now: m.clock.WallMillis(), ClockMax: 10}
}

func testKey(i int) wire.Key {
	key := fmt.Appendf(nil, "key:%d", i)
	return wire.Key{Slot: ring.Slot(key), Key: key}
}
