package system

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/bench/process"
)

const (
	// StartLimit is how long a server may take until it serves.
	StartLimit = 3 * time.Minute
	// JoinLimit is how long a node may take until it has its share of the data.
	JoinLimit = time.Hour
	// PollEvery is the interval at which WaitFor checks its condition.
	PollEvery = 50 * time.Millisecond
)

// WaitFor polls until done.
func WaitFor(ctx context.Context, limit time.Duration, done func() bool) error {
	late := fmt.Errorf("it was not ready within %v", limit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	for !done() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(PollEvery):
		}
	}
	return nil
}

// waitForNodes polls until nodes are ready, and fails at once if one of them ends.
func waitForNodes(ctx context.Context, nodes process.Group, ready func(context.Context) bool) error {
	err := WaitFor(ctx, StartLimit, func() bool { return nodes.CheckRunning() != nil || ready(ctx) })
	return cmp.Or(err, nodes.CheckRunning())
}
