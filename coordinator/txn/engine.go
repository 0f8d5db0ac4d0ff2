package txn

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// Errors of [Run]. Nothing has taken effect after any of them, except after those of [MayHaveCommitted].
var (
	// ErrRetry says that the transaction has met a lock that it may not wait for, or has lost one.
	// Run handles it by running the body again. A body may return it to ask for that.
	ErrRetry = errors.New("the transaction has to be retried")
	// ErrTooLarge says that the transaction writes more than a commit record may hold.
	ErrTooLarge = errors.New("the transaction is too large for two-phase commit")
)

// ErrUncertain says that the transaction is in doubt: recovery commits all of it, or none of it.
const ErrUncertain = command.Fault("UNCERTAIN too few nodes answered in time: the transaction takes effect as a whole, now or in a moment, or not at all")

// MayHaveCommitted reports whether a transaction that has ended with err must not run again.
func MayHaveCommitted(err error) bool {
	return err == nil || err == ErrUncertain || err == route.ErrOneSite
}

// Cluster is what a transaction needs of the nodes.
type Cluster interface {
	// Route returns the node that runs commands of a class on a slot; "" is this node.
	Route(slot uint16, class command.Class) (node string, err error)
	// Forward has another node run commands, and fills in each Reply or Err.
	Forward(ctx context.Context, node string, x *forward.Exec)
	// MayBeBulk reports whether a key may be a very large collection. It asks no other node.
	MayBeBulk(key wire.Key) bool
	// ReachesOtherSite reports whether a second site may confirm a write now.
	ReachesOtherSite() bool
	// Begin begins a two-phase commit.
	Begin(o Options) TwoPhase
	// Merger returns the node's Merger.
	Merger() *Merger
}

// Session is the client that a transaction runs for.
type Session struct {
	Env          *command.Env
	route.Quorum // of the commit
	// Executor runs the calls that need no message to another node.
	Executor Executor
}

// Executor runs a client's calls, and fills in each Reply or Err.
type Executor interface {
	// NewExec returns a frame without commands that has the client's current protocol and quorums. A
	// script may change them from one call to the next.
	NewExec() forward.Exec
	// RunAsLeader runs calls on slots that this node leads. It applies those on one slot in one step
	// of the slot's lane, and replicates their writes. The calls are sorted by slot.
	RunAsLeader(ctx context.Context, calls []*command.Call)
	// RunSingle runs each call by itself, on the single-key path.
	RunSingle(ctx context.Context, calls []command.Call)
}

// Options are what is known of a transaction before it runs.
type Options struct {
	Session
	// Slots are locked together with those of the first calls. To lock a slot later is a try-lock,
	// which costs a retry if it fails.
	Slots []uint16
	// Watch aborts the transaction with [command.ErrChanged] if one of the keys has changed.
	Watch []Watched
	// AllowSplit lets a transaction that is too large for two-phase commit commit slot by slot.
	// Without it, Run fails with ErrTooLarge.
	AllowSplit bool
	// Busy says when other writers stop waiting for the transaction's locks.
	Busy BusyPolicy
	// Merged is how many further scripts, pops or MULTIs share the transaction. A node merges those
	// that are waiting at the same time, much like a group commit, to save messages
	// (resp/script/share.go, coordinator/pop.go, merge.go). The metrics count each of them.
	Merged int
	// Held is the memory that the caller takes for the transaction, as package budget counts it.
	Held int

	exact    bool      // no reply is predicted (speculate.go)
	tryLock  bool      // it fails with errLocked instead of waiting for a lock
	refusals *refusals // of the earlier attempts (reroute.go)
}

// Watched is a key, and its state when a client began to watch it: the reply to [command.Watch].
type Watched struct {
	DB         uint8
	Key, State []byte
}

// BusyPolicy refuses other writers to a transaction's slots with Reply, once the transaction has
// held its locks for After. With the zero BusyPolicy they wait until the locks are released.
type BusyPolicy struct {
	After time.Duration
	Reply command.Fault
}

// Run runs body as a transaction, and commits it unless body or one of its calls aborts it. It
// chooses the protocol:
//
//   - One-phase commit, if body's only calls are those of [Txn.Finish], on one slot, and small. With WATCH
//     they must also write no more than one value. For an MSET or DEL, this node must be the leader (units.go).
//   - Two-phase commit otherwise. Transactions that wait for the same slot may share one (merge.go).
//   - The fallback, a one-phase commit for each slot, where two-phase commit has failed with
//     ErrTooLarge and the options allow it.
//
// body may run several times, so it must have no effects but through the [Txn].
//
// The engine's other entry is [CommitUnits], for the MSETs and DELs of a pipeline.
func Run(ctx context.Context, cluster Cluster, o Options, body func(*Txn) error) error {
	t := &Txn{ctx: ctx, cluster: cluster, opts: o}
	t.opts.refusals = &t.refusals
	defer t.forgetWanted()
	for began := time.Now(); ; {
		switch err := t.attempt(body); {
		case t.needsFallback(err):
			t.split = true
		case err == errDiverged:
			t.opts.exact, began = true, time.Now()
		case err != ErrRetry:
			return err
		case time.Since(began) >= maxLockWait || ctx.Err() != nil:
			return route.ErrBusy
		default:
			time.Sleep(time.Millisecond)
		}
	}
}

// needsFallback reports whether a transaction whose attempt has failed is to commit slot by slot.
// Only its size is a reason: the fallback has no commit record.
func (t *Txn) needsFallback(err error) bool {
	return err == ErrTooLarge && !t.split && (t.opts.AllowSplit || t.oneSlot)
}

// attempt runs body and commits, once. It leaves no lock behind, not even if body panics.
func (t *Txn) attempt(body func(*Txn) error) error {
	decided := false
	defer func() {
		if t.twoPhase != nil && !decided {
			t.opts.Slots = t.twoPhase.Slots() // the next attempt waits for all of them, in lock order
			t.twoPhase.Abort()
		}
		t.twoPhase = nil
	}()
	if err := t.prepare(body); err != nil || t.twoPhase == nil {
		return err
	}
	err := t.twoPhase.Commit(t.ctx, t.independent)
	if decided = MayHaveCommitted(err); err == route.ErrOneSite && t.popped {
		return nil
	}
	return err
}

// prepare runs body, and replays it for as long as it has seen replies that were mispredicted.
func (t *Txn) prepare(body func(*Txn) error) error {
	for {
		t.runState = runState{}
		err := body(t)
		if err == nil && !t.begun {
			err = t.Exec(nil) // the watched keys are checked all the same
		}
		if t.aborted != nil {
			err = t.aborted.Cause
		}
		if t.twoPhase == nil || err != nil && err != errMispredicted {
			return err
		}
		if replay, failed := t.twoPhase.Verify(t.ctx); !replay {
			return cmp.Or(failed, err)
		}
	}
}
