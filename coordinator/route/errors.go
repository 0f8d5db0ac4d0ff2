package route

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

var (
	// ErrLoading: the node does not know the ring yet; try again shortly.
	ErrLoading = errors.New("this node is not a member of a cluster yet, try again shortly. If there is no cluster, found it, once, on any one node: dynaring cluster init -a HOST:PORT")
	// ErrNotOwner: this node is not a present owner of the key. The node that passed the
	// write on knows another ring. The write was not started here, and that node tries an
	// owner.
	ErrNotOwner = errors.New("this node is not a present owner of the key: nothing was started here")
	// ErrBusy: there was no room for the request before its time was over.
	ErrBusy = errors.New("the nodes that store the key have too much to do: nothing was stored, try again")
)

// MaxReroutes is how often a command that was not started is sent to another node.
const MaxReroutes = 2

// NotStarted reports whether an operation's error says that this node has stored nothing of
// it and cannot store it now, so that another node may run it. Where this node's row is
// damaged another owner has to run it: a write here would treat the cell as absent.
func NotStarted(err error) bool {
	if behind := (*BehindError)(nil); errors.As(err, &behind) {
		return true
	}
	return errors.Is(err, ErrNotOwner) || errors.Is(err, ErrLoading) || errors.Is(err, ErrBusy) ||
		RefusedLocally(err) || storage.IsDamagedRow(err)
}

// RefusedLocally reports whether an operation's error is the local replica's
// refusal to store anything at all.
func RefusedLocally(err error) bool {
	return errors.Is(err, ErrStuck) || errors.Is(err, storage.ErrDiskFull) || errors.Is(err, storage.ErrFailed) ||
		errors.Is(err, storage.ErrClosed) || errors.Is(err, replica.ErrClosed)
}

// NoQuorumError says that fewer nodes than needed could be reached. For a write, nothing
// was stored. For a read, fewer than Need replicas answered, or none that can say that
// there is nothing.
type NoQuorumError struct {
	Op   string // "read", "write", "check" (the read before a write), "turn" (of a transaction), "route", "scan" or "count"
	Need int    // nodes needed
	Got  int    // nodes that could be reached, or answered
	// Unknown: for a read or a check, no owner answered. The other nodes keep nothing of
	// the key, but it may exist.
	Unknown bool
	Why     string // why a node that was asked cannot store anything; "": none said so
}

// Error says what was needed and what there was.
func (e *NoQuorumError) Error() string {
	switch {
	case e.Op == "write":
		return fmt.Sprintf("%d of the %d nodes needed for the write can be reached: nothing was stored, try again", e.Got, e.Need)
	case e.Op == "turn" && e.Why != "":
		return e.Why
	case e.Op == "turn":
		return fmt.Sprintf("%d of the %d nodes needed can be reached: nothing was done, try again", e.Got, e.Need)
	case e.Op == "check" && e.Unknown:
		return "no owner of the key answered, and the others keep nothing of it: nothing was stored, try again"
	case e.Op == "check":
		return fmt.Sprintf("%d of the %d nodes that have to be read before the write answered: nothing was stored, try again", e.Got, e.Need)
	case e.Op == "route" && e.Why != "":
		return "no node can store it now, nothing was started: " + e.Why
	case e.Op == "route":
		return "no node that could run the command can be reached: nothing was started, try again"
	case e.Unknown:
		return "no owner of the key answered, and the others keep nothing of it, try again"
	}
	return fmt.Sprintf("%d of the %d nodes needed for the %s answered, try again", e.Got, e.Need, e.Op)
}

// UncertainError says that a write was stored on fewer replicas than it asked
// for. It may yet take effect, so it must not be repeated blindly.
type UncertainError struct {
	K   int         // nodes known to have stored it
	W   int         // nodes that were asked for
	Dot version.Dot // of the write; the zero Dot for an increment, or where it is unknown
	// Lost: the node that ran the command did not answer. The write may be stored on any
	// number of replicas; K is then 0.
	Lost bool
	// Silent are the nodes that have not acknowledged it, as far as they are known.
	Silent []string
	Why    string // why a node could not store it; "": none said so
}

// Error says how many replicas are known to hold the write, its dot, and which nodes are at fault. It gives
// no count of 0, which would read as "not stored".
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

// BehindError says that this node has missed too much of a large collection to run commands on it, and which
// owner has not.
type BehindError struct{ Node string }

func (e *BehindError) Error() string {
	return "this node has missed too much of the key, but " + e.Node + " can run the command: nothing was started here"
}

// CodeOf returns the code of a failure that a node answered, else 0.
func CodeOf(err error) peer.Code {
	if remote, ok := err.(*peer.RemoteError); ok {
		return remote.Code
	}
	return 0
}

// ErrSlowDisk is the reason for degrading a node whose disk has held up a write.
var ErrSlowDisk = errors.New("the disk does not answer in time")

// ErrStuck says that this node's disk makes no progress. Nothing was stored, and another owner
// is to run the command.
var ErrStuck = &NoQuorumError{Op: "check", Need: 1}
