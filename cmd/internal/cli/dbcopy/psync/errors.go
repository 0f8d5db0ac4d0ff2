package psync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// retryInterval is the pause before a server that has failed is asked again.
const retryInterval = 200 * time.Millisecond

// UnavailableError means that the source cannot be followed as a replica.
type UnavailableError struct{ Reason string }

func (e UnavailableError) Error() string { return e.Reason }

// refusal turns the source's final refusal of a command into an [UnavailableError].
func refusal(command string, err error) error {
	if !endpoint.IsRefusal(err) {
		return err
	}
	return UnavailableError{fmt.Sprintf("the source refuses %s (%.100s)", command, err)}
}

// resyncError means that only a new snapshot can make the target equal.
type resyncError struct{ reason string }

func (e resyncError) Error() string { return e.reason }

var (
	errSlotsMoved = resyncError{"hash slots are moving, or have moved, between the source's masters"}
	// errCheckpointChanged means that the target has lost writes, or another run has taken over.
	errCheckpointChanged = errors.New("the checkpoint in the target has changed")
)

// retry calls try until it has another outcome than a transient error, or ctx ends.
func retry(ctx context.Context, try func() error) error {
	for {
		if err := try(); !endpoint.IsTransient(err) {
			return err
		}
		if err := wakeup.Sleep(ctx, retryInterval); err != nil {
			return err
		}
	}
}
