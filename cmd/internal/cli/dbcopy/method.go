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
	if method == methodScan || method == methodAuto && j.From.Product == endpoint.Dynaring {
		return copyByScan(ctx, j)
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
	return copyByScan(ctx, j)
}

func copyByPSYNC(ctx context.Context, j *job.Job) error {
	switch {
	case j.From.Product == endpoint.Dynaring:
		return psync.UnavailableError{Reason: "dynaring has no replication stream"}
	case j.To.Cluster && j.Follow:
		return psync.UnavailableError{Reason: "the target, as a Redis Cluster or a --cluster-addr, has no transactions across hash slots"}
	}
	return psync.Copy(ctx, j)
}

func copyByScan(ctx context.Context, j *job.Job) error {
	if j.Resumed {
		if err := j.Lease.CheckErasable(); err != nil {
			return err
		}
	}
	return scan.Copy(ctx, j)
}
