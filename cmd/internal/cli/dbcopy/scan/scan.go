package scan

import (
	"context"
	"fmt"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/changes"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// Copy returns when all keys are copied or, if the job follows, when ctx ends.
func Copy(ctx context.Context, j *job.Job) error {
	if !j.Follow {
		return copyOnce(ctx, j)
	}
	settings := changes.NewSettings(j.Status.Notef)
	defer settings.Restore(ctx)
	previous, reconcile := j.From, j.Resumed
	return keys.NewEnds(j).Run(ctx, func(source, target *keys.Reader) error {
		if err := j.Lease.AdmitSource(ctx, source.Endpoint, reconcile); err != nil {
			return err
		}
		if !source.Endpoint.Continues(previous.IDs) {
			if err := refuseEmptySource(ctx, source); err != nil {
				return err
			}
		}
		previous = source.Endpoint
		j.Lease.SetSource(previous)
		c, err := openCopier(ctx, j, source, target, true)
		if err != nil {
			return err
		}
		defer c.loader.Close()
		c.reconcile, reconcile = reconcile, true
		defer j.Status.Interrupt()
		return follow(ctx, c, settings)
	})
}

func copyOnce(ctx context.Context, j *job.Job) error {
	replace, first := j.Replace, true
	return keys.NewEnds(j).Run(ctx, func(source, target *keys.Reader) error {
		if first && !replace {
			// In a target that was empty, a key that exists is our own: SCAN repeats keys.
			used, err := target.HasKeys(ctx, target.Databases()...)
			if err != nil {
				return err
			}
			replace, first = !used, false
		}
		c, err := openCopier(ctx, j, source, target, replace)
		if err != nil {
			return err
		}
		defer c.loader.Close()
		return c.copyAll(ctx, func(keys.Page) error { return nil })
	})
}

// refuseEmptySource keeps a source that run IDs say nothing about, such as a proxy or a new
// dynaring cluster, from emptying the target.
func refuseEmptySource(ctx context.Context, source *keys.Reader) error {
	count, err := source.CountAll(ctx)
	if err == nil && count == 0 {
		return fmt.Errorf("%s has restarted without any key: the target keeps what it has; "+
			"to empty it too, run this again with --replace", source.Endpoint)
	}
	return err
}

func openCopier(ctx context.Context, j *job.Job, source, target *keys.Reader, replace bool) (*copier, error) {
	l, err := loader.Open(ctx, target.Endpoint.Target, loader.Options{Replace: replace, OnFailure: j.Status.FailLoading, Warnf: j.Status.Notef})
	if err != nil {
		return nil, err
	}
	return &copier{job: j, source: source, target: target, loader: l}, nil
}
