package dbcopy

import (
	"context"
	"errors"
	"fmt"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/psync"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/scan"
)

// The values of --method.
const (
	methodAuto  = "auto"
	methodPSYNC = "psync"
	methodScan  = "scan"
)

// copyByMethod returns when all keys are copied or, if the job follows, when ctx ends.
func copyByMethod(ctx context.Context, j *job.Job, method string) error {
	if method == methodScan || method == methodAuto && !hasPSYNC(j.From) {
		return scan.Copy(ctx, j)
	}
	err := copyByPSYNC(ctx, j)
	unavailable, ok := errors.AsType[psync.UnavailableError](err)
	switch {
	case !ok:
		return err
	case method == methodPSYNC:
		return fmt.Errorf("%w: leave out --method psync to copy by SCAN", unavailable)
	}
	j.Status.Notef("using SCAN instead of PSYNC: %s", unavailable)
	return scan.Copy(ctx, j)
}

// hasPSYNC reports whether a server's replication stream has all its changes. That of an active
// replica lacks what has expired, what a full resync has merged, and perhaps its masters' writes.
func hasPSYNC(e endpoint.Endpoint) bool {
	return e.Product != endpoint.Dynaring && e.Product != endpoint.Kvrocks && !e.Active
}

func copyByPSYNC(ctx context.Context, j *job.Job) error {
	switch {
	case j.From.Active:
		return psync.UnavailableError{Reason: "the replication stream of an active replica lacks some of its changes"}
	case !hasPSYNC(j.From):
		return psync.UnavailableError{Reason: fmt.Sprintf("%s does not have the replication stream of Redis", j.From.Product)}
	case j.To.Cluster && j.Follow:
		return psync.UnavailableError{Reason: "the target, as a Redis Cluster or a --cluster-addr, has no transactions across hash slots"}
	}
	return psync.Copy(ctx, j)
}
