package dblock

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// lease is how long a member waits for a lock's holder before it recovers the lock.
	lease = 3 * time.Second
	// maxRecoveryWait is how long a command waits for a flush that has lost its holder, and may lack its quorums.
	maxRecoveryWait = 5 * time.Second
)

const (
	errRecovering  = command.Fault("TRYAGAIN a flush of this database was interrupted, and the cluster has yet to finish it: nothing was done")
	errInterrupted = command.Fault("TRYAGAIN the connection has ended during a flush of this database: nothing was done")
)

// Options configure a Table. With the zero value it is a node's that has no peers and no disk.
type Options struct {
	Router *route.Router
	Store  Store
	Logger *slog.Logger
}

// Table has the locks of one member. Its methods may be called from any goroutine.
type Table struct {
	opts Options

	users  [databases]atomic.Int64 // how many shares hold each database
	locked atomic.Pointer[Set]     // the databases of all grants; nil: there is no grant

	changed chan struct{} // tells Run that there is a new grant, or one fewer
	row     storedRow

	mu struct {
		sync.Mutex
		grants   map[ID]*grant
		released chan struct{} // is closed and replaced when a grant ends
		lastTime int64         // of this node's IDs
	}
}

// grant is a lock as a member holds it.
type grant struct {
	Claim
	expires    time.Time
	isDrained  bool // the commands from before the lock have ended
	isPrepared bool // its flush may commit, or has
	isRevoked  bool // it is being recovered
}

// New returns a Table without locks. [Table.Load] adds the stored ones.
func New(o Options) *Table {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	t := &Table{opts: o, changed: make(chan struct{}, 1)}
	t.mu.grants, t.mu.released = map[ID]*grant{}, make(chan struct{})
	return t
}

// Serve answers a KindDatabaseLock request. It changes the table before it returns, so that requests keep their order.
// It has spawn run what has to wait for the disk.
func (t *Table) Serve(body []byte, to route.Answerer, spawn func(func())) {
	if len(body) == 1 && op(body[0]) == opList {
		to.Reply(t.encodePrepared())
		return
	}
	claims, ok := decodeClaims(body[min(1, len(body)):])
	if !ok || len(claims) != 1 {
		to.Fail(peer.CodeMalformed, "malformed request for a database lock")
		return
	}
	o := op(body[0])
	answer := []byte{byte(t.apply(o, claims[0]))}
	if o != opPrepare {
		to.Reply(answer)
		return
	}
	spawn(func() {
		t.save()
		to.Reply(answer)
	})
}

// apply carries out a request in memory.
func (t *Table) apply(o op, c Claim) outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.mu.grants[c.ID]
	switch {
	case o == opAcquire:
		return t.acquire(c)
	case g == nil:
	case o == opPrepare && g.isDrained && !g.isRevoked:
		g.isPrepared = true
		return granted
	case o == opRevoke:
		g.isRevoked, g.expires = true, time.Now().Add(lease)
	case o == opRelease:
		t.drop(g)
	}
	return lost
}

// acquire grants a lock, or renews it. The mutex is held.
func (t *Table) acquire(c Claim) outcome {
	g := t.mu.grants[c.ID]
	if g == nil {
		if refusal := t.findConflict(c); refusal != granted {
			return refusal
		}
		g = t.add(c)
	}
	g.expires, g.isDrained = time.Now().Add(lease), g.isDrained || t.isUnused(&g.DBs)
	switch {
	case g.isRevoked:
		return lost
	case !g.isDrained:
		return draining
	}
	return granted
}

func (t *Table) findConflict(c Claim) outcome {
	found := granted
	for _, g := range t.mu.grants {
		switch {
		case !g.DBs.overlaps(&c.DBs):
		case g.isOlderThan(c.ID):
			return heldByOlder
		default:
			found = heldByNewer
		}
	}
	return found
}

func (t *Table) isUnused(dbs *Set) bool {
	for db := range dbs.all {
		if t.users[db].Load() > 0 {
			return false
		}
	}
	return true
}

// add makes a grant. The mutex is held.
func (t *Table) add(c Claim) *grant {
	g := &grant{Claim: c, expires: time.Now().Add(lease)}
	t.mu.grants[c.ID] = g
	t.publish()
	return g
}

// drop ends a grant. The mutex is held.
func (t *Table) drop(g *grant) {
	delete(t.mu.grants, g.ID)
	t.publish()
	close(t.mu.released)
	t.mu.released = make(chan struct{})
}

// publish shows the grants to the shares, and to Run.
func (t *Table) publish() {
	var locked *Set
	for _, g := range t.mu.grants {
		if locked == nil {
			locked = new(Set)
		}
		*locked = locked.Union(g.DBs)
	}
	t.locked.Store(locked)
	wakeup.Signal(t.changed)
}

// awaitUnlocked waits until no lock has any of dbs. Only the wait for a recovery has a time limit.
func (t *Table) awaitUnlocked(ctx context.Context, gone <-chan struct{}, dbs Set) error {
	for began := time.Now(); ; {
		released, isRevoked := t.watch(&dbs)
		switch {
		case released == nil:
			return nil
		case isRevoked && time.Since(began) >= maxRecoveryWait:
			return errRecovering
		}
		select {
		case <-released:
		case <-time.After(maxRecoveryWait):
		case <-gone:
			return errInterrupted
		case <-ctx.Done():
			return errInterrupted
		}
	}
}

// AwaitPrepared waits for the end of the flushes that may have committed by now.
func (t *Table) AwaitPrepared(ctx context.Context) error {
	prepared, _ := decodeClaims(t.encodePrepared())
	for slices.ContainsFunc(prepared, t.holds) {
		if err := wakeup.Sleep(ctx, checkEvery); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) holds(c Claim) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.grants[c.ID] != nil
}

// watch returns a channel that is closed at the next release; nil if no lock has any of dbs.
func (t *Table) watch(dbs *Set) (released <-chan struct{}, isRevoked bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range t.mu.grants {
		if g.DBs.overlaps(dbs) {
			released, isRevoked = t.mu.released, isRevoked || g.isRevoked
		}
	}
	return released, isRevoked
}
