package route

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

var (
	// ErrNotOwner: this node is not a current owner of the key, so the write's origin has
	// another ring. The write was not started here, and the origin tries another owner.
	ErrNotOwner = errors.New("this node is not a current owner of the key: nothing was started here")
	// ErrBusy: the request's time was over before it was admitted.
	ErrBusy = errors.New("the nodes that store the key are overloaded: nothing was stored, try again")
)

// ErrNoOtherSite refuses a pop under [Quorum.TwoSites].
const ErrNoOtherSite = command.Fault("NOQUORUM no other site can be reached: nothing was popped, try again or use DQUORUM SITES 1")

// MaxReroutes is how often a command that was not started is sent to another node.
const MaxReroutes = 4

// NotStarted reports whether an error says that this node has stored nothing of an operation
// and cannot run it now, so that another node may. That includes a damaged local row: a write
// here would treat the cell as absent.
func NotStarted(err error) bool {
	if redirect := (*RedirectError)(nil); errors.As(err, &redirect) {
		return true
	}
	return errors.Is(err, ErrNotOwner) || errors.Is(err, ring.ErrLoading) || errors.Is(err, ErrBusy) ||
		RefusedLocally(err) || storage.IsDamagedRow(err)
}

// RefusedLocally reports whether an error says that the local replica stores nothing at all
// now.
func RefusedLocally(err error) bool {
	return errors.Is(err, ErrStuck) || isOwnDiskFull(err) || errors.Is(err, storage.ErrFailed) ||
		errors.Is(err, storage.ErrClosed) || errors.Is(err, replica.ErrClosed)
}

// isOwnDiskFull tells the refusal of the local replica from a report about full disks, which has the same cause.
func isOwnDiskFull(err error) bool {
	return errors.Is(err, storage.ErrDiskFull) && !errors.As(err, new(command.Failure)) && !errors.As(err, new(*NoQuorumError))
}

// Op is an operation that needs a quorum.
type Op string

// The operations.
const (
	OpRead        Op = "read"
	OpReadNew     Op = "read of a new key" // only an owner can say that a key does not exist
	OpWrite       Op = "write"
	OpCheck       Op = "check"       // the read before a write
	OpTransaction Op = "transaction" // locking or preparing
	OpRoute       Op = "route"
	OpScan        Op = "scan"
	OpCount       Op = "count"
)

// NoQuorumError says that too few nodes could be reached. For a write, nothing was stored. For
// a read, fewer than Need replicas answered, or no owner did and the fallbacks hold nothing.
type NoQuorumError struct {
	Op   Op
	Need int // nodes needed
	Got  int // nodes that could be reached, or answered
	// Unknown: no owner answered a read or a check. The fallbacks hold nothing of the key, but
	// it may exist.
	Unknown bool
	// NotOwner: a node has answered that it does not own the slot, so its ring differs from this node's.
	NotOwner bool
	Strict   bool            // only owners have counted, because of a strict key
	Why      command.Failure // the reason that a node gave for refusing, if any did
	// Slots are those that a scan or a count cannot read.
	Slots []ring.Range
	From  uint16 // the slot at which a SCAN stood; Slots has no earlier ones
}

// Is reports whether target is the cause of Why.
func (e *NoQuorumError) Is(target error) bool { return e.Why.Is(target) }

// Error says what was needed and what there was.
func (e *NoQuorumError) Error() string {
	switch {
	case e.Strict:
		return fmt.Sprintf("a strict key needs a majority of its replicas, and %d of the %d needed can be reached: nothing was stored, try again", e.Got, e.Need)
	case e.Op == OpWrite:
		return fmt.Sprintf("%d of the %d nodes needed for the write can be reached: nothing was stored, try again", e.Got, e.Need)
	case e.Op == OpTransaction && e.Why.Text != "":
		return e.Why.Text
	case e.Op == OpTransaction:
		return fmt.Sprintf("%d of the %d nodes needed can be reached: nothing was done, try again", e.Got, e.Need)
	case e.Op == OpCheck && e.Unknown:
		return "no replica of the key answered, and no other node holds it: nothing was stored, try again"
	case e.Op == OpCheck:
		return fmt.Sprintf("%d of the %d nodes that have to be read before the write answered: nothing was stored, try again", e.Got, e.Need)
	case e.Op == OpRoute && e.Why.Text != "":
		return "no node can store it now, nothing was started: " + e.Why.Text
	case e.Op == OpRoute:
		return "no node that could run the command can be reached: nothing was started, try again"
	case e.Unknown:
		return "no replica of the key answered, and no other node holds it, try again"
	}
	text := fmt.Sprintf("%d of the %d nodes needed for the %s answered, try again", e.Got, e.Need, e.Op)
	if len(e.Slots) > 0 {
		text += ": it lacks " + DescribeSlots(e.Slots)
		if e.From > 0 {
			text += ", counted from this cursor on"
		}
	}
	return text
}

// UncertainError says that fewer than W nodes have acknowledged a write. The write may yet take
// effect, so it must not be repeated blindly.
type UncertainError struct {
	K   int        // nodes known to have stored the write
	W   int        // nodes needed
	Dot vclock.Dot // of the write; the zero Dot for an increment, or where it is unknown
	// Lost: the node that ran the command did not answer. The write may be stored on any
	// number of replicas; K is then 0.
	Lost bool
	// Silent are the nodes that have not acknowledged the write, as far as they are known.
	Silent []string
	Why    string // the reason that a node gave for refusing; "": none did
}

// Error says how many replicas are known to hold the write, its dot, and which nodes are at
// fault. It gives no count of 0, which would read as "not stored".
func (e *UncertainError) Error() string {
	text := fmt.Sprintf("stored on %d of %d", e.K, e.W)
	if e.K == 0 {
		text = "the write may or may not have been stored"
	}
	if !e.Dot.IsZero() {
		text += fmt.Sprintf(" as %v", e.Dot)
	}
	text += ", and may yet take effect"
	switch names := strings.Join(e.Silent, ", "); {
	case e.Lost:
		text += ": " + cmp.Or(names, "the owner") + " was sent the command, and did not answer"
	case names != "":
		text += ": no acknowledgement from " + names
	}
	if e.Why != "" {
		text += "; another node says: " + e.Why
	}
	return text
}

// RedirectError says that this node cannot run commands on a key: it has missed too many writes to a large
// collection, has no room for those that it has missed, needs the slot's leader, or has a stalled lock. Node is an owner that can run
// them. If it is empty, this node tries again.
type RedirectError struct {
	Node     string
	DiskFull error // nil: it has room
}

func (e *RedirectError) Unwrap() error { return e.DiskFull }

func (e *RedirectError) Error() string {
	if e.DiskFull != nil {
		return e.DiskFull.Error()
	}
	return "this node is not up to date on the key, but " + cmp.Or(e.Node, "another owner") + " can run the command: nothing was started here"
}

// ErrStuck says that this node's disk makes no progress. Nothing was stored, and another owner
// is to run the command.
var ErrStuck = &NoQuorumError{Op: OpCheck, Need: 1}
