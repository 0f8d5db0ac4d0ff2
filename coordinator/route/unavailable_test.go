package route

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// An error counts the same where it arises, and as the reply that another node receives.
func TestBlame(t *testing.T) {
	for want, errs := range map[command.Blame][]error{
		command.BlameCluster: {
			&NoQuorumError{}, &UncertainError{}, &RedirectError{}, ErrBusy, ring.ErrLoading, ErrNotOwner, context.Canceled,
			fmt.Errorf("waiting: %w", context.DeadlineExceeded), command.Fault("TRYAGAIN later"),
		},
		command.BlameNode:    {storage.ErrDiskFull, storage.ErrClosed, storage.ErrFailed, &storage.DamagedRowError{}, errors.New("BUSY")},
		command.BlameRequest: {command.ErrWrongType, version.ErrOverflow, command.Fault("BUSYKEY exists"), budget.Refusal{}, panics.ErrContained},
	} {
		for _, err := range errs {
			reply, _ := Fault(err, vclock.Actor.String)
			for _, form := range []error{err, command.Fault(reply)} {
				if IsUnavailable(form) != (want == command.BlameCluster) || IsNodeFault(form) != (want != command.BlameRequest) ||
					budget.IsRefusal(form) != (err == budget.Refusal{}) {
					t.Errorf("%q is misjudged as a %T", reply, form)
				}
			}
		}
	}
}
