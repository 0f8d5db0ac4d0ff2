package route

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Fault maps an error to the text of its RESP error reply; there is no other such table. name
// prints an actor. known is false for an unexpected error, which the caller has to log.
func Fault(err error, name func(vclock.Actor) string) (text string, known bool) {
	_, text, detail := classify(err)
	if uncertain, ok := detail.(*UncertainError); ok {
		return uncertainText(uncertain, name), true
	}
	if detail != nil {
		text += detail.Error()
	}
	return text, detail != errUnexpected
}

var errUnexpected = errors.New("this node could not carry out the command: see its log")

// CauseOf returns the cause that travels with an error's reply. At the receiver it keeps the blame.
func CauseOf(err error) peer.Code {
	cause := command.CauseOf(err)
	if who, _, _ := classify(err); cause == 0 && who == blameNode {
		return peer.CodeFailed
	}
	return cause
}

// blame says whose fault an error is.
type blame uint8

const (
	blameRequest blame = iota // any node would answer the same, as with WRONGTYPE
	blameCluster              // too few nodes are available now
	blameNode                 // the node that ran the command has failed, or its disk has
)

// classify returns what is to blame for an error, and its reply: a text, which detail continues unless it is nil.
func classify(err error) (_ blame, text string, detail error) {
	var f command.Fault
	var uncertain *UncertainError
	var noQuorum *NoQuorumError
	var readOnly *ring.ReadOnlyError
	var refusal budget.Refusal
	switch {
	case errors.As(err, &f):
		return blameOfReply(f.Code(), err), string(f), nil
	case errors.As(err, &noQuorum):
		return blameCluster, "NOQUORUM ", noQuorum
	case errors.As(err, &uncertain):
		return blameCluster, "", uncertain
	case errors.As(err, &readOnly):
		return blameRequest, "READONLY ", readOnly
	case errors.Is(err, ErrBusy):
		return blameCluster, "NOQUORUM ", err
	case errors.Is(err, ring.ErrLoading), errors.Is(err, ErrNotOwner):
		return blameCluster, "LOADING ", err
	case errors.Is(err, version.ErrBadContext):
		return blameRequest, "BADCONTEXT ", err
	case errors.Is(err, version.ErrNotInteger):
		return blameRequest, "", command.ErrNotInteger
	case errors.Is(err, version.ErrOverflow):
		return blameRequest, "", command.ErrOverflow
	case errors.As(err, &refusal):
		return blameRequest, "ERR ", refusal
	case errors.Is(err, version.ErrTooManySiblings):
		return blameRequest, "ERR ", err
	case errors.Is(err, storage.ErrDiskFull), errors.Is(err, storage.ErrBatchTooLarge):
		return blameNode, "ERR nothing was stored: ", err
	case errors.As(err, new(*RedirectError)):
		return blameCluster, "NOQUORUM ", err
	case errors.Is(err, peer.ErrTooLarge):
		return blameRequest, "ERR ", peer.ErrTooLarge
	case storage.IsDamagedRow(err):
		return blameNode, "ERR this node's copy of the key is damaged, and is repaired as soon as enough of the other replicas answer: nothing was stored, try again", nil
	case errors.Is(err, replica.ErrClosed), errors.Is(err, storage.ErrClosed):
		return blameNode, "ERR this node is shutting down, nothing was stored: connect to another one", nil
	case errors.Is(err, panics.ErrContained):
		return blameRequest, PanicReply(err), nil
	case errors.Is(err, storage.ErrFailed):
		return blameNode, "ERR this node's data directory failed, it serves nothing until it is started again: see its log", nil
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return blameCluster, "NOQUORUM the request timed out before enough replicas answered", nil
	}
	return blameNode, "ERR ", errUnexpected
}

// blameOfReply is classify for an error that is a reply already, with one of the public error codes of the protocol.
func blameOfReply(code string, err error) blame {
	switch code {
	case "UNCERTAIN", "NOQUORUM", "LOADING", "BUSY", "TRYAGAIN":
		return blameCluster
	}
	if errors.Is(err, command.ErrNodeFailed) || errors.Is(err, storage.ErrDiskFull) {
		return blameNode
	}
	return blameRequest
}

// PanicReply returns the error reply of a command that has panicked before anything was stored.
func PanicReply(err error) string { return "ERR " + err.Error() + ": nothing was stored" }

// IsUnavailable reports whether a command has failed because of nodes, and not by an error of its
// own such as WRONGTYPE.
func IsUnavailable(err error) bool {
	who, _, _ := classify(err)
	return who == blameCluster
}

// IsNodeFault is IsUnavailable, and also true if the node that ran the command has failed, or its disk has.
func IsNodeFault(err error) bool {
	who, _, _ := classify(err)
	return who != blameRequest
}

// uncertainText prints the write's dot with its node's name instead of the actor's id.
func uncertainText(e *UncertainError, name func(vclock.Actor) string) string {
	text := "UNCERTAIN " + e.Error()
	if !e.Dot.IsZero() && !e.Lost {
		text = strings.Replace(text, e.Dot.String(), fmt.Sprintf("(%s,%d)", name(e.Dot.Actor), e.Dot.Counter), 1)
	}
	return text
}
