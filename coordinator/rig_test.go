package coordinator

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// rig is a cluster in one process: replicas over stores in memory, and a
// network that does what its test says. It lives in a synctest bubble.
type rig struct {
	t     rapid.TB
	nodes map[string]*node
	names []string
	stop  context.CancelFunc
	done  sync.WaitGroup
	clock *hlc.Clock // of all nodes, as if frames carried it

	hintLimit  int64              // of all nodes
	durability storage.Durability // likewise
	noCache    bool               // likewise: every read is one of the store

	requestMemory budget.Limit // of all nodes
	stepBytes     int          // likewise

	nonMember string // a further node, which is not in the ring; "": none

	realReads bool // replicas answer all reads themselves, and not by node.answers

	tracer     *tracer      // sees every call; nil: none does
	replyBytes atomic.Int64 // of all calls
	stores     sync.Map     // by node
	ejected    sync.Map     // the nodes that have resigned

	ahead map[string]time.Duration // how far each node's own clock is; nil: they share one

	mu   sync.Mutex
	down map[string]bool    // from the other nodes' view
	cuts map[[2]string]bool // from one node's view: another
	// presence is why one node cannot call another.
	presence  map[[2]string]peer.Presence
	suspected string // is not up, but can still be called
	hiccup    bool   // the suspected node may only be paused
	fate      func(from, to string, kind uint8) fate
	calls     map[uint8]int // by kind
	busy      bool          // nodes that are late are busy: what they are asked may take its time
}

// roundTrip is that of a rig's usual messages.
const roundTrip = 2 * time.Millisecond

// fate is what happens to one call.
type fate struct {
	delay       time.Duration // each way; 0: a millisecond
	delayReply  time.Duration // in addition
	pause       time.Duration // the sender stalls so long before it sends
	refuse      error         // certainly not sent
	loseRequest bool
	loseReply   bool      // the caller hears nothing
	cut         bool      // the reply is lost, and the caller hears of it
	twice       bool      // the request arrives twice
	code        peer.Code // what the node answers, having done nothing
}

type node struct {
	*Coordinator
	rig     *rig
	opts    Options
	name    string
	disk    *disk
	replica *replica.Replica
	store   *storage.Store
	stop    context.CancelFunc // of the coordinator alone
	stopped chan struct{}

	executor forward.Executor // the last one that was set

	mu   sync.Mutex
	view route.View
}

func (n *node) View() route.View {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.view
}

func (n *node) SetExecutor(x forward.Executor) {
	n.executor = x
	n.Coordinator.SetExecutor(x)
}

func (n *node) setView(v route.View) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.view = v
}

// bubble runs a test of a cluster in virtual time.
func bubble(t *testing.T, n int, opts Options, test func(r *rig)) {
	bubbleLimited(t, n, opts, 0, test)
}

// bubbleLimited is bubble with a bound of the hints for one owner.
func bubbleLimited(t *testing.T, n int, opts Options, hintLimit int64, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) { withRig(t, n, opts, &rig{hintLimit: hintLimit}, test) })
}

// bubbleWithMemory is bubble with a bound on the memory of a request.
func bubbleWithMemory(t *testing.T, n int, limit budget.Limit, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) { withRig(t, n, Options{}, &rig{requestMemory: limit}, test) })
}

// bubbleOne is bubble where only the coordinator's replica syncs a write before it answers. Until the test sets another
// fate, no other node syncs in its place.
func bubbleOne(t *testing.T, n int, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, n, Options{}, &rig{durability: storage.One}, func(r *rig) {
			r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: kind == peer.KindProbe} })
			synctest.Wait() // for each store's first background sync, which would otherwise race with the test's writes
			test(r)
		})
	})
}

// withRig runs a test on r. The caller has set those fields of r that are not as usual.
func withRig(t rapid.TB, n int, opts Options, r *rig, test func(r *rig)) {
	r.t, r.nodes, r.clock = t, map[string]*node{}, hlc.NewClock(nil)
	r.down, r.cuts, r.calls = map[string]bool{}, map[[2]string]bool{}, map[uint8]int{}
	for i := range n {
		r.names = append(r.names, fmt.Sprintf("n%d", i+1))
	}
	table := settledRing(t, min(n, 3), r.names...)
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	for _, name := range r.names {
		r.nodes[name] = r.start(ctx, name, opts, table)
	}
	if r.nonMember != "" {
		r.nodes[r.nonMember] = r.start(ctx, r.nonMember, opts, table)
	}
	for _, n := range r.nodes {
		r.introduceProcesses(n)
	}
	for _, n := range r.nodes { // only now, because their calls read r.nodes
		n.runInBackground(ctx)
	}
	defer r.close()
	test(r)
}

func (r *rig) start(ctx context.Context, name string, opts Options, table *ring.Ring) *node {
	r.t.Helper()
	disk := newDisk()
	store, err := storage.Open(storage.Options{Dir: "data", FS: disk, MemTableBytes: 256 << 10, CacheBytes: 1 << 20, MinFreeBytes: minFree, Durability: r.durability})
	if err != nil {
		r.t.Fatal(err)
	}
	cache := int64(1 << 20)
	if r.noCache {
		cache = -1
	}
	n := &node{rig: r, name: name, disk: disk, store: store, view: route.View{Ring: table}, stopped: make(chan struct{})}
	clock := r.clock
	if r.ahead != nil {
		clock = hlc.NewClock(func() time.Time { return time.Now().Add(r.ahead[name]) })
	}
	n.replica = replica.New(replica.Options{Store: store, Clock: clock, Lanes: 2, CacheBytes: cache, HintLimit: r.hintLimit, RequestMemory: r.requestMemory})
	r.stores.Store(name, store)
	opts.Self, opts.Health = name, checks{new(outlier.Detector), link{r, name}}
	n.opts = opts
	n.Coordinator = New(opts, n.replica, link{r, name}, n)
	n.SetExecutor(n.execute)
	r.done.Go(func() { _ = store.Run(ctx) })
	r.done.Go(func() { _ = n.replica.Run(ctx) })
	return n
}

// introduceProcesses does what a node's handshakes would: it learns which process runs each node, and whether all are upgraded.
func (r *rig) introduceProcesses(n *node) {
	n.SetProcess(n.name, 1)
	for name := range r.nodes {
		if name != n.name {
			n.SetProcess(name, 1)
		}
	}
}

// runInBackground begins a node's background work as a coordinator.
func (n *node) runInBackground(ctx context.Context) {
	var own context.Context
	own, n.stop = context.WithCancel(ctx)
	go func() {
		defer close(n.stopped)
		_ = n.Run(own)
	}()
}

// variant returns a node with n's view and options, but another name, replica or network. It does
// no background work, and the other nodes cannot call it.
func (n *node) variant(name string, r *replica.Replica, peers route.Peers) *node {
	v, opts := &node{rig: n.rig, name: name, disk: n.disk, store: n.store, replica: r, view: n.View()}, n.opts
	opts.Self = name
	v.Coordinator = New(opts, r, peers, v)
	v.SetExecutor(v.execute)
	n.rig.introduceProcesses(v)
	return v
}

func (r *rig) close() {
	for _, n := range r.nodes {
		n.stop()
	}
	for _, n := range r.nodes {
		<-n.stopped
	}
	time.Sleep(2 * time.Second) // what is still on its way arrives
	r.stop()
	r.done.Wait()
	for _, n := range r.nodes {
		if err := n.store.Close(); err != nil && !n.disk.fails {
			r.t.Error(err)
		}
	}
}

// setDown cuts a node off from the others, or connects it again.
func (r *rig) setDown(name string, down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down[name] = down
}

// cut has one node not reach another, or reach it again.
func (r *rig) cut(from, to string, cut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cuts[[2]string{from, to}] = cut
}

// setFate says what happens to calls from now on; nil: they arrive.
func (r *rig) setFate(f func(from, to string, kind uint8) fate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fate = f
}

// count returns how many calls of a kind there were since the last time.
func (r *rig) count(kind uint8) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.calls[kind]
	r.calls[kind] = 0
	return n
}

// execute is the rig's command table: GET, SET, INCR and WIPE, each of one key.
func (n *node) execute(ctx context.Context, req quorum.Request, x *forward.Exec) {
	for i := range x.Commands {
		cmd := &x.Commands[i]
		key := wire.Key{Slot: cmd.Slot, Key: cmd.Args[1]}
		switch string(cmd.Args[0]) {
		case "GET":
			reads := []quorum.Read{{Key: key, R: x.R}}
			n.Read(ctx, req, reads)
			cmd.Reply, cmd.Err = []byte(text(reads[0].Cell)), reads[0].Err
		case "SET":
			writes := []quorum.Write{{Update: replica.Update{Key: key, Operation: &always{Kind: replica.Put, Value: cmd.Args[2]}}, Quorum: x.Quorum, AsFallback: cmd.AsFallback}}
			n.Write(ctx, req, writes)
			cmd.Reply, cmd.Err = []byte("OK"), writes[0].Err
		case "INCR":
			var before int
			increment := decide(func(cur *version.Cell, _ int64) (replica.Change, error) {
				before, _ = strconv.Atoi(text(cur))
				return replica.Change{Kind: replica.Incr, By: 1}, nil
			})
			req.Receipts.AppendOutcome = func(dst []byte, _ int, _ replica.Operation, err error) []byte {
				return forward.AppendOutcome(dst, i, &forward.Command{Reply: fmt.Append(nil, before+1), Err: err})
			}
			writes := []quorum.Write{{
				Update: replica.Update{Key: key, Operation: increment}, Quorum: x.Quorum, Read: quorum.QuorumRead, AsFallback: cmd.AsFallback,
				HasReceipt: cmd.HasReceipt,
			}}
			n.Write(ctx, req, writes)
			cmd.Reply, cmd.Err = fmt.Append(nil, writes[0].Update.Number), writes[0].Err
		}
		if string(cmd.Args[0]) == "WIPE" {
			seen, err := version.ParseContext(string(cmd.Args[2]), key.Key)
			if err != nil {
				n.rig.t.Error(err)
			}
			writes := []quorum.Write{{Update: replica.Update{Key: key, Operation: decide(func(cur *version.Cell, _ int64) (replica.Change, error) {
				all := seen.Union(cur.Context())
				return replica.Change{Kind: replica.Delete, Context: &all}, nil
			})}, AsFallback: cmd.AsFallback}}
			n.Write(ctx, req, writes)
			cmd.Reply, cmd.Err = []byte("OK"), writes[0].Err
		}
		if _, ok := cmd.Err.(*route.UncertainError); ok { // as RESP would: an error is a reply
			cmd.Reply, cmd.Err = []byte("UNCERTAIN "+cmd.Err.Error()), nil
		}
	}
}

// text is what a plain read of the cell answers.
func text(c *version.Cell) string {
	if s, ok := c.Winner(time.Now().UnixMilli()); ok {
		return string(s.Value)
	}
	return "(none)"
}

// run runs one command through n as a client would: here or elsewhere.
func (n *node) run(class command.Class, args ...string) (string, error) {
	return n.runW(0, class, args...)
}

// runW is run at a W.
func (n *node) runW(w int, class command.Class, args ...string) (string, error) {
	cmd := forward.Command{Slot: ring.Slot([]byte(args[1])), Class: class, Key: key(args[1])}
	for _, a := range args {
		cmd.Args = append(cmd.Args, []byte(a))
	}
	x := &forward.Exec{Proto: 2, Quorum: route.Quorum{W: w}, Commands: []forward.Command{cmd}}
	for tries := 0; ; tries++ {
		to, err := n.Route(cmd.Slot, class)
		switch {
		case err != nil:
			return "", err
		case to == "":
			n.execute(context.Background(), quorum.Request{}, x)
		default:
			n.Forward(context.Background(), to, x)
		}
		if err := x.Commands[0].Err; err == nil || !route.NotStarted(err) || tries == 2 {
			return string(x.Commands[0].Reply), err
		}
	}
}

func (n *node) get(key string) (string, error)        { return n.run(command.Reading, "GET", key) }
func (n *node) set(key, value string) (string, error) { return n.run(command.Blind, "SET", key, value) }
func (n *node) incr(key string) (string, error)       { return n.run(command.RMW, "INCR", key) }

// key names a string key.
func key(name string) wire.Key {
	return wire.Key{Slot: ring.Slot([]byte(name)), Key: []byte(name)}
}

// holds is what the node's own replica has of a key; keeps includes hints.
func (n *node) holds(name string) *version.Cell { return n.cell(n.replica.Get(key(name))) }
func (n *node) keeps(name string) *version.Cell { return n.cell(n.replica.GetWithHints(key(name))) }

func (n *node) cell(c *version.Cell, err error) *version.Cell {
	n.rig.t.Helper()
	if err != nil {
		n.rig.t.Fatal(err)
	}
	return c
}

// decide is an operation that makes one change, which follows from the cell and the time.
type decide func(cur *version.Cell, now int64) (replica.Change, error)

func (d decide) Run(tx *replica.CellTx) error {
	c, err := d(tx.Cell(), tx.Now())
	if err != nil || c.Kind == 0 { // it leaves the cell as it is
		return err
	}
	return tx.Change(c)
}

// always is an operation that makes the same change whatever the cell is.
type always replica.Change

func (c *always) Run(tx *replica.CellTx) error { return tx.Change(replica.Change(*c)) }

// changeOf returns the change of an update whose operation is always, to be looked at or altered.
func changeOf(u replica.Update) *replica.Change { return (*replica.Change)(u.Operation.(*always)) }

// Degraded reports whether this node passes another one over, because it failed to store something.
func (c *Coordinator) Degraded(node string) bool { return c.Status(node).IsDegraded() }
