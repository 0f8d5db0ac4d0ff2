package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
)

// Txn is a running transaction. Only the goroutine of [Run] uses it, and only until body returns.
type Txn struct {
	ctx      context.Context
	cluster  Cluster
	opts     Options
	twoPhase TwoPhase // of this attempt; nil: none was begun
	refusals Refusals
	failures failures
	wanted   []uint16 // the slots that the Merger counts for it; nil: it has not tried to merge
	// outageBegan is when an attempt has first failed without a quorum; zero: none has.
	outageBegan time.Time
	runState
}

// runState is what one run of the body has done so far.
type runState struct {
	begun   bool  // it has executed calls, and with them the check of the watched keys
	popped  bool  // its replies have a job, so they are delivered even if no second site confirms it
	now     int64 // see [Txn.Now]; 0: not read yet
	effects Effects
	share   share
	aborted *AbortError // nil: it may still commit

	workspace *workspace            // nil: no call has run here
	atLeader  map[quorum.KeyID]bool // the keys that must stay out of the workspace
	fetched   map[quorum.KeyID]fetched
	patches   map[quorum.KeyID]int // for each key that was too large to fetch: see countPatches
	lookups   lookups
	shipped   map[uint16]bool // the slots of shipped scripts
	usedSlots *[]uint16       // gets the slots of all calls; may be nil

	clock        clockReading // of the current script
	clockIsStale bool         // some script has used a key that may have a later time than it has read
}

// AbortError says that the transaction cannot commit any more. The body should return as soon as it
// can. Whatever the body returns, [Run] retries, or fails with the cause.
type AbortError struct{ Cause error }

func (e *AbortError) Error() string { return "transaction aborted: " + e.Cause.Error() }
func (e *AbortError) Unwrap() error { return e.Cause }

// IsAbort reports whether err is an *AbortError.
func IsAbort(err error) bool {
	_, ok := errors.AsType[*AbortError](err)
	return ok
}

// Abort aborts the transaction, and returns the *AbortError. The first cause counts.
func (t *Txn) Abort(cause error) error {
	if t.aborted == nil {
		t.aborted = &AbortError{cause}
	}
	return t.aborted
}

func (t *Txn) checkGuard() error {
	if t.opts.Guard == nil {
		return nil
	}
	return t.opts.Guard()
}

// checkWatches aborts the transaction if a watched key has changed, or could not be checked.
func (t *Txn) checkWatches(calls []*command.Call) error {
	for _, c := range calls {
		if c.ChecksWatch && c.Failed() != nil {
			return t.Abort(c.Failed())
		}
	}
	return nil
}

// begin begins the two-phase commit of this attempt, unless it has.
func (t *Txn) begin() {
	switch {
	case t.twoPhase != nil:
	case t.opts.Guest != nil:
		t.twoPhase = t.opts.Guest
	default:
		t.twoPhase = t.cluster.Begin(t.opts, &t.refusals)
	}
}

// prepareAtLeaders has the leaders prepare calls, as a part of the two-phase commit.
func (t *Txn) prepareAtLeaders(calls []*command.Call) error {
	if t.begin(); len(calls) == 0 {
		return nil
	}
	t.noteAtLeader()
	batch := t.batchOf(calls)
	if err := t.twoPhase.Prepare(t.ctx, batch); err != nil {
		return t.Abort(err)
	}
	t.freezeTime()
	setReplies(calls, batch.Commands)
	return nil
}

func appendPointers(dst []*command.Call, calls []command.Call) []*command.Call {
	for i := range calls {
		dst = append(dst, &calls[i])
	}
	return dst
}

// execOf returns calls in the form in which they travel to a slot leader. A multi-key command has a
// call for each key, and its last call stands for all of them.
func (t *Txn) execOf(calls []*command.Call) forward.Exec {
	x := t.opts.Executor.NewExec()
	x.Commands = make([]forward.Command, 0, len(calls))
	for _, c := range calls {
		if c.More == 0 {
			x.Commands = append(x.Commands, leaderCommand(c.Key, c.Args))
			x.Commands[len(x.Commands)-1].DB = c.DB // a command that crosses databases has its last key in the other
		}
	}
	return x
}

// leaderCommand returns a command of a transaction, for the leader of a key's slot.
func leaderCommand(key wire.Key, args [][]byte) forward.Command {
	return forward.Command{Slot: key.Slot, DB: key.DB, Class: command.RMW, Args: args, InTxn: true, Key: key}
}

// batchOf returns calls in the form in which two-phase commit prepares them.
func (t *Txn) batchOf(calls []*command.Call) *Batch {
	b := &Batch{Exec: t.execOf(calls), uses: make([]keyUse, len(calls))}
	for i, c := range calls {
		b.uses[i] = keyUse{key: c.Key, blind: c.Class == command.Blind && c.Seen() == nil, copies: copiesKey(c)}
	}
	return b
}

// setReplies gives calls the outcomes of the commands that execOf has made of them.
func setReplies(calls []*command.Call, commands []forward.Command) {
	for _, c := range calls {
		if c.More == 0 {
			commands[0].Answer(c)
			commands = commands[1:]
		}
	}
}

// copiesKey reports whether a call reads all of its key, to make another key of it.
func copiesKey(c *command.Call) bool {
	return c.CopiesKey && c.Projection().IsWhole()
}
