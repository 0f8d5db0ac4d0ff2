package admin

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// fakeNode is a node whose replicas hold nothing. It claims a key for each slot, and its clock only
// moves while it counts or looks through them.
type fakeNode struct {
	dispatch.Backend
	dispatch.Cluster
	operator
	now, took atomic.Int64 // Unix ms; ms that counting and looking take
	counts    int
	isLoading atomic.Bool
}

func (n *fakeNode) time() time.Time { return time.UnixMilli(n.now.Load()) }

func (n *fakeNode) Owns(uint16) bool { return true }

func (n *fakeNode) SiteRing() *ring.Ring { return nil }

func (n *fakeNode) Upgraded(peer.Version) bool { return true }

func (n *fakeNode) Count(_ context.Context, _ quorum.ScanQuorum, _ uint8, in ...ring.Range) (k wire.KeyCount, err error) {
	n.counts++
	n.now.Add(n.took.Load())
	if len(in) == 0 {
		in = []ring.Range{{Lo: 0, Hi: ring.Slots - 1}}
	}
	for _, r := range in {
		k.Live += uint64(r.Len())
	}
	return k, nil
}

func (n *fakeNode) CountOthers(context.Context, int) ([]wire.DBCount, error) {
	return []wire.DBCount{{DB: 3, KeyCount: wire.KeyCount{Live: 5, Expiring: 2, TTL: 9, Subexpiry: 1}}}, nil
}

func (n *fakeNode) CountLocal(wire.DBs, []ring.Range) int { return 0 }

func (n *fakeNode) ScanPage(context.Context, quorum.ScanQuorum, uint8, []byte, keyspace.Position, uint16, int) (keyspace.KeyPage, error) {
	n.now.Add(n.took.Load())
	return keyspace.KeyPage{Done: true}, nil
}

// Slots returns a table in which this node leads the first quarter of the slots.
func (n *fakeNode) Slots() *topology.SlotTable {
	return topology.NewSlotTable([]topology.SlotNode{{Name: "n1"}, {Name: "n2"}}, 0, []topology.SlotRange{
		{Range: ring.Range{Lo: 0, Hi: ring.Slots/4 - 1}, Leader: 0}, {Range: ring.Range{Lo: ring.Slots / 4, Hi: ring.Slots - 1}, Leader: 1},
	})
}

func (n *fakeNode) RecentSlots() *topology.SlotTable { return nil }

func (n *fakeNode) Quorum() (int, int, int) { return 1, 1, 1 }

func (n *fakeNode) Others() []string       { return nil }
func (n *fakeNode) InOtherSites() []string { return nil }

func (n *fakeNode) Members() int { return 2 }

func (n *fakeNode) Expired() int64 { return 7 }

func (n *fakeNode) ExpiredFields() int64 { return 0 }
func (n *fakeNode) Loading() bool        { return n.isLoading.Load() }

// noFeed is a change feed without changes.
type noFeed struct{}

func (noFeed) HasSlot(uint16) bool                              { return true }
func (noFeed) Subscribe()                                       {}
func (noFeed) HasSubscribers() bool                             { return false }
func (noFeed) Events() wire.Events                              { return 0 }
func (noFeed) Report(*wire.ChangeBatch) (heard <-chan struct{}) { return nil }

func (n *fakeNode) Info() []Section {
	return []Section{{"Dynaring", []Field{{"dynaring_node", "n1"}}}, {"Memory", []Field{{"dynaring_cache", "1"}}}}
}

// served is a server with the commands of this package.
type served struct {
	*fakeNode
	*Admin
	server *resp.Server
	t      *testing.T
	socket string
}

// serve serves a view of a node until the test ends.
func serve(t *testing.T, view topology.View, o Options) *served {
	t.Helper()
	n := &fakeNode{}
	n.now.Store(1_700_000_000_000)
	o.Node, o.Now, o.Logger = n, n.time, slog.New(slog.DiscardHandler)
	a, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	s, err := resp.New(resp.Options{Backend: n, Cluster: n, Feed: noFeed{}, Commands: a.Commands(), Settings: a.Settings(), Now: n.time})
	if err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(testenv.SocketDir(t), "s")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx, ln, view) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return &served{n, a, s, t, socket}
}

// say sends commands on a new connection, and returns the bytes of all replies.
func (s *served) say(lines ...string) string {
	s.t.Helper()
	c, err := net.Dial("unix", s.socket)
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(10 * time.Second))
	for _, l := range lines { // one at a time, so that each is a batch of its own
		fmt.Fprint(c, l+"\r\n")
	}
	fmt.Fprint(c, "QUIT\r\n")
	out, err := io.ReadAll(c)
	if err != nil && len(out) == 0 { // a server that has closed does not read the rest
		s.t.Errorf("%v: %v", lines, err)
	}
	return strings.TrimSuffix(string(out), "+OK\r\n")
}

func (*fakeNode) ScriptStore(k scriptstore.Kind) *scriptstore.Store { return scriptstore.New(k) }
