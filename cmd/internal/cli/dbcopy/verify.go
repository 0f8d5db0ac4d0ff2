package dbcopy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/verify"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// recheckPause lets a key expire at both ends, or another run copy it, before it is compared
	// again.
	recheckPause = 500 * time.Millisecond
	// maxNamedDifferences is how many keys that differ get a line each.
	maxNamedDifferences = 1000
)

// verifyOnly compares the two ends without writing to either.
func verifyOnly(ctx context.Context, o options, status *job.Status, w io.Writer) error {
	from, to, err := inspectEnds(ctx, o)
	if err != nil {
		return err
	}
	status.Notef("comparing %s at %s with %s at %s", from.Kind(), from, to.Kind(), to)
	j := &job.Job{From: from, To: to, Databases: o.databases, Status: status}
	noteScope(j)
	found, err := compareOnce(ctx, j)
	if err != nil {
		return err
	}
	headline := "Source and target are equal."
	if found.Count() > 0 {
		headline = differHeadline
	}
	progress.Summary(w, headline, append(verificationRows(found), "time", progress.Duration(status.Meter().Stop()))...)
	if found.Count() > 0 {
		return cli.ExitCode(1)
	}
	return nil
}

const differHeadline = "Source and target DIFFER."

// compareOnce compares all keys, and names those that differ.
func compareOnce(ctx context.Context, j *job.Job) (found *verify.Result, err error) {
	c := verify.New(j, func(ctx context.Context) error { return wakeup.Sleep(ctx, recheckPause) })
	if err = c.CompareAll(ctx); err == nil {
		found, err = c.Recheck(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("the comparison is incomplete: %w", cmp.Or(ctx.Err(), err))
	}
	printDifferences(j.Status, found)
	return found, nil
}

// compareWhileFollowing compares all keys while the writers still run, so that only the keys that
// were being written are left for the time when they have stopped. Until none differs, the status
// is not "equal". It stores each result in latest.
func compareWhileFollowing(ctx context.Context, j *job.Job, latest *atomic.Pointer[verify.Result]) error {
	catchUp := func(ctx context.Context) error { return j.Status.AwaitSynced(ctx, time.Now()) }
	c := verify.New(j, catchUp)
	if err := catchUp(ctx); err != nil {
		return err
	}
	if err := c.CompareAll(ctx); err != nil {
		return err
	}
	j.Status.Meter().Begin("following", progress.Keys)
	if !noteEvictions(ctx, j) && !j.Status.IsStopping() {
		j.Status.Notef("all keys are compared, except those that are being written: stop the writers, and wait for EQUAL")
	}
	for {
		if err := j.Status.AwaitQuiet(ctx, time.Now()); err != nil {
			return err
		}
		found, err := c.Recheck(ctx)
		if err != nil {
			return err
		}
		if before := latest.Swap(found); found.Count() > 0 && (before == nil || before.Count() != found.Count()) {
			printDifferences(j.Status, found)
			noteEvictions(ctx, j)
		}
		if found.Count() == 0 {
			j.Status.SetUnverified("")
			return nil
		}
		j.Status.SetUnverified(progress.Count(found.Count(), "difference"))
		if err := wakeup.Sleep(ctx, recheckPause); err != nil {
			return err
		}
	}
}

// noteEvictions says so if the target has evicted keys, which no waiting mends, and reports whether it has.
func noteEvictions(ctx context.Context, j *job.Job) bool {
	problem := j.Evictions.Problem(ctx)
	if problem != "" {
		j.Status.Notef("EVICTED: %s", problem)
	}
	return problem != ""
}

func printDifferences(status *job.Status, found *verify.Result) {
	named := found.Differences[:min(len(found.Differences), maxNamedDifferences)]
	for _, d := range named {
		if d.Changing {
			d.Reason += "; it is being written to, so compare again when the writers are stopped"
		}
		status.Notef("DIFFERENT: %s in database %d: %s", progress.Quote(d.Name), d.DB, d.Reason)
	}
	if more := int64(len(found.Differences)-len(named)) + found.Unnamed; more > 0 {
		status.Notef("DIFFERENT: %s besides these", progress.Count(more, "key"))
	}
	if found.Libraries {
		status.Notef("DIFFERENT: the function libraries")
	}
}

// verificationRows returns the rows of a summary; none if nothing was compared.
func verificationRows(found *verify.Result) []string {
	if found == nil {
		return nil
	}
	return []string{"compared", progress.Count(found.Compared, "key"), "found", progress.Count(found.Count(), "difference")}
}
