package restore

import (
	"context"
	"errors"
	"io"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// StartupOptions configure [AtStartup].
type StartupOptions struct {
	Flush        bool // first delete all keys and functions
	AcceptCutLog bool // a log may end within a command, as after a crash
}

var errIncomplete = errors.New("a part of it could not be restored, as the lines above say")

// AtStartup loads a local snapshot or log into a new cluster. It fails where Redis would refuse to start, and if anything
// is left out. Keys that the cluster's own policy evicts meanwhile are no failure.
func AtStartup(ctx context.Context, target connect.Target, path string, o StartupOptions, stderr io.Writer) error {
	if o.Flush {
		client := target.Client(-1)
		defer client.Close()
		defer context.AfterFunc(ctx, func() { client.Close() })()
		if err := errors.Join(client.FlushAll(ctx).Err(), client.FunctionFlush(ctx).Err()); err != nil {
			return err
		}
	}
	j := newJob(options{}, target, path, stderr)
	j.report.atStartup, j.report.acceptsCut = true, o.AcceptCutLog
	err := j.run(ctx, path, stderr)
	if _, isExplained := errors.AsType[cli.ExitCode](err); isExplained {
		return errIncomplete
	}
	return err
}
