package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	var f command.Fault
	var uncertain *UncertainError
	var noQuorum *NoQuorumError
	var readOnly *ring.ReadOnlyError
	var refusal budget.Refusal
	switch {
	case errors.As(err, &f):
		return string(f), true
	case errors.As(err, &noQuorum):
		return "NOQUORUM " + noQuorum.Error(), true
	case errors.As(err, &uncertain):
		return uncertainText(uncertain, name), true
	case errors.As(err, &readOnly):
		return "READONLY " + readOnly.Error(), true
	case errors.Is(err, ErrBusy):
		return "NOQUORUM " + err.Error(), true
	case errors.Is(err, ring.ErrLoading), errors.Is(err, ErrNotOwner):
		return "LOADING " + err.Error(), true
	case errors.Is(err, version.ErrBadContext):
		return "BADCONTEXT " + err.Error(), true
	case errors.Is(err, version.ErrNotInteger):
		return string(command.ErrNotInteger), true
	case errors.Is(err, version.ErrOverflow):
		return string(command.ErrOverflow), true
	case errors.As(err, &refusal):
		return string(command.RefusalReply(refusal)), true
	case errors.Is(err, version.ErrTooManySiblings):
		return "ERR " + err.Error(), true
	case errors.Is(err, storage.ErrDiskFull), errors.Is(err, storage.ErrBatchTooLarge):
		return "ERR nothing was stored: " + err.Error(), true
	case errors.As(err, new(*BehindError)):
		return "NOQUORUM " + err.Error(), true
	case errors.Is(err, peer.ErrTooLarge):
		return "ERR " + peer.ErrTooLarge.Error(), true
	case storage.IsDamagedRow(err):
		return "ERR this node's copy of the key is damaged, and is replaced as soon as enough of the other owners answer: nothing was stored, try again", true
	case errors.Is(err, replica.ErrClosed), errors.Is(err, storage.ErrClosed):
		return "ERR this node is shutting down, nothing was stored: connect to another one", true
	case errors.Is(err, panics.ErrContained):
		return PanicReply(err), true
	case errors.Is(err, storage.ErrFailed):
		return "ERR this node's data directory failed, it serves nothing until it is started again: see its log", true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return "NOQUORUM the request's time was up before enough owners answered", true
	}
	return "ERR this node could not carry out the command: see its log", false
}

// PanicReply returns the error reply of a command that has panicked before anything was stored.
func PanicReply(err error) string { return "ERR " + err.Error() + ": nothing was stored" }

// IsUnavailable reports whether a command has failed because of nodes, and not by an error of its
// own such as WRONGTYPE. The code of its reply tells, at whichever node the error arose.
func IsUnavailable(err error) bool {
	text, _ := Fault(err, func(vclock.Actor) string { return "" })
	return slices.Contains([]string{"UNCERTAIN", "NOQUORUM", "LOADING", "BUSY", "TRYAGAIN"}, command.Fault(text).Code())
}

// IsNodeFault is IsUnavailable, and also true if the node that ran the command has failed, or its disk has.
func IsNodeFault(err error) bool {
	text, _ := Fault(err, func(vclock.Actor) string { return "" })
	return IsUnavailable(err) || strings.HasPrefix(text, "ERR this node") || strings.HasPrefix(text, "ERR nothing was stored")
}

// uncertainText prints the write's dot with its node's name instead of the actor's id.
func uncertainText(e *UncertainError, name func(vclock.Actor) string) string {
	text := "UNCERTAIN " + e.Error()
	if !e.Dot.IsZero() && !e.Lost {
		text = strings.Replace(text, e.Dot.String(), fmt.Sprintf("(%s,%d)", name(e.Dot.Actor), e.Dot.Counter), 1)
	}
	return text
}
