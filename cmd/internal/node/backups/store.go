package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/destination"
	"github.com/dynaring/dynaring/cmd/internal/node/backups/policy"
	"github.com/dynaring/dynaring/coordinator/command/rdb/rdbfile"
)

// deleteTimeout bounds the removal of an unverified file, which a stopping node waits for.
const deleteTimeout = 5 * time.Second

// Export writes the cluster's data to w as an RDB file of a version; 0: the default.
type Export func(ctx context.Context, w io.Writer, version int) error

// job is one attempt at a backup.
type job struct {
	*target
	cluster    uint64
	began      time.Time
	export     Export
	onProgress func()
	log        *slog.Logger
}

// run stores a backup, reads it back, and prunes the older ones. It leaves no file if it fails.
func (j job) run(ctx context.Context) (policy.Backup, error) {
	// Listing first also spares the cluster an export to a destination that cannot be read.
	earlier, err := j.destination.List(ctx)
	if err != nil {
		return policy.Backup{}, err
	}
	name := destination.NewScheduledName(j.cluster, j.began)
	if err := j.writeFile(ctx, name); err != nil {
		return policy.Backup{}, err
	}
	summary, err := j.verifyFile(ctx, name)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
		defer cancel()
		err = fmt.Errorf("reading back %s: %w", j.destination.Path(name), err)
		return policy.Backup{}, errors.Join(err, j.destination.Delete(ctx, name))
	}
	verified := policy.File{Name: name, Time: j.began, Moment: summary.Promise.Moment}
	if err := j.pruneFiles(ctx, earlier, verified); err != nil && ctx.Err() == nil {
		j.log.Warn("cannot prune old backups", "err", err)
	}
	b := policy.Backup{File: j.destination.Path(name), Keys: summary.Keys}
	if !summary.Promise.Moment {
		b.Caveat = "not one moment: " + summary.Promise.Reason
	}
	return b, nil
}

func (j job) writeFile(ctx context.Context, name string) error {
	upload, err := j.destination.Create(ctx, name)
	if err != nil {
		return err
	}
	defer upload.Abort()
	if err := j.export(ctx, io.MultiWriter(upload, progressWriter{ctx, j.onProgress}), j.target.rdbVersion); err != nil {
		return err
	}
	return upload.Commit()
}

func (j job) verifyFile(ctx context.Context, name string) (rdbfile.Summary, error) {
	file, _, err := j.destination.Open(ctx, name)
	if err != nil {
		return rdbfile.Summary{}, err
	}
	defer file.Close()
	return rdbfile.Verify(io.TeeReader(file, progressWriter{ctx, j.onProgress}))
}

// pruneFiles deletes what verified has made obsolete. A file is this cluster's own only if both
// its name and its header say so. The header of a backup that lost a member midway promises too
// much, but a real moment always stays: only a verified one makes another obsolete.
func (j job) pruneFiles(ctx context.Context, listed []destination.Backup, verified policy.File) error {
	listed = slices.DeleteFunc(listed, func(b destination.Backup) bool { return !b.Scheduled || b.Cluster != j.cluster })
	if len(listed) < j.keep {
		return nil
	}
	var own []policy.File
	var errs []error
	for _, b := range listed {
		switch header, err := j.readHeader(ctx, b.Name); {
		case errors.Is(err, fs.ErrNotExist): // another member has pruned it
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", j.destination.Path(b.Name), err))
		case header.Cluster == fmt.Sprintf("%016x", j.cluster):
			own = append(own, policy.File{Name: b.Name, Time: b.Time, Moment: header.Promise.Moment})
		}
	}
	for _, f := range policy.Obsolete(own, verified, j.keep) {
		if err := j.destination.Delete(ctx, f.Name); err != nil {
			return errors.Join(append(errs, err)...)
		}
		j.onProgress()
		j.log.Info("old backup pruned", "file", j.destination.Path(f.Name))
	}
	return errors.Join(errs...)
}

func (j job) readHeader(ctx context.Context, name string) (rdbfile.Header, error) {
	file, _, err := j.destination.Open(ctx, name)
	if err != nil {
		return rdbfile.Header{}, err
	}
	defer file.Close()
	r, err := rdbfile.NewReader(io.TeeReader(file, progressWriter{ctx, j.onProgress}), rdbfile.Options{})
	if err != nil {
		return rdbfile.Header{}, err
	}
	return r.Header(), nil
}

// progressWriter reports that bytes pass, and stops them when its context ends.
type progressWriter struct {
	ctx        context.Context
	onProgress func()
}

func (w progressWriter) Write(p []byte) (int, error) {
	w.onProgress()
	return len(p), w.ctx.Err()
}
