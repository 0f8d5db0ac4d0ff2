package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/cmd/internal/destination"
	"github.com/dynaring/dynaring/coordinator/command/rdb/rdbfile"
)

var errTerminalInput = errors.New("standard input is a terminal: redirect it, or name a file or a folder")

// verifyExisting reads a backup to its end, and prints what it holds.
func (c *command) verifyExisting(ctx context.Context, target string) error {
	source, err := c.openSource(ctx, target)
	if err != nil {
		return err
	}
	defer source.Close()
	meter := progress.Start(c.Stderr, "verifying", progress.Bytes)
	summary, err := verifySource(ctx, source, meter)
	took := meter.Stop()
	if err != nil {
		return failure(ctx, source.Path+" is not verified", err)
	}
	printSummary(c.Stderr, fmt.Sprintf("Verified the existing backup %s in %s.", source.Path, progress.Duration(took)), summary)
	return nil
}

func (c *command) openSource(ctx context.Context, target string) (*destination.Source, error) {
	switch {
	case target != standardStream:
		return destination.Open(ctx, target, c.s3)
	case progress.IsTerminal(os.Stdin):
		return nil, errTerminalInput
	}
	return &destination.Source{ReadCloser: io.NopCloser(os.Stdin), Path: "on standard input"}, nil
}

// verifyNew reads back the backup that was just made. If that is damaged, it is deleted, lest it
// be taken for a backup. If it merely cannot be read, it stays.
func verifyNew(ctx context.Context, folder *destination.Folder, name string, meter *progress.Meter) (rdbfile.Summary, error) {
	path := folder.Path(name)
	unverified := path + " is saved, but not verified"
	file, size, err := folder.Open(ctx, name)
	if err != nil {
		return rdbfile.Summary{}, failure(ctx, unverified, err)
	}
	defer file.Close()
	meter.Begin("verifying", progress.Bytes)
	summary, err := verifySource(ctx, &destination.Source{ReadCloser: file, Size: size}, meter)
	if _, unreadable := errors.AsType[readError](err); unreadable {
		return summary, failure(ctx, unverified, err)
	}
	if err != nil {
		return summary, errors.Join(fmt.Errorf("%s: %s was damaged when read back: %w", noBackup, path, err), folder.Delete(ctx, name))
	}
	return summary, nil
}

// readError is a failure to get at a file's bytes. It says nothing about the file.
type readError struct{ error }

// verifySource decodes every key of a file, and checks its checksum.
func verifySource(ctx context.Context, source *destination.Source, meter *progress.Meter) (rdbfile.Summary, error) {
	meter.SetTotal(source.Size)
	t := &tee{from: source, to: byteCounter{ctx, meter}}
	summary, err := rdbfile.Verify(t)
	if cause := errors.Join(t.readErr, t.writeErr); cause != nil {
		return summary, readError{cause}
	}
	return summary, err
}

// byteCounter advances a meter, until its context ends.
type byteCounter struct {
	ctx   context.Context
	meter *progress.Meter
}

func (c byteCounter) Write(p []byte) (int, error) {
	c.meter.Add(int64(len(p)))
	return len(p), c.ctx.Err()
}
