package keys

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	retryPause = time.Second
	// maxAttempts bounds the attempts of a job that does not follow.
	maxAttempts = 60
)

// ErrOutdated means that work may have missed keys or changes, and has to start again.
var ErrOutdated = errors.New("changes may have been missed")

// Ends connects to both ends of a job, again and again. It is not safe for concurrent use.
type Ends struct {
	job      *job.Job
	from, to endpoint.Endpoint
}

// NewEnds returns the ends of a job, without connecting.
func NewEnds(j *job.Job) *Ends {
	return &Ends{job: j, from: j.From, to: j.To}
}

// Run calls work with new readers, until it ends otherwise than by a lost connection, a transient
// error or [ErrOutdated].
func (e *Ends) Run(ctx context.Context, work func(source, target *Reader) error) error {
	for attempt, told := 1, ""; ; attempt++ {
		err := e.attempt(ctx, work)
		transient := errors.Is(err, ErrOutdated) || endpoint.IsTransient(err)
		if !transient || ctx.Err() != nil || attempt == maxAttempts && !e.job.Follow {
			return err
		}
		if err.Error() != told {
			told = err.Error()
			e.job.Status.Notef("interrupted (%v): trying again", err)
		}
		if err := wakeup.Sleep(ctx, retryPause); err != nil {
			return err
		}
	}
}

func (e *Ends) attempt(ctx context.Context, work func(source, target *Reader) error) error {
	source, err := e.reopen(ctx, &e.from, sourceSide)
	if err != nil {
		return fmt.Errorf("the source %s: %w", e.from, err)
	}
	defer source.close()
	target, err := e.reopen(ctx, &e.to, targetSide)
	if err != nil {
		return fmt.Errorf("the target %s: %w", e.to, err)
	}
	defer target.close()
	if e.from.Shares(e.to.IDs) {
		return fmt.Errorf("%s and %s have become the same database", e.from, e.to)
	}
	// go-redis does not interrupt a read when its context is canceled.
	defer context.AfterFunc(ctx, func() { source.close(); target.close() })()
	return work(source, target)
}

// reopen updates an endpoint, which may now be another node of its cluster, and connects to it.
func (e *Ends) reopen(ctx context.Context, end *endpoint.Endpoint, s side) (r *Reader, err error) {
	if *end, err = end.Refresh(ctx); err != nil {
		return nil, err
	}
	return openReader(ctx, *end, s, e.job.Databases)
}
