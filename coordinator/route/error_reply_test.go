package route

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

var fullElsewhere = &NoQuorumError{Op: OpRoute, Why: command.FailureOf(&storage.DiskFullError{})}

var errorsByBlame = map[blame][]error{
	blameCluster: {
		&NoQuorumError{}, fullElsewhere, &UncertainError{}, &UncertainError{Why: fullElsewhere.Why.Text}, &RedirectError{},
		ErrBusy, ring.ErrLoading, ErrNotOwner, context.Canceled, fmt.Errorf("waiting: %w", context.DeadlineExceeded),
		command.Fault("TRYAGAIN later"), command.ErrCopying, command.ErrUnfinished, command.ErrOneSite,
	},
	blameNode: {
		storage.ErrDiskFull, &RedirectError{DiskFull: &storage.DiskFullError{}}, storage.ErrBatchTooLarge, storage.ErrClosed,
		storage.ErrFailed, &storage.DamagedRowError{}, errors.New("BUSY"),
	},
	blameRequest: {
		command.ErrWrongType, command.ErrChanged, command.ErrLargeCopy, command.ErrHugeReply, version.ErrOverflow,
		command.Fault("BUSYKEY exists"), budget.Refusal{}, command.RefusalReply(budget.Refusal{}), panics.ErrContained,
	},
}

// received returns an error as another node gets it, if its reply has some text.
func received(err error, text string) error {
	sent := command.EncodeReply(proto.AppendError(nil, text), CauseOf(err))
	reply := command.EncodedWithCause(command.DecodeReply(sent))
	return reply.Err()
}

// An error counts the same where it arises, and as the reply that another node receives.
func TestErrorsCountAlikeEverywhere(t *testing.T) {
	t.Parallel()
	for want, errs := range errorsByBlame {
		for _, err := range errs {
			text, _ := Fault(err, vclock.Actor.String)
			for name, form := range map[string]error{
				"here":            err,
				"at another node": received(err, text),
				"in other words":  received(err, command.Fault(text).Code()+" other words"),
			} {
				if IsUnavailable(form) != (want == blameCluster) || IsNodeFault(form) != (want != blameRequest) {
					t.Errorf("%q gets the wrong blame %s", text, name)
				}
				if CauseOf(form) != CauseOf(err) || errors.Is(form, storage.ErrDiskFull) != errors.Is(err, storage.ErrDiskFull) {
					t.Errorf("%q has the cause %d %s, want %d", text, CauseOf(form), name, CauseOf(err))
				}
			}
			if passedOn, _ := Fault(received(err, text), nil); passedOn != text {
				t.Errorf("the client gets %q, want %q", passedOn, text)
			}
		}
	}
}

// An error may quote a client, whose words decide nothing.
func TestImitatedErrorHasNoCause(t *testing.T) {
	t.Parallel()
	for _, text := range []command.Fault{"ERR this node is shutting down", "ERR nothing was stored: disk full", command.Fault("ERR " + budget.ErrRefused.Error())} {
		for _, form := range []error{text, received(text, string(text))} {
			if CauseOf(form) != 0 || IsNodeFault(form) {
				t.Errorf("%q has the cause %d as a %T", text, CauseOf(form), form)
			}
		}
	}
}

// A node that took the full disk of another for its own would degrade itself, and run the command again.
func TestFullDiskElsewhereIsNoLocalRefusal(t *testing.T) {
	t.Parallel()
	for _, err := range []error{fullElsewhere, fullElsewhere.Why, fmt.Errorf("slot 1: %w", fullElsewhere.Why)} {
		if !errors.Is(err, storage.ErrDiskFull) || RefusedLocally(err) || NotStarted(err) {
			t.Errorf("%q is misjudged", err)
		}
	}
}
