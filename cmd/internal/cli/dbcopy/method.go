package dbcopy

import (
	"context"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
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
		return scan.Copy(ctx, j)
	}
	return scan.Copy(ctx, j)
}
