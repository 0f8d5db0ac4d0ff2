package dbcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/verify"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

const (
	// drainTimeout is how long the target may take to catch up after Ctrl-C.
	drainTimeout = 4 * time.Second
	// confirmTimeout is how long the last look for lost keys may take after that.
	confirmTimeout = 10 * time.Second
	// releaseTimeout bounds giving up the lease, which otherwise costs the next run a short wait.
	releaseTimeout = 2 * time.Second
)

// outcome is how a run has ended.
type outcome struct {
	state    job.State
	complete bool  // the target has all that the source had at the end
	err      error // what has ended the run, unless that was a signal

	verified *verify.Result // nil unless all keys were compared
	evicted  string         // see [endpoint.EvictionWatch.Problem]
}

func run(ctx context.Context, o options, out cli.Output) error {
	meter := progress.Start(out.Stderr, "connecting", progress.Keys)
	defer meter.Stop()
	ctx, stop := cli.UntilSignal(ctx, func(line string) { meter.Printf("%s", line) })
	defer stop()

	if o.verifyOnly {
		return verifyOnly(ctx, o, job.NewStatus(meter), out.Stderr)
	}
	j, err := prepareJob(ctx, o, job.NewStatus(meter))
	if err != nil {
		return err
	}
	j.Status.Notef("copying from %s at %s to %s at %s", j.From.Kind(), j.From, j.To.Kind(), j.To)
	noteScope(j)
	work := copyOnce
	if j.Follow {
		work = follow
	}
	result := work(ctx, j, o)
	if result.evicted = findEvictions(j); result.evicted != "" {
		result.complete = false // also if the keys were compared before they went
	}
	printSummary(out.Stderr, j, result, meter.Stop())
	if result.err == nil && !result.complete {
		return cli.ExitCode(1)
	}
	return result.err
}

// noteScope says what of the source is left out.
func noteScope(j *job.Job) {
	if j.Databases != nil {
		j.Status.Notef("only %s, and no function libraries", j.Databases)
	}
	if j.From.Product == endpoint.Kvrocks {
		j.Status.Notef("only the namespace that the password selects: Kvrocks shows no other")
	}
}

// addrModeAdvice is for an application that has used a lone Redis and would now find a cluster, or the reverse.
func addrModeAdvice(j *job.Job) string {
	const effect = "so applications such as JuiceFS look for their keys under other names. "
	switch wasCluster := j.From.Cluster || j.From.SaysCluster; {
	case j.To.Product != endpoint.Dynaring || j.To.Cluster || j.To.SaysCluster == wasCluster:
		return ""
	case wasCluster:
		return "The source reports a cluster, but the target reports cluster_enabled:0, " + effect +
			"Give them and cluster clients --cluster-addr, or start all nodes with --addr-mode both before you switch."
	}
	return "The source is no cluster, but the target reports cluster_enabled:1, " + effect +
		"Start all nodes with --addr-mode standalone before you switch."
}

func prepareJob(ctx context.Context, o options, status *job.Status) (*job.Job, error) {
	from, to, err := inspectEnds(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := probeSameDatabase(ctx, from, to); err != nil {
		return nil, err
	}
	j := &job.Job{From: from, To: to, Databases: o.databases, Follow: o.follow, Replace: o.replace, SpoolDir: o.spoolDir, Status: status}
	if to.Evicts && !o.verify {
		return nil, fmt.Errorf("%s evicts keys at its maxmemory or max-data, which a copy cannot notice: "+
			"set the limit after the move, or maxmemory-policy to noeviction, or add --verify", to)
	}
	j.Evictions = to.WatchEvictions(ctx)
	switch {
	case j.Follow:
		return j, claimTarget(ctx, j)
	case !j.Replace:
		return j, checkTargetUnused(ctx, j)
	}
	return j, nil
}

func copyOnce(ctx context.Context, j *job.Job, o options) outcome {
	err := copyByMethod(ctx, j, o.method)
	state := j.Status.State()
	if ctx.Err() != nil {
		return outcome{state: state}
	}
	result := outcome{state: state, complete: err == nil && state.Failures == 0, err: err}
	if o.verify && err == nil {
		result.verified, result.err = compareOnce(ctx, j)
		result.complete = result.complete && result.err == nil && result.verified.Count() == 0
	}
	return result
}

// follow copies until interrupted ends, and then lets the target catch up for a moment.
func follow(interrupted context.Context, j *job.Job, o options) outcome {
	running, stop := context.WithCancel(context.WithoutCancel(interrupted))
	defer stop()
	group, ctx := errgroup.WithContext(running)
	var verified atomic.Pointer[verify.Result]
	if o.verify {
		j.Status.SetUnverified("not yet verified")
	}
	group.Go(func() error { // one after the other, which spares connections
		if o.verify {
			if err := compareWhileFollowing(ctx, j, &verified); err != nil {
				return err
			}
		}
		return confirmWhileFollowing(ctx, j)
	})
	group.Go(func() error { return copyByMethod(ctx, j, o.method) })
	group.Go(func() error { return j.Lease.Keep(ctx) })
	group.Go(func() error { j.Status.Show(ctx); return nil })

	var result outcome
	select {
	case <-interrupted.Done():
		j.Status.SetStopping()
		result.complete = drain(ctx, j.Status)
	case <-ctx.Done():
	}
	result.state, result.verified = j.Status.State(), verified.Load()
	failed := ctx.Err() != nil
	stop()
	if err := group.Wait(); failed {
		result.err = err
	}
	releaseLease(j, result.complete)
	return result
}

// drain reports whether the two are equal, by what the source says from now on.
func drain(ctx context.Context, status *job.Status) bool {
	if status.State().InPass {
		return false
	}
	catchingUp, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	if status.AwaitCaughtUp(catchingUp, time.Now()) != nil {
		return false
	}
	confirming, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return status.AwaitLastConfirmation(confirming) == nil && status.State().IsEqual(time.Now())
}

// findEvictions also works after Ctrl-C.
func findEvictions(j *job.Job) string {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	return j.Evictions.Problem(ctx)
}

func releaseLease(j *job.Job, caughtUp bool) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := j.Lease.Release(ctx, caughtUp); err != nil && !errors.Is(err, job.ErrOtherRun) {
		j.Status.Notef("the lease is not released, so the next run waits a moment: %v", j.To.Explain(err))
	}
}

func printSummary(w io.Writer, j *job.Job, result outcome, took time.Duration) {
	state := result.state
	rows := []string{"copied", progress.Count(state.Copied(), "key")}
	if j.Follow {
		rows = append(rows, "followed", progress.Count(state.Changes, "write"))
	}
	if state.Failures > 0 {
		rows = append(rows, "not copied", progress.Count(state.Failures, "key"))
	}
	rows = append(rows, verificationRows(result.verified)...)
	if result.evicted != "" {
		rows = append(rows, "EVICTED", result.evicted)
	} else if state.Objection != "" {
		rows = append(rows, "NOT EQUAL", state.Objection)
	}
	rows = append(rows, "time", progress.Duration(took))
	if j.Follow {
		rows = append(rows, "bookkeeping", fmt.Sprintf(
			"%s* in database %d of the target tells a later run of this one; it expires in %d days, or delete it",
			job.BookkeepingPrefix, j.Lease.DB, job.BookkeepingTTL/(24*time.Hour)))
	}
	progress.Summary(w, headline(j.Follow, result), rows...)
	if advice := addrModeAdvice(j); result.complete && advice != "" {
		fmt.Fprintln(w, advice)
	}
}

func headline(following bool, result outcome) string {
	switch {
	case result.complete && following:
		return "The target has caught up: source and target are equal."
	case result.complete:
		return "The copy is complete."
	case result.verified != nil && result.verified.Count() > 0:
		return differHeadline
	case following && result.evicted == "" && result.state.Objection == "" && !result.state.InPass && !result.state.SyncedAt.IsZero():
		now, reason := time.Now(), "the copy has ended early"
		if !result.state.IsEqual(now) {
			reason = result.state.Describe(now)
		}
		return fmt.Sprintf("The target has NOT caught up (%s): it has the source's writes up to %s.",
			reason, result.state.SyncedAt.Format(time.TimeOnly))
	}
	return "The copy is INCOMPLETE."
}
