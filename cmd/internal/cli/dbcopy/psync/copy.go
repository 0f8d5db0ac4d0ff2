package psync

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
	// sessionPause is the time between two sessions, each of which may cost the source a snapshot.
	sessionPause = time.Second
	// maxAttempts is how often a copy that does not follow is begun.
	maxAttempts = 5
)

// Copy copies all keys and, if the job follows, all writes until ctx ends. To be followed into, the
// target must not route by slot. After an [UnavailableError], another method may go on
// with the same job.
func Copy(ctx context.Context, j *job.Job) error {
	c := &copier{job: j, source: j.From, needsSnapshot: !j.Resumed}
	for attempt := 1; ; attempt++ {
		err := c.runSession(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !c.isWorthRetrying(ctx, err) || !j.Follow && attempt == maxAttempts {
			return err
		}
		_, resync := errors.AsType[resyncError](err)
		c.needsSnapshot = c.needsSnapshot || resync
		j.Status.Interrupt()
		if resync && j.Status.IsStopping() {
			return err
		}
		c.noteRestart(err)
		if err := wakeup.Sleep(ctx, sessionPause); err != nil {
			return err
		}
	}
}

// copier is what outlasts a session.
type copier struct {
	job           *job.Job
	source        endpoint.Endpoint
	needsSnapshot bool
	lastNote      string
}

func (c *copier) isWorthRetrying(ctx context.Context, err error) bool {
	if _, resync := errors.AsType[resyncError](err); resync || endpoint.IsTransient(err) || errors.Is(err, errCheckpointChanged) {
		return true
	}
	if err == nil || !c.job.Follow {
		return false
	}
	// The loader gives up on a target that is down for long, but a follower waits.
	_, err = c.job.To.Refresh(ctx)
	return endpoint.IsTransient(err)
}

func (c *copier) noteRestart(err error) {
	note := fmt.Sprintf("%v: trying again", describeFailure(err))
	if _, resync := errors.AsType[resyncError](err); resync {
		note = fmt.Sprintf("%v: copying all keys again (full resync)", err)
	}
	if note != c.lastNote {
		c.job.Status.Notef("%s", note)
	}
	c.lastNote = note
}

func (c *copier) runSession(ctx context.Context) (err error) {
	if c.source, err = c.source.Refresh(ctx); err != nil {
		return fmt.Errorf("the source at %s: %w", c.source, err)
	}
	s, err := openSession(ctx, c.job, c.source)
	if err != nil {
		return err
	}
	defer s.close()
	if !c.job.Follow {
		return s.copyOnce(ctx)
	}
	if err := c.job.Lease.Renew(ctx); err != nil {
		return err
	}
	if c.needsSnapshot {
		if err := c.job.Lease.AdmitSource(ctx, c.source, c.job.Resumed); err != nil {
			return err
		}
		return s.follow(ctx, c.prepareTarget)
	}
	return s.follow(ctx, nil)
}

// prepareTarget empties a target that holds an earlier copy, as a replica does before it loads a
// snapshot: the source may have deleted keys meanwhile.
func (c *copier) prepareTarget(ctx context.Context) error {
	// A master makes a new replication ID for its first replica.
	source, err := c.source.Refresh(ctx)
	if err != nil {
		return err
	}
	if c.job.Resumed {
		// The source may have restarted just before it was asked for the snapshot.
		if err := c.job.Lease.AdmitSource(ctx, source, true); err != nil {
			return err
		}
		if err := c.job.CheckLostKeys(ctx, source); err != nil {
			return err
		}
		if _, err := eraseTarget(ctx, c.job, c.job.Databases); err != nil {
			return err
		}
	}
	if c.job.Resumed && c.job.CopiesLibraries() {
		if err := runAlone(ctx, c.job.To, 0, "function", "flush"); err != nil && !endpoint.IsReply(err) {
			return err // a reply comes from a target without functions
		}
	}
	c.job.Lease.SetSource(source)
	c.job.Resumed, c.needsSnapshot, c.lastNote = true, false, ""
	return c.job.Lease.Renew(ctx)
}
