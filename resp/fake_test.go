package resp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// fakeCluster is a cluster whose nodes share one store in memory, which keeps cells as a
// replica does. Slot s belongs to node s modulo the number of nodes.
type fakeCluster struct {
	nodes []*fakeNode
	*fakeWaitQueues

	mu    sync.Mutex
	cells map[string]*version.Cell // by cellName
	now   time.Time
	wall  bool // use the wall clock, not now
	clock *hlc.Clock
}

// fakeNode is one node: a Backend and a Cluster over the store.
type fakeNode struct {
	*fakeCluster
	name   string
	actor  vclock.Actor
	server *Server

	// fault, if set, returns the error of an operation on a key. If that is nil, the
	// operation is carried out.
	fault   func(op string, key []byte) error
	down    bool        // Slots leaves the node out: it is stopping, or the others cannot reach it
	silent  atomic.Bool // the others do not reach the node
	table   *topology.SlotTable
	tableOf string
	// scanFault, if set, returns the error of ScanPage at a position. If that is nil, it
	// returns a page.
	scanFault func(at keyspace.Position) error
	// owner, if set, overrides which node a slot belongs to.
	owner func(slot uint16, class command.Class) string
	calls struct {
		sync.Mutex
		reads, writes, forwards int
		r, w                    int // the last operation's quorums
	}
}

// cellName is the key, in other databases than 0 after two zeros and the database.
func cellName(k wire.Key) string {
	if k.DB == 0 {
		return string(k.Key)
	}
	return string([]byte{0, 0, k.DB}) + string(k.Key)
}

// keyOf returns the key of a cellName.
func keyOf(name string) (k wire.Key) {
	if strings.HasPrefix(name, "\x00\x00") {
		k.DB, name = name[2], name[3:]
	}
	k.Slot, k.Key = ring.Slot([]byte(name)), []byte(name)
	return k
}

// newFake returns a cluster of nodes n1, n2, … that share opts.
func newFake(t testing.TB, nodes int, opts Options) *fakeCluster {
	c := &fakeCluster{cells: map[string]*version.Cell{}, now: time.UnixMilli(1_700_000_000_000)}
	c.clock = hlc.NewClock(c.time)
	c.fakeWaitQueues = newFakeWaitQueues(c)
	for i := range nodes {
		n := &fakeNode{fakeCluster: c, name: fmt.Sprintf("n%d", i+1), actor: vclock.Actor{ID: uint64(i + 1)}}
		o := opts
		o.Backend, o.Cluster, o.Feed = n, n, fakeFeed{c}
		if o.Now == nil {
			o.Now = c.time
		}
		if o.Settings == nil {
			o.Settings = with(func(*dispatch.Settings) {})
		}
		s, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		n.server = s
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (c *fakeCluster) time() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wall {
		return time.Now()
	}
	return c.now
}

func (c *fakeCluster) sleep(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func (n *fakeNode) Coalescer() coordinator.BatchRunner { return n }

func (n *fakeNode) OwnerSet(uint16) int { return 0 }

func (n *fakeNode) IsOrdered(uint16, command.Class, route.Quorum) bool { return false }

func (n *fakeNode) MayAnnounce(route.Quorum) bool { return false }

func (n *fakeNode) Route(slot uint16, class command.Class) (string, error) {
	owner := n.nodes[int(slot)%len(n.nodes)].name
	if n.owner != nil {
		owner = n.owner(slot, class)
	}
	if owner == n.name {
		return "", nil
	}
	if owner == "" {
		return "", &route.NoQuorumError{Op: route.OpRoute, Need: 1}
	}
	return owner, nil
}

func (n *fakeNode) Read(_ context.Context, _ quorum.Request, ops []quorum.Read) {
	n.calls.Lock()
	n.calls.reads++
	n.calls.r = ops[len(ops)-1].R
	n.calls.Unlock()
	for i := range ops {
		op := &ops[i]
		if op.Err = n.faulty("read", op.Key.Key); op.Err == nil {
			op.Cell, op.Err = n.Local(op.Key)
			op.Now = n.time().UnixMilli()
		}
	}
}

func (n *fakeNode) Write(_ context.Context, _ quorum.Request, ops []quorum.Write) {
	n.calls.Lock()
	n.calls.writes++
	n.calls.w = ops[len(ops)-1].W
	n.calls.Unlock()
	for i := range ops {
		op := &ops[i]
		if op.Err = n.faulty("write", op.Update.Key.Key); op.Err == nil {
			op.Err = n.update(&op.Update)
		}
		n.changed(op.Update.Key)
	}
}

func (n *fakeNode) WriteTxn(ctx context.Context, req quorum.Request, ops []quorum.Write) {
	n.Write(ctx, req, ops)
}

func (n *fakeNode) faulty(op string, key []byte) error {
	if n.fault == nil {
		return nil
	}
	return n.fault(op, key)
}

// update carries out a write as a replica does.
func (n *fakeNode) update(u *replica.Update) (err error) {
	stamp, now := n.clock.Now(), n.time()
	n.mu.Lock()
	defer n.mu.Unlock()
	t := &fakeCellAccess{n: n, u: u, cell: n.cells[cellName(u.Key)]}
	t.m = version.Mint{Actor: n.actor, Time: stamp, Now: now.UnixMilli(), ClockMax: 10, MaxSiblings: 4}
	return u.Operation.(*command.Call).Write(t)
}

// fakeCellAccess gives an operation access to a cell, as a replica does.
type fakeCellAccess struct {
	n    *fakeNode
	u    *replica.Update
	cell *version.Cell
	m    version.Mint
}

func (t *fakeCellAccess) Now() int64                { return t.m.Now }
func (t *fakeCellAccess) Cell() *version.Cell       { return t.cell }
func (t *fakeCellAccess) Number() int64             { return t.u.Number }
func (t *fakeCellAccess) Written() *version.Version { return &t.u.Delta.Versions[0] }

func (t *fakeCellAccess) Change(c replica.Change) (err error) {
	var next *version.Cell
	switch t.m.Rule = c.Rule; c.Kind {
	case replica.Incr:
		next, t.u.Delta, t.u.Number, err = t.cell.Increment(t.m, c.By)
	case replica.Renew:
		next, t.u.Delta, t.u.Dot, err = t.cell.Renew(t.m, c.Expiry, false)
	case replica.Edit:
		next, t.u.Delta, t.u.Dot, err = t.cell.Edit(t.m, *c.Edit)
	default:
		next, t.u.Delta, t.u.Dot, err = t.cell.Put(t.m, version.Write{
			Tombstone: c.Kind == replica.Delete, Value: c.Value, Expiry: c.Expiry, Context: c.Context,
		})
	}
	if err == nil {
		t.cell = next
		t.n.cells[cellName(t.u.Key)] = next
	}
	return err
}

// Forward runs the commands on the other node, and then overwrites the copies of the
// arguments that it gave to that node, which may not use them any longer.
func (n *fakeNode) Forward(ctx context.Context, node string, x *forward.Exec) {
	if forward.InOneFrame(x.Commands) < len(x.Commands) {
		panic("commands of more than one frame, which have no order")
	}
	n.calls.Lock()
	n.calls.forwards++
	n.calls.Unlock()
	var sent forward.Exec
	sent.Proto, sent.Quorum = x.Proto, x.Quorum
	for _, cmd := range x.Commands {
		args := make([][]byte, len(cmd.Args))
		for i, a := range cmd.Args {
			args[i] = bytes.Clone(a)
		}
		sent.Commands = append(sent.Commands, forward.Command{Slot: cmd.Slot, DB: cmd.DB, Class: cmd.Class, Args: args, InTxn: cmd.InTxn})
	}
	for _, other := range n.nodes {
		if other.name == node {
			coordinator.NewRunner(other, other.server.Env()).Execute(ctx, quorum.Request{}, &sent)
		}
	}
	for i := range sent.Commands {
		cmd := &sent.Commands[i]
		x.Commands[i].Reply, x.Commands[i].Cause, x.Commands[i].Err = cmd.Reply, cmd.Cause, cmd.Err
		for _, a := range cmd.Args {
			clear(a)
		}
	}
}

func (n *fakeNode) MayBeBulk(wire.Key) bool { return false }

func (n *fakeNode) StoresFirst(route.Quorum, uint16) bool { return false }

func (n *fakeNode) GivesReceipts(route.Quorum) bool { return true }

func (n *fakeNode) Ejection() outlier.Ejection { return outlier.Ejection{} }

func (n *fakeNode) ReachesOtherSite() bool { return false }

func (n *fakeNode) MayHaveFullDisk() bool { return false }

func (n *fakeNode) CheckQuorum(int) error { return nil }

// Merger returns one that merges nothing, as fakeTwoPhase takes no locks.
func (n *fakeNode) Knobs() *knobs.Knobs { return new(knobs.Default()) }

func (n *fakeNode) Merger() *txn.Merger { return txn.NewMerger() }

func (n *fakeNode) Begin(txn.Options, *txn.Refusals) txn.TwoPhase {
	return fakeTwoPhase{n, map[string]*version.Cell{}}
}

type fakeTwoPhase struct {
	n    *fakeNode
	undo map[string]*version.Cell // the old cell of the last key of each write
}

func (t fakeTwoPhase) Prepare(ctx context.Context, x *txn.Batch) error {
	for i := range x.Commands {
		node, err := t.n.Route(x.Commands[i].Slot, command.RMW)
		if err != nil {
			return err
		}
		key := x.Commands[i].Key
		before, _ := t.n.Local(key)
		one := x.Exec
		one.Commands = x.Commands[i : i+1]
		t.n.Forward(ctx, cmp.Or(node, t.n.name), &one)
		after, _ := t.n.Local(key)
		if _, known := t.undo[cellName(key)]; !known && after != before {
			t.undo[cellName(key)] = before
		}
		if string(x.Commands[i].Args[0]) == command.Unchanged && x.Commands[i].Reply[0] == '-' {
			break
		}
	}
	return nil
}

func (fakeTwoPhase) Commit(context.Context, txn.Effects) error { return nil }
func (fakeTwoPhase) Written(uint16) []wire.Key                 { return nil }
func (fakeTwoPhase) HasSlot(uint16) bool                       { return true }
func (fakeTwoPhase) LeadersIn(_, _ uint16) []string            { return nil }
func (fakeTwoPhase) SideOf(uint16) int                         { return 0 }

func (t fakeTwoPhase) Abort() []uint16 {
	t.n.mu.Lock()
	defer t.n.mu.Unlock()
	for name, cell := range t.undo {
		if t.n.cells[name] = cell; cell == nil {
			delete(t.n.cells, name)
		}
	}
	return nil
}

func (fakeTwoPhase) Lock(context.Context, []uint16, bool) ([]uint16, error) { return nil, nil }

// MinterOf has all calls run at their leaders: the fake has no replica for a workspace.
func (fakeTwoPhase) Thaw() {}

func (fakeTwoPhase) MinterOf(context.Context, uint16) (replica.Minter, error) {
	return replica.Minter{}, nil
}

func (n *fakeNode) MayDropExpired(wire.Key) bool                    { return false }
func (n *fakeNode) NewWorkspace(context.Context) *replica.Workspace { return nil }
func (n *fakeNode) KeyAge(wire.Key) time.Duration                   { return 0 }
func (n *fakeNode) CausalTime() time.Time                           { return n.server.Now() }
func (n *fakeNode) CatchUp(context.Context, []wire.Key)             {}

func (n *fakeNode) Local(key wire.Key) (*version.Cell, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cells[cellName(key)], nil
}

func (n *fakeNode) Upgraded(peer.Version) bool { return true }
func (n *fakeNode) Require(peer.Version)       {}

func (n *fakeNode) ScriptStore(k scriptstore.Kind) *scriptstore.Store        { return scriptstore.New(k) }
func (n *fakeNode) StoreScripts(scriptstore.Kind, ...scriptstore.Item) error { return nil }

func (n *fakeNode) Seen(_ wire.Key, cell *version.Cell) version.Context { return cell.Context() }

func (n *fakeNode) ActorName(a vclock.Actor) string {
	name := fmt.Sprintf("n%d", a.ID)
	if a.Inc > 0 {
		name += fmt.Sprintf("/%d", a.Inc)
	}
	return name
}

func (n *fakeNode) Quorum() (int, int, int) { return 3, 2, 2 }

// live returns the live keys of databases, ordered by slot and key.
func (n *fakeNode) live(dbs wire.DBs) []wire.Key {
	now := n.time().UnixMilli()
	n.mu.Lock()
	defer n.mu.Unlock()
	var keys []wire.Key
	for name, cell := range n.cells {
		if k := keyOf(name); dbs.Has(k.DB) && isAlive(cell, now) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b wire.Key) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), bytes.Compare(a.Key, b.Key))
	})
	return keys
}

func isAlive(cell *version.Cell, now int64) bool {
	_, ok := cell.Winner(now)
	return ok
}

func (n *fakeNode) Count(_ context.Context, _ quorum.ScanQuorum, db uint8, in ...ring.Range) (k wire.KeyCount, err error) {
	for _, key := range n.liveIn(wire.OnlyDB(db), in) {
		cell, _ := n.Local(key)
		k.AddCell(cell, n.time().UnixMilli())
	}
	return k, nil
}

func (n *fakeNode) CountLocked(_ context.Context, _ int, keys []wire.Key) (live int64, _ error) {
	for _, key := range n.live(wire.AllDBs) {
		if slices.ContainsFunc(keys, func(k wire.Key) bool { return wire.CompareKeys(k, key) == 0 }) {
			live++
		}
	}
	return live, nil
}

func (n *fakeNode) CountOthers(ctx context.Context, r int) (all []wire.DBCount, err error) {
	for db := range uint8(255) {
		if k, _ := n.Count(ctx, quorum.ScanQuorum{R: r}, db+1); k.Live > 0 {
			all = append(all, wire.DBCount{DB: db + 1, KeyCount: k})
		}
	}
	return all, nil
}

func (n *fakeNode) Members() int { return len(n.nodes) }

// liveIn returns the live keys in ranges of slots, or all if there are no ranges.
func (n *fakeNode) liveIn(dbs wire.DBs, in []ring.Range) []wire.Key {
	return slices.DeleteFunc(n.live(dbs), func(k wire.Key) bool {
		return len(in) > 0 && !slices.ContainsFunc(in, func(r ring.Range) bool { return r.Contains(k.Slot) })
	})
}

func (n *fakeNode) ScanPage(_ context.Context, _ quorum.ScanQuorum, db uint8, prefix []byte, from keyspace.Position, last uint16, limit int) (keyspace.KeyPage, error) {
	page := keyspace.KeyPage{Next: from}
	if n.scanFault != nil {
		if err := n.scanFault(from); err != nil {
			return page, err
		}
	}
	for _, k := range n.live(wire.OnlyDB(db)) {
		if k.Slot < from.Slot || k.Slot == from.Slot && from.After != nil && bytes.Compare(k.Key, from.After) <= 0 {
			continue
		}
		if k.Slot > last {
			break
		}
		if limit--; limit < 0 { // keys without the prefix end a page too, as at a replica
			return page, nil
		}
		if bytes.HasPrefix(k.Key, prefix) {
			page.Keys, page.Shapes = append(page.Keys, k), append(page.Shapes, wire.Shape{Kind: version.String, Siblings: 1})
		}
		page.Next = keyspace.Position{Slot: k.Slot, After: k.Key}
	}
	page.Done = true
	return page, nil
}

// Seek finds deleted keys too, as a replica does.
func (n *fakeNode) Seek(_ context.Context, _ int, db uint8, slot uint16, is func([]byte) bool) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name := range n.cells {
		if k := keyOf(name); k.DB == db && k.Slot == slot && is(k.Key) {
			return k.Key, nil
		}
	}
	return nil, nil
}

func (n *fakeNode) CheckSweep(int, []ring.Range) error { return nil }

func (n *fakeNode) CountLocal(wire.DBs, []ring.Range) int { return 0 }

func (n *fakeNode) Sweep(_ context.Context, _ route.Quorum, dbs wire.DBs, in []ring.Range, handle func([]wire.KeyedCell) error) error {
	for keys := range slices.Chunk(n.liveIn(dbs, in), 7) {
		var cells []wire.KeyedCell
		for _, key := range keys {
			cell, _ := n.Local(key)
			cells = append(cells, wire.KeyedCell{Key: key, Cell: cell.Summarize().Cell()})
		}
		if err := handle(cells); err != nil {
			return err
		}
	}
	return nil
}

func (n *fakeNode) SiteRing() *ring.Ring   { return nil }
func (n *fakeNode) InOtherSites() []string { return nil }

func (n *fakeNode) member(name string) *fakeNode {
	return n.nodes[slices.IndexFunc(n.nodes, func(other *fakeNode) bool { return other.name == name })]
}

func (n *fakeNode) HasEnded(string) bool       { return false }
func (n *fakeNode) Reaches(member string) bool { return !n.member(member).silent.Load() }

func (n *fakeNode) Connection(string) int64 { return 1 }
func (n *fakeNode) IsPrompt(string) bool    { return true }
func (n *fakeNode) MayBeBypassed() bool     { return false }

func sender(name string) broadcast.Sender {
	return broadcast.Sender{Name: name, HasHungUp: func() bool { return false }}
}

func (n *fakeNode) Call(member string, message []byte, done func([]byte)) {
	var answer []byte
	if n.Reaches(member) {
		answer, _ = n.Send(member, message)()
	}
	done(answer)
}

func (n *fakeNode) Others() (names []string) {
	for _, other := range n.nodes {
		if other != n {
			names = append(names, other.name)
		}
	}
	return names
}

// Send calls the member's ReceiveBroadcast at once.
func (n *fakeNode) Send(member string, message []byte) func() ([]byte, bool) {
	answer := n.member(member).server.ReceiveBroadcast(sender(n.name), bytes.Clone(message))
	return func() ([]byte, bool) { return answer, false }
}

// client returns a new session with the node, like that of a connection.
func (n *fakeNode) client() *connState {
	return n.server.newSession("127.0.0.1:50000", "127.0.0.1:6379")
}

// do runs commands as one pipeline and returns the bytes of their replies.
func (n *fakeNode) do(ss *connState, commands ...[][]byte) []byte {
	reqs := make([]proto.Request, len(commands))
	for i := range reqs {
		reqs[i].Args = commands[i]
	}
	b := n.server.getBatch(context.Background(), ss)
	b.run(reqs)
	out := bytes.Clone(b.buf)
	n.server.putBatch(b)
	return out
}

// words returns the words of a command that is written as a user would type it.
func words(line string) [][]byte {
	args, ok := proto.SplitLine([]byte(line))
	if !ok || len(args) == 0 {
		panic("not a command: " + line)
	}
	return args
}

var errDisk = errors.New("open /var/lib/secret: permission denied")

// faultIs reports whether the reply to an error begins with a code.
func faultIs(err error, code string) bool {
	if err == nil {
		return false
	}
	text, _ := dispatch.ErrorText(err, vclock.Actor.String)
	return strings.HasPrefix(text, code+" ")
}

func (n *fakeNode) Owns(slot uint16) bool {
	node, err := n.Route(slot, command.RMW)
	return err == nil && node == "" && !n.down
}

// Slots returns a table in which every slot is a range of its own, and has two owners that
// follow each other. Nodes that are down are left out.
func (n *fakeNode) Slots() *topology.SlotTable {
	down := ""
	for _, m := range n.nodes {
		down += fmt.Sprint(m.down)
	}
	if n.table != nil && n.tableOf == down {
		return n.table
	}
	var nodes []topology.SlotNode
	self := 0
	for i, m := range n.nodes {
		if m == n {
			self = i
		}
		nodes = append(nodes, topology.SlotNode{
			Endpoint: topology.Endpoint{ID: fmt.Sprintf("%040x", i+1), Host: "10.0.0.1", Port: 9000 + i, PlainPort: 9000 + i},
			Name:     m.name, PeerPort: 16000 + i, Up: !m.down, Epoch: i + 1,
		})
	}
	var ranges []topology.SlotRange
	for s := range ring.Slots {
		r := topology.SlotRange{Range: ring.Range{Lo: uint16(s), Hi: uint16(s)}}
		for k := range min(2, len(nodes)) {
			if i := (s + k) % len(nodes); nodes[i].Up {
				r.Leader = i
				break
			}
		}
		ranges = append(ranges, r)
	}
	n.table, n.tableOf = topology.NewSlotTable(nodes, self, ranges), down
	return n.table
}

func (n *fakeNode) RecentSlots() *topology.SlotTable { return n.table }

// restart replaces the node's server with one that remembers nothing.
func (n *fakeNode) restart(t testing.TB) {
	var err error
	if n.server, err = New(n.server.opts); err != nil {
		t.Fatal(err)
	}
}
