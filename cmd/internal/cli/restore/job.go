package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/aof"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

const (
	// replyTimeout bounds the commands that the loader does not send. Some read every key.
	replyTimeout = 2 * time.Minute
	// maxNamedExisting is how many keys that are in the way are named, except in a dry run.
	maxNamedExisting = 100
)

var errInterrupted = errors.New("interrupted by a signal")

// job is one run of the command.
type job struct {
	options
	target connect.Target
	loader *loader.Loader
	meter  *progress.Meter
	report report

	evictions *endpoint.EvictionWatch

	writable      map[int]bool // by database, once the target was asked
	refusal       error        // why the last of them is not writable
	namedExisting int
	encodedUsers  []byte // from the file; nil if it has none
}

func run(ctx context.Context, o options, source string, stderr io.Writer) error {
	target, err := o.node.Target()
	if err != nil {
		return err
	}
	j := newJob(o, target, source, stderr)
	ctx, stop := cli.UntilSignal(ctx, func(line string) { j.meter.Printf("%s", line) }) // the last step of a large key can take many seconds more
	defer stop()
	return j.run(ctx, source, stderr)
}

func newJob(o options, target connect.Target, source string, stderr io.Writer) *job {
	return &job{
		options: o, target: target, writable: map[int]bool{}, meter: progress.Start(stderr, "verifying", progress.Bytes),
		report: report{source: source, dryRun: o.dryRun, merges: o.merge, hasFilter: o.filter.isSet()},
	}
}

// run restores the source, and prints the summary.
func (j *job) run(ctx context.Context, source string, stderr io.Writer) (err error) {
	if aof.Detect(source) {
		err = j.replayLog(ctx, source)
	} else {
		err = j.restoreSnapshot(ctx, source)
	}
	if j.loader != nil {
		j.loader.Close()
		j.report.Counts = j.loader.Counts()
		j.report.evicted = j.evictions.Problem(ctx)
	}
	took := j.meter.Stop()
	if err != nil && ctx.Err() != nil {
		err = errInterrupted
	}
	if !j.report.begun {
		return fmt.Errorf("nothing was restored: %w", err)
	}
	j.report.print(stderr, took, err)
	if err == nil && !j.report.isComplete() {
		return cmp.Or[error](j.refusal, cli.ExitCode(1))
	}
	if err == nil && j.report.lacks != "" {
		return cli.ExitPartial
	}
	return err
}

func (j *job) openLoader(ctx context.Context) (err error) {
	j.loader, err = loader.Open(ctx, j.target, loader.Options{
		Replace: j.replace, Merge: j.merge, KeepEqual: true, DryRun: j.dryRun,
		Selects:       func(db int, key []byte) bool { return j.selects(ctx, db, key) },
		SkipFunctions: j.skipsFunctions(),
		OnUsers:       func(encoded []byte) { j.encodedUsers = append([]byte{}, encoded...) },
		OnModuleData:  func(what error) { j.report.notef("left out: %v", what) },
		OnFailure:     j.nameFailure,
		OnKeys:        func(n int) { j.meter.Add(int64(n)) },
		OnLargeKey:    j.showLargeKey,
		OnRetry:       j.showRetry,
		Warnf:         j.meter.Printf,
	})
	if err == nil && !j.loader.TargetIsDynaring() && !j.nodeIsNamed {
		return fmt.Errorf("the server at the default address %s is not dynaring: name the target with -a HOST:PORT", j.target)
	}
	if err == nil && j.merge && !j.loader.TargetHoldsSiblings() {
		return fmt.Errorf("--merge needs a dynaring cluster, and the server at %s cannot hold siblings", j.target)
	}
	if err == nil && !j.dryRun {
		if target, err := endpoint.Inspect(ctx, j.target); err == nil { // the user may lack INFO
			j.evictions = target.WatchEvictions(ctx)
		}
	}
	return err
}

// selects reports whether to restore a key, and counts those that only another site can restore.
func (j *job) selects(ctx context.Context, db int, key []byte) bool {
	if !j.filter.selects(db, key) {
		return false
	}
	writable, asked := j.writable[db]
	if !asked {
		err := j.loader.CheckWritable(ctx, db, key)
		writable, j.writable[db] = err == nil, err == nil
		if err != nil {
			j.report.readOnlyDatabases = append(j.report.readOnlyDatabases, strconv.Itoa(db))
			j.meter.Printf("not restored: database %d: %v", db, err)
			j.refusal = err
		}
	}
	if !writable {
		j.report.readOnly++
	}
	return writable
}

// skipsFunctions reports whether only some keys are wanted. Functions belong to no key.
func (o *options) skipsFunctions() bool { return o.filter.isSet() && !o.functions }

// begin ends the checks. From here on, the command ends with a summary.
func (j *job) begin(total int64) {
	title := "restoring"
	if j.dryRun {
		title = "comparing"
	}
	product := "dynaring"
	if !j.loader.TargetIsDynaring() {
		product = "Redis or Valkey, NOT dynaring,"
	}
	if !j.report.atStartup {
		j.meter.Printf("The target is %s at %s.", product, j.target)
	}
	j.report.begun, j.report.canMerge = true, j.loader.TargetHoldsSiblings()
	j.meter.Begin(title, progress.Keys)
	j.meter.SetTotal(total)
}

func (j *job) checkDatabases(ctx context.Context, highest int, advice string) error {
	err := j.loader.CheckDatabase(ctx, highest)
	if errors.Is(err, loader.ErrNoDatabase) {
		return fmt.Errorf("%w%s", err, advice)
	}
	return err
}

// showLargeKey names the key last, because a terminal cuts off the end of the line.
func (j *job) showLargeKey(key []byte, state string) {
	if state != "" {
		state += ": " + progress.Quote(key)
	}
	j.meter.SetStep(state)
}

// showRetry says in the progress line why keys wait.
func (j *job) showRetry(cause error) {
	if cause == nil {
		j.meter.SetStatus("")
	} else {
		j.meter.SetStatus("retrying: " + cause.Error())
	}
}

func (j *job) nameFailure(f loader.Failure) {
	if f.Library {
		j.meter.Printf("not restored: the function library %s: %v", progress.Quote(f.Key), f.Err)
		return
	}
	if errors.Is(f.Err, loader.ErrExists) && !j.dryRun {
		if j.namedExisting++; j.namedExisting == maxNamedExisting+1 {
			j.meter.Printf("more keys exist with other contents: --dry-run names them all")
		}
		if j.namedExisting > maxNamedExisting {
			return
		}
	}
	j.meter.Printf("not restored: the key %s in database %d: %v", progress.Quote(f.Key), f.DB, f.Err)
}
