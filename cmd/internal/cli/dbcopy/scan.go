package dbcopy

import (
	"context"
	"fmt"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
)

func copyByScan(_ context.Context, j *job.Job) error {
	return fmt.Errorf("%s cannot be read by SCAN", j.From.Kind())
}
