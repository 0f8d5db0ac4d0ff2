package route

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// An error counts the same where it arises, and as the reply that another node receives.
func TestIsUnavailable(t *testing.T) {
	for want, errs := range map[bool][]error{
		true: {
			&NoQuorumError{}, &UncertainError{}, ErrBusy, ring.ErrLoading, ErrNotOwner, context.Canceled,
			fmt.Errorf("waiting: %w", context.DeadlineExceeded), command.Fault("TRYAGAIN later"),
		},
		false: {command.ErrWrongType, version.ErrOverflow, storage.ErrDiskFull, command.Fault("BUSYKEY exists"), errors.New("BUSY")},
	} {
		for _, err := range errs {
			reply, _ := Fault(err, vclock.Actor.String)
			if IsUnavailable(err) != want || IsUnavailable(command.Fault(reply)) != want {
				t.Errorf("%q: want %v, as an error and as a reply", reply, want)
			}
		}
	}
}
